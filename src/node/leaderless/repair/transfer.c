/* State transfer: a copy that is new, or was away for longer than streams reach back, is sent every
 * version that it does not have.
 *
 * This is the receiver. It logs the pages of one other replica's scan (page_reader.h), and then
 * adopts a vector that this replica had (COPY_JUMP). That is the vector of the last page if the
 * pages have kept up with the writes, and otherwise that of the first.
 *
 * From cluster version 4, a scan resumes at any replica, also after a restart. If it has missed
 * writes meanwhile, it goes back to the first key, and fetches only those writes up to where it
 * was.
 */
#include "node/leaderless/repair/transfer.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/moves/moving.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/pieces.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page.h"
#include "node/links/resend.h"
#include "node/links/upgrade.h"
#include "node/raft/groups.h"

#define ASK_AGAIN_MS 500
/* Without an answer another replica is asked. */
#define GIVE_UP_MS 5000
/* After a scan, peers may say for this long that the copy is behind, from its earlier reports. */
#define SETTLE_MS 1000
/* A scan that falls behind the writes more often goes on without them, so that it ends. */
#define REWINDS_MAX 2

struct transfer {
    node_id from;
    uint32_t number; /* Of this transfer, in questions and answers. */
    bool is_resumable;
    struct scan_position position;
    struct vector first; /* The sender's V at the first page, ... */
    bool has_first;      /* ... unless the scan was resumed. */
    uint32_t rewind_count;
    uint32_t page_count;
    bool owes_acknowledgement;
    uint64_t asked_at_ms;
    uint64_t heard_at_ms;
    uint64_t count; /* Versions that have come. */
};

/* Acknowledges the pages so far; with none to acknowledge, asks for the following ones again. */
static void ask(struct copy *copy)
{
    struct transfer *transfer = copy->transfer;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    struct leaderless_message message = {
        .kind = LEADERLESS_MSG_FETCH,
        .map_version = copy->ctx->view.map->version,
        .number = transfer->number,
        .place = transfer->position.place,
        .applied = *copy_had(copy),
    };
    if (transfer->position.place < copy->resume.earlier.place) {
        /* A full vector says less, which is safe. */
        (void)vector_merge(&message.applied, &copy->resume.earlier.upto);
    }
    if (transfer->is_resumable) {
        message.since = leaderless_since_encode(&transfer->position.upto, since);
        message.request = copy->ctx->identity.incarnation;
        message.sequence = transfer->page_count;
        message.asks = !transfer->owes_acknowledgement;
    }
    transfer->owes_acknowledgement = false;
    transfer->asked_at_ms = copy->ctx->now_ms;
    copy->progress.tried_at_ms = copy->ctx->now_ms;
    (void)copy_send(copy->copies, transfer->from, copy->group, &message, 0);
}

/* Holding the acknowledgement back paces the sender by this node's disk. */
static void acknowledge(struct copy *copy)
{
    copy->transfer->owes_acknowledgement = true;
    copy->transfer->heard_at_ms = copy->ctx->now_ms;
    if (!copy_is_backlogged(copy)) {
        ask(copy);
    }
}

static void begin(struct copy *copy, node_id from)
{
    struct copies *copies = copy->copies;
    Q_CHECK(copy->transfer == NULL);
    log_event(LOG_INFO, "transfer_begins", "shard=%u from=%u new=%d", copy->group, from,
              copy->is_new);
    copy->transfer = heap_alloc(sizeof *copy->transfer);
    copies->transfer_count++;
    copies_are_busy(copies);
    copy->transfer->from = from;
    copy->transfer->number = ++copies->fetches;
    copy->transfer->is_resumable = node_has_version(copy->ctx, CLUSTER_VERSION_4);
    if (copy->transfer->is_resumable) {
        copy->transfer->position = copy->resume.current;
    }
    copy->transfer->heard_at_ms = copies->ctx->now_ms;
    if (copy->progress.tried_at_ms == 0 ||
        copies->ctx->now_ms > copy->progress.tried_at_ms + GIVE_UP_MS) {
        copy->progress = (struct transfer_progress){.moved_at_ms = copies->ctx->now_ms};
    }
    ask(copy);
}

/* The end of a transfer still waits for the disk. Until it is applied V is as before, and the same
 * state would be fetched and logged again and again. */
static bool is_end_pending(const struct copy *copy)
{
    for (raft_index i = copy->last; i > copy->machine.meta.applied_index; i--) {
        if (copy_entry_at(copy, i)->kind == COPY_JUMP) {
            return true;
        }
    }
    return false;
}

void transfer_start(struct copy *copy, node_id from)
{
    if (copy->transfer == NULL && copy->ctx->now_ms >= copy->transfer_at_ms &&
        !is_end_pending(copy)) {
        begin(copy, from);
    }
}

