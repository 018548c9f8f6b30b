/* The sender of a state transfer (transfer.h).
 *
 * It sends pages ahead of the receiver's acknowledgements. The window grows until pages begin to
 * queue, so a high-latency link stays full and other traffic waits little.
 */
#include "base/min_max.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/pieces.h"

/* Window sizes in pages. The largest window fills 1 Gbit/s at a round trip of 60 ms. */
#define WINDOW_MIN 2
#define WINDOW_MAX 32
/* The window shrinks while a round trip exceeds the shortest one by this much. */
#define QUEUE_DELAY_MS 50

struct sent_page {
    uint64_t at_ms;
    size_t size;
};

struct transfer_sender {
    struct page_reader reader; /* Must be first, for sender_of. */
    uint32_t number;
    uint64_t request; /* The `request` field of the receiver's last message. */
    uint32_t sent_count;
    uint32_t acknowledged_count;
    uint32_t window;
    uint64_t round_trip_min_ms;
    wal_lsn logged_at_start;
    uint64_t began_ms;                  /* When the last page began. */
    raft_index applied_index;           /* The replica's, at that time. */
    struct sent_page pages[WINDOW_MAX]; /* A ring, by sequence number. */
};

static struct transfer_sender *sender_of(struct page_reader *reader)
{
    return (struct transfer_sender *)(void *)reader;
}

/* Handles an acknowledgement and adjusts the window. Returns its sender, or NULL if it is stale. */
static struct transfer_sender *take_acknowledgement(struct leaderless_replica *replica,
                                                    node_id from,
                                                    const struct leaderless_message *question)
{
    struct transfer_sender *sender = sender_of(page_reader_find(replica, from, replica->group));
    if (sender == NULL || sender->number != question->number ||
        question->sequence <= sender->acknowledged_count ||
        question->sequence > sender->sent_count) {
        return NULL;
    }
    sender->acknowledged_count = question->sequence;
    const uint64_t round_trip_ms =
        replica->ctx->now_ms - sender->pages[(question->sequence - 1) % WINDOW_MAX].at_ms;
    sender->round_trip_min_ms = min_u64(sender->round_trip_min_ms, round_trip_ms);
    if (round_trip_ms > sender->round_trip_min_ms + QUEUE_DELAY_MS) {
        sender->window -= sender->window > WINDOW_MIN;
    } else {
        sender->window += sender->window < WINDOW_MAX;
    }
    return sender;
}

static size_t unacknowledged_size(const struct transfer_sender *sender)
{
    size_t size = 0;
    for (uint32_t i = sender->acknowledged_count; i != sender->sent_count; i++) {
        size += sender->pages[i % WINDOW_MAX].size;
    }
    return size;
}

static bool has_room(const struct leaderless_replica *replica, const struct transfer_sender *sender)
{
    const size_t size = unacknowledged_size(sender);
    const struct node_context *ctx = replica->ctx;
    if (size > ledger_limit(ctx->ledger, LEDGER_BULK,
                            min_nonzero(ctx->options.window_bytes_max, SIZE_MAX)) &&
        size > WINDOW_MIN * PAGE_SIZE) {
        return false;
    }
    /* A page that travels in pieces would be overtaken by the next one. */
    return sender->sent_count - sender->acknowledged_count < sender->window &&
           size < WINDOW_MAX * PAGE_SIZE && !pieces_are_needed(replica->shards->links, size);
}

static void request_page(struct transfer_sender *sender)
{
    const struct leaderless_replica *replica = sender->reader.replica;
    /* These pages may still be in the link's queue. */
    bulk_scan_reserve(sender->reader.scan, unacknowledged_size(sender));
    if (has_room(replica, sender)) {
        bulk_scan_set_urgency(sender->reader.scan,
                              pacer_refill_urgency(replica->ctx->pacer, sender->logged_at_start));
        bulk_scan_request(sender->reader.scan, PAGE_WAIT_MS);
    }
}

static bool can_send(struct leaderless_replica *replica)
{
    return leaderless_has_state(replica) && !leaderless_clock_awaits_ceiling(replica->shards);
}

/* Keeps the page that has begun small while there are clients, because they wait while it is logged
 * and applied. It may still hold a stored version for each new write, so that the scan ends
 * although keys are added ahead of it. */
