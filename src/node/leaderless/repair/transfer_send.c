/* State transfer, at the replica that is asked.
 *
 * From cluster version 4 it sends pages ahead of the receiver's acknowledgements. The window grows
 * until pages begin to queue, so a long link stays full and other traffic waits little. Another
 * thread reads the rows first, so the event loop neither waits for the disk nor scans for long.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/leaderless/clock_driver.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/leaderless/repair/transfer.h"
#include "node/links/pieces.h"
#include "node/raft/groups.h"
#include "node/raft/read_ahead.h"

/* In pages. The largest window fills 1 Gbit/s at a round trip of 60 ms. */
#define WINDOW_MIN 2
#define WINDOW_MAX 32
/* The pages that are read in one go. */
#define BURST_MAX 4
/* The window shrinks while a round trip exceeds the shortest one by this much. */
#define QUEUE_DELAY_MS 50
#define IDLE_MS        10000

struct sent_page {
    uint64_t at_ms;
    size_t size;
};

struct transfer_sender {
    struct list link; /* In replica->senders. */
    node_id to;
    uint32_t number;
    uint64_t request;    /* Of the receiver's last question, ... */
    struct vector known; /* ... and its V then. */
    struct read_ahead ahead;
    struct scan_position position; /* After the last page that was sent. */
    uint32_t sent_count;
    uint32_t acknowledged_count;
    uint32_t window;
    uint64_t round_trip_min_ms;
    uint64_t heard_at_ms;
    struct sent_page pages[WINDOW_MAX]; /* A ring, by sequence number. */
};

static void sender_free(struct transfer_sender *sender)
{
    list_remove(&sender->link);
    heap_free(sender);
}

/* Also frees the senders whose receivers have gone silent. */
static struct transfer_sender *find_sender(struct leaderless_replica *replica, node_id to)
{
    struct transfer_sender *found = NULL;
    for (struct list *link = replica->senders.next; link != &replica->senders;) {
        struct transfer_sender *sender = LIST_ITEM(link, struct transfer_sender, link);
        link = link->next;
        if (sender->to == to) {
            found = sender;
        } else if (replica->ctx->now_ms > sender->heard_at_ms + IDLE_MS) {
            sender_free(sender);
        }
    }
    return found;
}

static struct transfer_sender *restart_sender(struct leaderless_replica *replica,
                                              node_id to,
                                              const struct leaderless_message *question)
{
    struct transfer_sender *sender = find_sender(replica, to);
    if (sender != NULL) {
        sender_free(sender);
    }
    sender = heap_alloc(sizeof *sender);
    *sender = (struct transfer_sender){
        .to = to,
        .number = question->number,
        .position = {.place = question->place, .upto = leaderless_since_decode(question->since)},
        .sent_count = question->sequence,
        .acknowledged_count = question->sequence,
        .ahead.cached_size = PAGE_SIZE, /* A shard of one page needs no thread. */
        .window = WINDOW_MIN,
        .round_trip_min_ms = UINT64_MAX};
    list_init(&sender->link);
    list_append(&replica->senders, &sender->link);
    return sender;
}

/* Returns the sender whose pages it acknowledges; NULL if it is stale. */
static struct transfer_sender *take_acknowledgement(struct leaderless_replica *replica,
                                                    node_id from,
                                                    const struct leaderless_message *question)
{
    struct transfer_sender *sender = find_sender(replica, from);
    if (sender == NULL || sender->number != question->number ||
        question->sequence <= sender->acknowledged_count ||
        question->sequence > sender->sent_count) {
        return NULL;
    }
    sender->acknowledged_count = question->sequence;
    const uint64_t round_trip_ms =
        replica->ctx->now_ms - sender->pages[(question->sequence - 1) % WINDOW_MAX].at_ms;
    if (round_trip_ms < sender->round_trip_min_ms) {
        sender->round_trip_min_ms = round_trip_ms;
    }
    if (round_trip_ms > sender->round_trip_min_ms + QUEUE_DELAY_MS) {
        sender->window -= sender->window > WINDOW_MIN;
    } else {
        sender->window += sender->window < WINDOW_MAX;
    }
    return sender;
}

static bool has_room(const struct leaderless_replica *replica, const struct transfer_sender *sender)
{
    size_t size = 0;
    for (uint32_t i = sender->acknowledged_count; i != sender->sent_count; i++) {
        size += sender->pages[i % WINDOW_MAX].size;
    }
    /* Under a memory budget, a link's queue holds a sixth of what the log may. */
    const uint64_t budget = replica->ctx->options.log_memory_max;
    if (budget > 0 && size > budget / 8 && size > WINDOW_MIN * PAGE_SIZE) {
        return false;
    }
    /* A page that travels in pieces would be overtaken by the next one. */
    return sender->sent_count - sender->acknowledged_count < sender->window &&
           size < WINDOW_MAX * PAGE_SIZE && !pieces_are_needed(replica->shards->links, size);
}