void transfer_stop(struct copy *copy)
{
    copy->copies->transfer_count -= copy->transfer != NULL;
    heap_free(copy->transfer);
    copy->transfer = NULL;
}

/* A page may be arriving in pieces, or be queued behind other large messages. */
static uint64_t or_last_piece(const struct copy *copy, uint64_t at_ms)
{
    const uint64_t piece_ms = pieces_heard_at_ms(copy->copies, copy->transfer->from);
    return piece_ms > at_ms ? piece_ms : at_ms;
}

uint64_t transfer_stalled_ms(const struct copy *copy)
{
    return copy->transfer != NULL ? copy->ctx->now_ms - copy->progress.moved_at_ms : 0;
}

void transfer_note_piece(struct copies *copies, node_id from, struct bytes incoming)
{
    struct reader r = reader_of(incoming);
    const uint8_t type = read_u8(&r);
    (void)read_u32(&r); /* The size. */
    struct copy *copy = groups_copy(copies->groups, read_u32(&r));
    struct leaderless_message page;
    if (type != PEER_LEADERLESS || copy == NULL || copy->transfer == NULL ||
        !leaderless_message_peek_state(read_bytes(&r, reader_left(&r)), &page)) {
        return;
    }
    const struct transfer *transfer = copy->transfer;
    struct transfer_progress *progress = &copy->progress;
    if (transfer->from == from && transfer->number == page.number && page.other == 0 &&
        page.place >= progress->place && incoming.size > progress->arrived) {
        progress->arrived = incoming.size;
        progress->moved_at_ms = copies->ctx->now_ms;
    }
}

/* Any replica that has everything, but that one. */
static node_id choose_source(const struct copy *copy, node_id but)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const size_t salt = (size_t)(copy->ctx->now_ms / GIVE_UP_MS);
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[(salt + i) % holders.count];
        if (holder->is_now && holder->is_live && holder->node != copy->ctx->self &&
            holder->node != but) {
            return holder->node;
        }
    }
    return NODE_NONE;
}

/* Who has offered its state does not hear that it is wanted, and goes on offering it: links can be
 * cut in one direction (seed 8300176). Somebody else has it, too. */
static void give_up(struct copy *copy)
{
    const node_id other = choose_source(copy, copy->transfer->from);
    transfer_stop(copy);
    if (other != NODE_NONE) {
        begin(copy, other);
    }
}

/* The next replica whose state is to be asked for; NODE_NONE when that has to wait. */
static node_id choose_other_part(struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    bool waits = false;
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[i];
        size_t at = 0;
        while (at < copy->asked_count && copy->asked[at] != holder->node) {
            at++;
        }
        if (!holder->is_now || holder->node == copy->ctx->self || at < copy->asked_count) {
            continue;
        }
        if (holder->is_live) {
            return holder->node;
        }
        waits = true;
    }
    if (!waits) {
        copy_came_together(copy);
    }
    return NODE_NONE;
}

/* Nobody has anything that could be asked for: what this copy has is the whole. */
static void begin_empty(struct copy *copy)
{
    static const struct vector nothing;
    if (!copy->takes_over) {
        copy->takes_over = true; /* It is on its way through the log. */
        log_event(LOG_WARN, "lost_shard", "shard=%u", copy->group);
        copy_log_jump(copy, &nothing);
    }
}

void transfer_turn(struct copy *copy)
{
    const struct node_context *ctx = copy->ctx;
    const struct transfer *transfer = copy->transfer;
    if (successor_is(copy)) {
        return;
    }
    if (transfer != NULL &&
        (ctx->now_ms >= or_last_piece(copy, transfer->heard_at_ms) + GIVE_UP_MS ||
         cluster_node_is_lost(cluster_map_node(ctx->view.map, transfer->from)))) {
        give_up(copy);
    } else if (transfer != NULL && transfer->owes_acknowledgement) {
        acknowledge(copy);
    } else if (transfer != NULL && ctx->now_ms >= transfer->asked_at_ms + ASK_AGAIN_MS &&
               resend_admit(copy->copies->links, transfer->from, transfer->asked_at_ms,
                            PAGE_SIZE)) {
        ask(copy);
    } else if (transfer == NULL && copy->is_new && choose_source(copy, NODE_NONE) != NODE_NONE) {
        transfer_start(copy, choose_source(copy, NODE_NONE));
    } else if (transfer == NULL && copy->is_new && moving_is_from_nothing(copy)) {
        begin_empty(copy);
    } else if (transfer == NULL && copy->is_apart && !copy->is_new) {
        const node_id other = choose_other_part(copy);
        if (other != NODE_NONE) {
            begin(copy, other);
        }
    }
}