static void limit_page(struct transfer_sender *sender)
{
    const struct leaderless_replica *replica = sender->reader.replica;
    const struct node_context *ctx = replica->ctx;
    const uint64_t write_count = replica->machine.meta.applied_index - sender->applied_index;
    page_reader_note_clients(&sender->reader, write_count > 0);
    sender->reader.stored.count_max =
        max_u64(pacer_transfer_step(ctx->pacer, ctx->now_ms - sender->began_ms), write_count);
    sender->began_ms = ctx->now_ms;
    sender->applied_index = replica->machine.meta.applied_index;
}

static bool begin_page(struct page_reader *reader)
{
    struct transfer_sender *sender = sender_of(reader);
    const struct vector *applied = &reader->replica->core.applied;
    struct leaderless_message *message = &reader->message;
    if (!can_send(reader->replica)) {
        return false; /* The receiver asks again. */
    }
    *message = (struct leaderless_message){
        .number = sender->number,
        .place = reader->position.place,
        .request = sender->request,
        .sequence = sender->sent_count,
        .since = leaderless_since_encode(&reader->position.upto, reader->since),
    };
    page_reader_begin(reader, PAGE_KEYS_MAX);
    limit_page(sender);
    message->is_done = vector_includes(&reader->position.upto, applied);
    message->applied = message->is_done ? *applied : reader->position.upto;
    return true;
}

static void send_page(struct page_reader *reader)
{
    struct transfer_sender *sender = sender_of(reader);
    sender->pages[sender->sent_count++ % WINDOW_MAX] = (struct sent_page){
        .at_ms = reader->replica->ctx->now_ms, .size = buf_size(&reader->page.records)};
    if (reader->page.count >= reader->stored.count_max && reader->stored.keys_max > 0) {
        bulk_scan_rest(reader->scan, sender->began_ms + TRANSFER_STEP_MS);
    }
    page_reader_send(reader);
    /* Pages that share a frame would be acknowledged together. */
    leaderless_shards_flush(reader->replica->shards);
    if (reader->position.place == 0) {
        page_reader_free(reader);
    } else {
        request_page(sender);
    }
}

/* Whether the request repeats one whose page is still being read, as happens on a slow disk. */
static bool is_reading_for(const struct transfer_sender *sender,
                           const struct leaderless_message *question)
{
    return !bulk_scan_is_idle(sender->reader.scan) && sender->number == question->number &&
           sender->request == question->request && sender->sent_count == question->sequence &&
           sender->reader.position.place == question->place;
}

static struct transfer_sender *restart_sender(struct leaderless_replica *replica,
                                              node_id to,
                                              const struct leaderless_message *question)
{
    static const struct page_reader_ops ops = {JOB_TRANSFER, sizeof(struct transfer_sender),
                                               begin_page, send_page};
    struct transfer_sender *sender = sender_of(page_reader_find(replica, to, replica->group));
    if (sender != NULL && is_reading_for(sender, question)) {
        return sender;
    }
    sender = sender_of(page_reader_new(replica, to, replica->group, &ops));
    sender->reader.position = (struct scan_position){
        .place = question->place, .upto = leaderless_since_decode(question->since)};
    sender->number = question->number;
    sender->sent_count = question->sequence;
    sender->acknowledged_count = question->sequence;
    sender->window = WINDOW_MIN;
    sender->round_trip_min_ms = UINT64_MAX;
    sender->logged_at_start = wal_appended(replica->ctx->wal);
    sender->began_ms = replica->ctx->now_ms;
    sender->applied_index = replica->machine.meta.applied_index;
    return sender;
}

void transfer_asked(struct leaderless_replica *replica,
                    node_id from,
                    const struct leaderless_message *question)
{
    /* Under an older map, this replica could purge tombstones that the receiver still needs. */
    const bool is_map_old = question->map_version > replica->ctx->view.map->version;
    if (is_map_old || !can_send(replica)) {
        return;
    }
    /* After a replica is lost, a peer scans this replica only once to resynchronize. That scan must
     * not begin while writes of the lost replica are still waiting to be applied here. */
    if (question->place == 0 && replica->machine.meta.applied_index < replica->departure_index) {
        return;
    }
    struct transfer_sender *sender = question->asks ? restart_sender(replica, from, question)
                                                    : take_acknowledgement(replica, from, question);
    if (sender != NULL) {
        sender->reader.heard_at_ms = replica->ctx->now_ms;
        sender->reader.known = question->applied;
        sender->request = question->request;
        request_page(sender);
    }
}
