#include "front/resp/commands/swap_gate.h"

#include "base/inline.h"
#include "front/http/session.h"
#include "front/resp/commands/select.h"
#include "front/resp/session.h"
#include "front/tracking/tracking.h"

/* No key has this version, so a WATCH with it makes EXEC fail. */
#define VERSION_OF_NO_KEY 1

/* ---- following the map ---- */

/* Moves a transaction to the swapped keyspace. Its watches fail. It is aborted if its keys, which
 * were checked against the former keyspace's shards, may span shards in the new one. */
static void move_transaction(struct transaction *transaction, const struct cluster_keyspace *to)
{
    transaction->keyspace = to->id;
    transaction->is_aborted |=
        transaction->queued_count > 0 && keyspace_has_slot_rule(to) && transaction->is_spread;
    for (size_t i = 0; i < transaction->watch_count; i++) {
        struct writer w = writer_of(transaction->watches[i].version, VERSION_SIZE);
        write_u64(&w, VERSION_OF_NO_KEY);
    }
}

/* Returns the keyspace that has taken over the number and name of keyspace `id`, or NULL. */
static const struct cluster_keyspace *heir_of(const struct front *front, keyspace_id id)
{
    for (size_t i = 0; i < front->swapping.known_count; i++) {
        const struct known_database *known = &front->swapping.known[i];
        const struct cluster_keyspace *now =
            known->id == id ? node_keyspace_by_number(front->node->ctx, known->number) : NULL;
        if (now != NULL && now->id != id && node_keyspace(front->node->ctx, id) != NULL &&
            bytes_equal(cluster_name_bytes(&now->name), cluster_name_bytes(&known->name))) {
            return now;
        }
    }
    return NULL;
}

Q_NOINLINE static void move_session(const struct front *front, struct resp_session *resp)
{
    const struct cluster_keyspace *heir = heir_of(front, resp->keyspace);
    if (heir != NULL) {
        resp->keyspace = heir->id;
    }
    heir = resp->transaction.has_key ? heir_of(front, resp->transaction.keyspace) : NULL;
    if (heir != NULL) {
        move_transaction(&resp->transaction, heir);
    }
    tracking_flush_client(resp);
}

void swap_gate_follow_map(struct front *front)
{
    struct swapping *swapping = &front->swapping;
    const struct cluster_map *map = node_map(front->node->ctx);
    if (map == NULL || map->version == swapping->map_version) {
        return;
    }
    bool has_swap = false;
    for (size_t i = 0; i < swapping->known_count; i++) {
        has_swap |= heir_of(front, swapping->known[i].id) != NULL;
    }
    for (struct session *s = session_next(front, NULL); has_swap && s != NULL;
         s = session_next(front, s)) {
        if (s->resp != NULL) {
            move_session(front, s->resp);
        }
    }
    swapping->map_version = map->version;
    swapping->known_count = map->keyspace_count;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        swapping->known[i] =
            (struct known_database){keyspace->id, keyspace->number, keyspace->name};
    }
}

/* ---- the gate ---- */

Q_NOINLINE bool swap_gate_is_closed(const struct front *front, keyspace_id id)
{
    const struct swapping *swapping = &front->swapping;
    const struct cluster_keyspace *keyspace =
        swapping->closed_until_ms != 0 ? node_keyspace(front->node->ctx, id) : NULL;
    return keyspace != NULL &&
           (keyspace->id == swapping->ids[0] || keyspace->id == swapping->ids[1]);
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

static enum swap_answer close_gate(struct front *front, uint64_t client, const keyspace_id ids[2])
{
    struct swapping *swapping = &front->swapping;
    if (swapping->closed_until_ms != 0 && swapping->client != client) {
        return SWAP_OCCUPIED;
    }
    swapping->client = client;
    swapping->closed_until_ms = front_now_ms(front) + SWAP_CLOSED_MS_MAX;
    swapping->opens_at_version = 0;
    swapping->ids[0] = ids[0];
    swapping->ids[1] = ids[1];
    bool has_busy = false;
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        has_busy |= (s->resp != NULL && resp_is_busy(front, s->resp)) ||
                    (s->http != NULL && http_is_busy(front, s->http));
    }
    return has_busy ? SWAP_NOT_YET : SWAP_READY;
}

void swap_gate_wake(struct front *front)
{
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if ((s->resp != NULL && s->resp->is_held) || (s->http != NULL && s->http->awaits_swap)) {
            session_wake(s);
        }
    }
}

static enum swap_answer open_gate(struct front *front, uint64_t client, uint64_t version)
{
    if (front->swapping.map_version < version) {
        if (front->swapping.client == client) {
            front->swapping.opens_at_version = version;
        }
        return SWAP_NOT_YET;
    }
    if (front->swapping.client == client) {
        front->swapping.closed_until_ms = 0;
        swap_gate_wake(front);
    }
    return SWAP_READY;
}

void swap_gate_receive(struct front *front, struct bytes message, struct buf *answer)
{
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const uint8_t kind = read_u8(&r);
    const uint64_t client = read_u64(&r);
    const uint64_t operand = read_u64(&r);
    const keyspace_id ids[] = {(keyspace_id)(operand >> 32), (keyspace_id)operand};
    if (!reader_is_done(&r) || (kind != SWAP_CLOSE && kind != SWAP_OPEN)) {
        return;
    }
    swap_gate_follow_map(front);
    buf_append_uint(
        answer,
        kind == SWAP_CLOSE ? close_gate(front, client, ids) : open_gate(front, client, operand), 1);
}

/* FLUSHALL need not wait: it does the same before and after a swap. */
Q_NOINLINE static bool reaches_other_databases(const struct call *call)
{
    int64_t number = 0;
    return call->command->id == CMD_SWAPDB || call_names_database(call, &number);
}

bool swap_gate_holds(const struct call *call)
{
    const struct resp_session *resp = call->resp;
    struct front *front = resp->session->front;
    if (front->swapping.closed_until_ms == 0) {
        return call->command->id == CMD_SWAPDB && front->swapping.own != NULL;
    }
    return is_on_data(call->command) &&
           (swap_gate_is_closed(front, resp->keyspace) || reaches_other_databases(call) ||
            (resp->transaction.has_key && swap_gate_is_closed(front, resp->transaction.keyspace)));
}

void swap_gate_turn(struct front *front, uint64_t now_ms)
{
    swap_gate_follow_map(front);
    const struct swapping *swapping = &front->swapping;
    const bool has_map =
        swapping->opens_at_version != 0 && swapping->map_version >= swapping->opens_at_version;
    if (swapping->closed_until_ms != 0 && (has_map || now_ms >= swapping->closed_until_ms)) {
        (void)open_gate(front, front->swapping.client, 0);
    }
}