/* ---- pages ---- */

/* Has the sender start again at that place. The pages that are on their way are ignored. */
static void continue_at(struct copy *copy, uint64_t place)
{
    struct transfer *transfer = copy->transfer;
    transfer->number = ++copy->copies->fetches;
    transfer->position.place = place;
    transfer->owes_acknowledgement = false;
    transfer->heard_at_ms = copy->ctx->now_ms;
    copy->resume.current = transfer->position;
    ask(copy);
}

/* The sender's streams no longer hold all writes to the keys that the scan has passed. */
static void rewind_scan(struct copy *copy)
{
    struct transfer *transfer = copy->transfer;
    if (transfer->position.place == 0) {
        transfer->position.place = KEY_PLACE_END; /* It was the last page. */
    }
    if (transfer->position.place >= copy->resume.earlier.place) {
        copy->resume.earlier = transfer->position;
    }
    transfer->rewind_count++;
    copy->progress.place = 0;
    continue_at(copy, 0);
}

static void finish(struct copy *copy, const struct vector *upto)
{
    const struct transfer *transfer = copy->transfer;
    log_event(LOG_INFO, "transfer_ends", "shard=%u from=%u versions=%llu", copy->group,
              transfer->from, (unsigned long long)transfer->count);
    copy_log_jump(copy, upto);
    copy->progress.tried_at_ms = 0;
    /* Only a whole scan of one replica brings its versions that no vector covers. */
    if (copy->is_apart && transfer->has_first && copy->asked_count < REPLICAS_MAX) {
        copy->asked[copy->asked_count++] = transfer->from;
    }
    if (copy->resume.current.place != 0 || copy->resume.earlier.place != 0) {
        copy->resume = (struct transfer_resume){0};
        copy->transfer_at_ms = copy->ctx->now_ms + SETTLE_MS;
        copy_release(copy);
    }
    transfer_stop(copy);
}

static bool is_next_page(const struct copy *copy,
                         node_id from,
                         const struct leaderless_message *page)
{
    const struct transfer *transfer = copy->transfer;
    if (transfer == NULL || transfer->from != from || transfer->number != page->number ||
        transfer->position.place != page->place ||
        transfer->is_resumable != (page->since.size > 0)) {
        return false;
    }
    const struct vector since = leaderless_since_decode(page->since);
    return !transfer->is_resumable || (page->request == copy->ctx->identity.incarnation &&
                                       page->sequence == transfer->page_count &&
                                       vector_includes(&transfer->position.upto, &since));
}

static void note_position(struct copy *copy)
{
    struct transfer *transfer = copy->transfer;
    const uint64_t now_ms = copy->ctx->now_ms;
    if (transfer->position.place > copy->progress.place) {
        copy->progress.place = transfer->position.place;
        copy->progress.arrived = 0;
        copy->progress.moved_at_ms = now_ms;
    }
    if (transfer->is_resumable) {
        copy->resume.current = transfer->position;
        copy_release(copy); /* The position follows its pages in the log. */
    }
}

/* False when some of it could not be taken: the page has to come again. */
static bool take_page(struct copy *copy,
                      const struct leaderless_message *page,
                      const struct origin_operation *records)
{
    bool has_all = true;
    for (size_t i = 0; i < page->record_count && has_all; i++) {
        has_all = copy_repair(copy, records[i].payload, NULL);
    }
    return has_all;
}

void transfer_answered(struct copy *copy,
                       node_id from,
                       const struct leaderless_message *message,
                       const struct origin_operation *records)
{
    if (!is_next_page(copy, from, message) || !take_page(copy, message, records)) {
        return;
    }
    struct transfer *transfer = copy->transfer;
    if (message->place == 0) {
        transfer->first = message->applied;
        transfer->has_first = true;
    }
    transfer->position = (struct scan_position){.place = message->next, .upto = message->applied};
    transfer->page_count++;
    transfer->count += message->record_count;
    const uint64_t earlier = copy->resume.earlier.place;
    const bool is_current = transfer->is_resumable && message->is_done;
    const bool is_behind = transfer->is_resumable && !is_current && message->next != message->place;
    if (message->place < earlier && (message->next == 0 || message->next >= earlier)) {
        /* The sender leaves out what the earlier scan has brought, which ends within this page. */
        continue_at(copy, earlier);
    } else if (is_behind && (!transfer->has_first || transfer->rewind_count < REWINDS_MAX)) {
        rewind_scan(copy);
    } else if (message->next == 0) {
        finish(copy, is_current ? &message->applied : &transfer->first);
    } else {
        note_position(copy);
        acknowledge(copy);
    }
}
