/* State transfer: a copy that is new, or was away for longer than streams reach back, is sent every
 * version that it does not have.
 *
 * It asks one other replica for a page after the other. Pages are read at different times, and that
 * does no harm: each has at least what was there when the first one was read, and the vector of
 * that moment is what the copy has when the last one is in its log (COPY_JUMP). What is written
 * meanwhile comes by the streams, as ever.
 */
#include "node/leaderless/repair/transfer.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/moves/moving.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/pieces.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page.h"
#include "node/links/resend.h"
#include "node/raft/groups.h"

#define ASK_AGAIN_MS 500
/* Without an answer another replica is asked, from the beginning. */
#define GIVE_UP_MS 5000

struct transfer {
    node_id from;
    uint32_t number;     /* Of this transfer, in questions and answers. */
    uint64_t place;      /* Of the page that is asked for. */
    struct vector known; /* What the copy had when it began. */
    struct vector upto;  /* What it will have. */
    bool has_upto;
    uint64_t asked_at_ms;
    uint64_t heard_at_ms;
    uint64_t count; /* Versions that have come. */
};

static void ask(struct copy *copy)
{
    struct transfer *transfer = copy->transfer;
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_FETCH,
        .map_version = copy->ctx->view.map->version,
        .number = transfer->number,
        .place = transfer->place,
        .applied = transfer->known,
    };
    transfer->asked_at_ms = copy->ctx->now_ms;
    copy->progress.tried_at_ms = copy->ctx->now_ms;
    (void)copy_send(copy->copies, transfer->from, copy->group, &message, 0);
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
    copy->transfer->known = copy->is_new ? (struct vector){0} : copy->core.applied;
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
    if (copy->transfer == NULL && !is_end_pending(copy)) {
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

/* ---- the replica that is asked ---- */

void transfer_asked(struct copy *copy, node_id from, const struct leaderless_message *question)
{
    /* Under an older map deletions might still be forgotten without regard to who asks. */
    const bool is_map_old = question->map_version > copy->ctx->view.map->version;
    if (copy->is_new || is_map_old || copies_await_ceiling(copy->copies)) {
        return;
    }
    struct page page = {.copies = copy->copies};
    struct leaderless_message message = {
        .number = question->number,
        .place = question->place,
        .next = question->place,
        .applied = copy->core.applied,
    };
    const int err = stored_walk(&copy->machine, &message.next, &question->applied, PAGE_KEYS_MAX,
                                page_add, &page);
    if (err == Q_OK) {
        page_send(&page, copy->copies, from, copy->group, &message);
    }
    buf_deinit(&page.records);
    node_judge_read(copy->ctx, err);
}

/* ---- and the one that asks ---- */

static void finish(struct copy *copy)
{
    log_event(LOG_INFO, "transfer_ends", "shard=%u from=%u versions=%llu", copy->group,
              copy->transfer->from, (unsigned long long)copy->transfer->count);
    copy_log_jump(copy, &copy->transfer->upto);
    copy->progress.tried_at_ms = 0;
    if (copy->is_apart && copy->asked_count < REPLICAS_MAX) {
        copy->asked[copy->asked_count++] = copy->transfer->from;
    }
    transfer_stop(copy);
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
    struct node_context *ctx = copy->ctx;
    struct transfer *transfer = copy->transfer;
    if (transfer == NULL || transfer->from != from || transfer->number != message->number ||
        transfer->place != message->place || (transfer->has_upto && message->place == 0)) {
        return; /* A copy of an answer, or of one to an earlier try. */
    }
    if (!take_page(copy, message, records)) {
        return;
    }
    if (message->place == 0) {
        transfer->upto = message->applied;
        transfer->has_upto = true;
    }
    transfer->count += message->record_count;
    transfer->heard_at_ms = ctx->now_ms;
    if (message->next == 0) {
        finish(copy);
        return;
    }
    if (message->next > copy->progress.place) {
        copy->progress.place = message->next;
        copy->progress.arrived = 0;
        copy->progress.moved_at_ms = ctx->now_ms;
    }
    transfer->place = message->next;
    ask(copy);
}
