#include "front/resp/swap_gate.h"

#include "front/resp/resp_session.h"
#include "front/resp/resp_transfer.h"
#include "front/tracking/tracking.h"

/* Longer than the coordinator takes to drain the nodes and to change the map. */
#define CLOSED_MS_MAX 10000
/* No key has this version, so a watch that has it fails. */
#define VERSION_OF_NO_KEY 1

static struct resp_session *resp_at(struct list *link)
{
    return LIST_ITEM(link, struct session, link)->resp;
}

/* ---- following the map ---- */

/* The queued commands were checked against the shards of the former keyspace. */
static void move_transaction(const struct node *node,
                             struct transaction *transaction,
                             const struct cluster_keyspace *to)
{
    transaction->keyspace = to->id;
    transaction->is_aborted |=
        transaction->queued_count > 0 && keyspace_has_slot_rule(node, to) && transaction->is_spread;
    for (size_t i = 0; i < transaction->watch_count; i++) {
        struct writer w = writer_of(transaction->watches[i].version, VERSION_SIZE);
        write_u64(&w, VERSION_OF_NO_KEY);
    }
}

/* The keyspace that has taken over the number and the name of that one; NULL = none. */
static const struct cluster_keyspace *heir_of(const struct front *front, keyspace_id id)
{
    for (size_t i = 0; i < front->swapping.known_count; i++) {
        const struct known_database *known = &front->swapping.known[i];
        const struct cluster_keyspace *now =
            known->id == id ? node_keyspace_by_number(front->node, known->number) : NULL;
        if (now != NULL && now->id != id && node_keyspace(front->node, id) != NULL &&
            bytes_equal(cluster_name_bytes(&now->name), cluster_name_bytes(&known->name))) {
            return now;
        }
    }
    return NULL;
}

static void move_session(const struct front *front, struct resp_session *resp)
{
    const struct cluster_keyspace *heir = heir_of(front, resp->keyspace);
    if (heir != NULL) {
        resp->keyspace = heir->id;
    }
    heir = resp->transaction.has_key ? heir_of(front, resp->transaction.keyspace) : NULL;
    if (heir != NULL) {
        move_transaction(front->node, &resp->transaction, heir);
    }
    tracking_flush_client(resp);
}

static void follow_map(struct front *front)
{
    struct swapping *swapping = &front->swapping;
    const struct cluster_map *map = node_map(front->node);
    if (map == NULL || map->version == swapping->map_version) {
        return;
    }
    bool has_swap = false;
    for (size_t i = 0; i < swapping->known_count; i++) {
        has_swap |= heir_of(front, swapping->known[i].id) != NULL;
    }
    const struct list *end = &front->sessions;
    for (struct list *at = end->next; has_swap && at != NULL && at != end; at = at->next) {
        if (resp_at(at) != NULL) {
            move_session(front, resp_at(at));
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

/* Whether it has a command in flight that may still read or write either keyspace. */
static bool is_busy(struct resp_session *resp, const keyspace_id ids[2])
{
    for (size_t i = 0; i < resp->slot_count; i++) {
        const struct slot *slot = slot_at(resp, i);
        if (slot->is_done) {
            continue;
        }
        const keyspace_id id = slot->node_request.request.keyspace;
        if (slot->errand != NULL
                ? slot->command->id != CMD_SWAPDB &&
                      (slot->command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0 &&
                      !slot->errand->watches_keys
                : id == ids[0] || id == ids[1]) {
            (void)resp_blocking_refuse(resp, "UNBLOCKED",
                                       "the database is being swapped; nothing was done");
            return true;
        }
    }
    return false;
}

static enum swap_answer close_gate(struct front *front, uint64_t client, const keyspace_id ids[2])
{
    struct swapping *swapping = &front->swapping;
    if (swapping->closed_until_ms != 0 && swapping->client != client) {
        return SWAP_OCCUPIED;
    }
    swapping->client = client;
    swapping->closed_until_ms = front->env->monotonic_ms(front->env->context) + CLOSED_MS_MAX;
    swapping->opens_at_version = 0;
    bool has_busy = transfers_use(front, ids[0]) || transfers_use(front, ids[1]);
    const struct list *end = &front->sessions;
    for (struct list *at = end->next; at != NULL && at != end; at = at->next) {
        has_busy |= resp_at(at) != NULL && is_busy(resp_at(at), ids);
    }
    return has_busy ? SWAP_NOT_YET : SWAP_READY;
}

void swap_gate_wake(struct front *front)
{
    const struct list *end = &front->sessions;
    for (struct list *at = end->next; at != NULL && at != end; at = at->next) {
        if (resp_at(at) != NULL && resp_at(at)->is_held) {
            session_wake(resp_at(at)->session);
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
    follow_map(front);
    buf_append_uint(
        answer,
        kind == SWAP_CLOSE ? close_gate(front, client, ids) : open_gate(front, client, operand), 1);
}

bool swap_gate_holds(const struct call *call)
{
    const struct swapping *swapping = &call->resp->session->front->swapping;
    const struct command *command = call->command;
    if (swapping->closed_until_ms == 0) {
        return command->id == CMD_SWAPDB && swapping->own != NULL;
    }
    return command_takes_options(command) ||
           (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0;
}

void swap_gate_turn(struct front *front, uint64_t now_ms)
{
    follow_map(front);
    const struct swapping *swapping = &front->swapping;
    const bool has_map =
        swapping->opens_at_version != 0 && swapping->map_version >= swapping->opens_at_version;
    if (swapping->closed_until_ms != 0 && (has_map || now_ms >= swapping->closed_until_ms)) {
        (void)open_gate(front, front->swapping.client, 0);
    }
}