/* False after the last page, or if the state cannot be read. */
static bool send_next_page(struct leaderless_replica *replica, struct transfer_sender *sender)
{
    struct scan_position *position = &sender->position;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    struct page page = {.shards = replica->shards, .scanned_max = sender->ahead.cached_size};
    struct leaderless_message message = {.number = sender->number,
                                         .request = sender->request,
                                         .sequence = sender->sent_count++,
                                         .place = position->place,
                                         .since = leaderless_since_encode(&position->upto, since)};
    const int err = page_read_next(replica, &page, &sender->known, PAGE_KEYS_MAX, position);
    const size_t used = page.scanned_size > PAGE_SIZE ? page.scanned_size : PAGE_SIZE;
    read_ahead_consume(&sender->ahead, used);
    if (err == Q_OK) {
        message.next = position->place;
        message.is_done = vector_includes(&position->upto, &replica->core.applied);
        message.applied = message.is_done ? replica->core.applied : position->upto;
        sender->pages[message.sequence % WINDOW_MAX] =
            (struct sent_page){.at_ms = replica->ctx->now_ms, .size = buf_size(&page.records)};
        page_send(&page, replica->shards, sender->to, replica->group, &message);
        leaderless_shards_flush(
            replica->shards); /* Pages that share a frame would be acknowledged together. */
    }
    buf_deinit(&page.records);
    node_judge_read(replica->ctx, err);
    return err == Q_OK && position->place != 0;
}

static bool can_send(struct leaderless_replica *replica)
{
    return leaderless_has_state(replica) && !leaderless_clock_awaits_ceiling(replica->shards);
}

static void on_rows_read(struct groups *groups, const struct bulk_read *read);

static void read_ahead(struct leaderless_replica *replica, struct transfer_sender *sender)
{
    struct storage_key from;
    storage_key_at_place(&from, replica->group, sender->position.place);
    read_ahead_refill(&sender->ahead, replica->shards->groups, storage_key_bytes(&from),
                      (struct bulk_read){.group = replica->group, .done = on_rows_read});
}

/* May free the sender. */
static void send_pages(struct leaderless_replica *replica, struct transfer_sender *sender)
{
    for (int i = 0;
         i < BURST_MAX && !read_ahead_is_pending(&sender->ahead) && has_room(replica, sender);
         i++) {
        if (!send_next_page(replica, sender)) {
            sender_free(sender);
            return;
        }
        read_ahead(replica, sender);
    }
}

static void on_rows_read(struct groups *groups, const struct bulk_read *read)
{
    struct leaderless_replica *replica = groups_leaderless(groups, read->group);
    if (replica == NULL || replica->ctx->failure != Q_OK) {
        return;
    }
    for (struct list *link = replica->senders.next; link != &replica->senders; link = link->next) {
        struct transfer_sender *sender = LIST_ITEM(link, struct transfer_sender, link);
        if (read_ahead_complete(&sender->ahead, read)) {
            if (can_send(replica)) {
                send_pages(replica, sender);
            }
            return;
        }
    }
}

static void continue_transfer(struct leaderless_replica *replica,
                              node_id to,
                              const struct leaderless_message *question)
{
    struct transfer_sender *sender = question->asks ? restart_sender(replica, to, question)
                                                    : take_acknowledgement(replica, to, question);
    if (sender == NULL) {
        return;
    }
    sender->heard_at_ms = replica->ctx->now_ms;
    sender->request = question->request;
    sender->known = question->applied;
    send_pages(replica, sender);
}

/* Before cluster version 4, each question gets one page, without new writes. */
static void send_one_page(struct leaderless_replica *replica,
                          node_id to,
                          const struct leaderless_message *question)
{
    struct page page = {.shards = replica->shards};
    struct leaderless_message message = {
        .number = question->number,
        .place = question->place,
        .next = question->place,
        .applied = replica->core.applied,
    };
    const int err =
        page_read_stored(replica, &page, &question->applied, PAGE_KEYS_MAX, &message.next);
    if (err == Q_OK) {
        page_send(&page, replica->shards, to, replica->group, &message);
    }
    buf_deinit(&page.records);
    node_judge_read(replica->ctx, err);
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
    /* A peer's resync scans this replica only once. It must find the lost origin's writes that
     * still wait for the disk. */
    if (question->place == 0 && replica->machine.meta.applied_index < replica->departure_index) {
        return;
    }
    if (question->since.size > 0) {
        continue_transfer(replica, from, question);
    } else {
        send_one_page(replica, from, question);
    }
}

bool transfer_needs_write(struct leaderless_replica *replica, struct dot write)
{
    for (struct list *link = replica->senders.next; link != &replica->senders; link = link->next) {
        const struct transfer_sender *sender = LIST_ITEM(link, struct transfer_sender, link);
        if (replica->ctx->now_ms <= sender->heard_at_ms + IDLE_MS &&
            !vector_covers(&sender->position.upto, write) &&
            page_streams_reach(&replica->core, &sender->position.upto)) {
            return true;
        }
    }
    return false;
}

void transfer_stop_sending(struct leaderless_replica *replica)
{
    for (struct list *link = replica->senders.next; link != &replica->senders;) {
        struct transfer_sender *sender = LIST_ITEM(link, struct transfer_sender, link);
        link = link->next;
        heap_free(sender);
    }
    list_init(&replica->senders);
}
