#include "front/resp/commands/swap_gate.h"

#include "base/inline.h"
#include "front/http/session.h"
#include "front/pubsub/notifier.h"
#include "front/resp/commands/select.h"
#include "front/resp/session.h"
#include "front/tracking/tracking.h"

/* No key has this version, so a WATCH with it makes EXEC fail. */
#define VERSION_OF_NO_KEY 1

/* ---- following the map ---- */

/* Moves a transaction to the swapped keyspace. Its watches fail. It is aborted if its keys, which
 * were checked against the former keyspace's shards, may span shards in the new one. */
static void move_transaction(struct transaction *transaction,
                             keyspace_id id,
                             const struct cluster_keyspace *to)
{
    transaction->keyspace = id;
    transaction->is_aborted |= transaction->queued_count > 0 && transaction->is_spread &&
                               (to == NULL || keyspace_has_slot_rule(to));
    for (size_t i = 0; i < transaction->watch_count; i++) {
        struct writer w = writer_of(transaction->watches[i].version, VERSION_SIZE);
        write_u64(&w, VERSION_OF_NO_KEY);
    }
}

/* Returns the other keyspace if `id` is one of the two that were held, and else KEYSPACE_NONE. */
static keyspace_id partner_of(const struct swapping *swapping, keyspace_id id)
{
    if (id != swapping->ids[0] && id != swapping->ids[1]) {
        return KEYSPACE_NONE;
    }
    return swapping->ids[id == swapping->ids[0]];
}

Q_NOINLINE static void move_session(const struct front *front, struct resp_session *resp)
{
    const keyspace_id heir = partner_of(&front->swapping, resp->keyspace);
    resp->keyspace = heir != KEYSPACE_NONE ? heir : resp->keyspace;
    const keyspace_id to = partner_of(&front->swapping, resp->transaction.keyspace);
    if (resp->transaction.has_key && to != KEYSPACE_NONE) {
        move_transaction(&resp->transaction, to, node_keyspace(front->node->ctx, to));
    }
}

/* Either keyspace may have been dropped since the swap, so one new number is enough. */
static void open_gate(struct front *front)
{
    const struct swapping *swapping = &front->swapping;
    bool has_swap = false;
    for (size_t i = 0; i < 2 && swapping->ids[1] != KEYSPACE_NONE; i++) {
        const struct cluster_keyspace *now = node_keyspace(front->node->ctx, swapping->ids[i]);
        has_swap |= now != NULL && now->number == swapping->numbers[1 - i];
    }
    for (struct session *s = session_next(front, NULL); has_swap && s != NULL;
         s = session_next(front, s)) {
        if (s->resp != NULL) {
            move_session(front, s->resp);
        }
    }
    swap_gate_wake(front);
}

void swap_gate_follow_map(struct front *front)
{
    struct swapping *swapping = &front->swapping;
    const struct cluster_map *map = node_map(front->node->ctx);
    if (map == NULL || map->version == swapping->map_version) {
        return;
    }
    const bool is_first = swapping->map_version == 0; /* Its hold may be of any age. */
    swapping->map_version = map->version;
    struct swapping next = {.own = swapping->own,
                            .map_version = map->version,
                            .release_at_ms = front_now_ms(front) + SWAP_RELEASE_MS,
                            .refuse_at_ms = front_now_ms(front) + SWAP_REFUSE_MS,
                            .doubt_at_ms = is_first ? 0 : front_now_ms(front) + SWAP_DOUBT_MS};
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].held != 0) {
            next.ids[next.held != 0] = map->keyspaces[i].id;
            next.numbers[next.held != 0] = map->keyspaces[i].number;
            next.held = map->keyspaces[i].held;
        }
    }
    /* A swap needs this node's answers during its hold, so the node cannot have missed one. */
    if (next.held != swapping->held) {
        open_gate(front);
        *swapping = next;
    }
}

/* ---- the gate ---- */

Q_NOINLINE bool swap_gate_is_closed(const struct front *front, keyspace_id id)
{
    const struct swapping *swapping = &front->swapping;
    const struct cluster_keyspace *keyspace =
        swapping->held != 0 ? node_keyspace(front->node->ctx, id) : NULL;
    return keyspace != NULL && keyspace->held != 0;
}

static bool is_on_data(const struct command *command)
{
    return command_takes_options(command) ||
           (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0;
}

/* Whether a command in flight may still read or write either keyspace. */
static bool slot_is_busy(const struct front *front, const struct slot *slot)
{
    if (slot->is_done || slot->command->id == CMD_SWAPDB || !is_on_data(slot->command) ||
        (slot->task != NULL && slot->task->watches_keys)) {
        return false;
    }
    if (slot->command->id == CMD_FLUSHALL ||
        (slot->task == NULL && slot->node_request.flushes_all)) {
        return true;
    }
    const keyspace_id destination =
        slot->task == NULL ? slot->node_request.destination : KEYSPACE_NONE;
    return (destination != KEYSPACE_NONE && swap_gate_is_closed(front, destination)) ||
           swap_gate_is_closed(front, slot->node_request.request.keyspace);
}

/* Also ends the connection's blocking command, which might otherwise never end. */
static bool resp_is_busy(const struct front *front, struct resp_session *resp)
{
    if (resp->blocking.slot != NULL && slot_is_busy(front, resp->blocking.slot)) {
        (void)resp_blocking_refuse(resp, "UNBLOCKED",
                                   "the database is being swapped; nothing was done");
    }
    for (size_t i = 0; i < resp->slot_count; i++) {
        if (slot_is_busy(front, slot_at(resp, i))) {
            return true;
        }
    }
    return false;
}

static bool http_is_busy(const struct front *front, const struct http_session *http)
{
    if (http->task != NULL) {
        return http->task->keyspace != KEYSPACE_NONE &&
               swap_gate_is_closed(front, http->task->keyspace);
    }
    return http->is_waiting && swap_gate_is_closed(front, http->node_request.request.keyspace);
}

static bool is_drained(const struct front *front)
{
    bool has_busy = false;
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        has_busy |= (s->resp != NULL && resp_is_busy(front, s->resp)) ||
                    (s->http != NULL && http_is_busy(front, s->http));
    }
    return !has_busy;
}

static bool is_settled(struct front *front)
{
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if (s->resp != NULL && !front->swapping.has_flushed) {
            tracking_flush_client(s->resp);
        }
    }
    front->swapping.has_flushed = true;
    return notifiers_settle(front);
}

void swap_gate_wake(struct front *front)
{
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if ((s->resp != NULL && s->resp->is_held) || (s->http != NULL && s->http->awaits_swap)) {
            session_wake(s);
        }
    }
}

void swap_gate_receive(struct front *front, struct bytes message, struct buf *answer)
{
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const uint8_t question = read_u8(&r);
    const uint64_t version = read_u64(&r);
    if (!reader_is_done(&r) || version == 0) {
        return;
    }
    swap_gate_follow_map(front);
    const bool is_held = front->swapping.held == version;
    if ((question == SWAP_IS_DRAINED && is_held && is_drained(front)) ||
        (question == SWAP_IS_SETTLED && is_held && is_settled(front)) ||
        (question == SWAP_HAS_MAP && front->swapping.map_version >= version)) {
        buf_append_uint(answer, 1, 1);
    }
}

/* FLUSHALL is decided in database 0, which must not change under it. */
Q_NOINLINE static bool reaches_other_databases(const struct call *call)
{
    int64_t number = 0;
    return call->command->id == CMD_SWAPDB || call->command->id == CMD_FLUSHALL ||
           call->resp->transaction.flushes_all || call_names_database(call, &number);
}

bool swap_gate_holds(const struct call *call)
{
    const struct resp_session *resp = call->resp;
    struct front *front = resp->session->front;
    if (front->swapping.held == 0) {
        return call->command->id == CMD_SWAPDB && front->swapping.own != NULL;
    }
    return is_on_data(call->command) &&
           (swap_gate_is_closed(front, resp->keyspace) || reaches_other_databases(call) ||
            (resp->transaction.has_key && swap_gate_is_closed(front, resp->transaction.keyspace)));
}

bool swap_gate_refuses(const struct front *front)
{
    return front->swapping.held != 0 && front->swapping.refuse_at_ms == 0;
}

void swap_gate_turn(struct front *front, uint64_t now_ms)
{
    swap_gate_follow_map(front);
    struct swapping *swapping = &front->swapping;
    if (swapping->held != 0 && swapping->refuse_at_ms != 0 && now_ms >= swapping->refuse_at_ms) {
        swapping->refuse_at_ms = 0;
        swap_gate_wake(front);
    }
}
