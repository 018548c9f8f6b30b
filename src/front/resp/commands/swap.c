#include "front/resp/commands/swap.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "front/resp/commands/publish.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"
#include "node/router/map/map_change.h"

/* Timeout for all nodes to finish their commands, and again for all to get the new map. */
#define STAGE_MS     3000
#define ASK_EVERY_MS 5

enum stage { STAGE_CLOSE, STAGE_CHANGE, STAGE_OPEN };

/* One SWAPDB in progress. It outlives its client, because every node's gate, which holds commands
 * meanwhile, must be opened again. */
struct swap {
    struct resp_task base;
    struct front *front;
    struct broadcast broadcast;
    struct map_change change;
    struct buf error; /* Owned: the first error, printed. */
    uint64_t client;
    uint64_t version;    /* Version of the map with the swap; 0 = not known. */
    uint64_t until_ms;   /* Deadline of the current stage. */
    uint64_t step_at_ms; /* UINT64_MAX while an answer is awaited. */
    keyspace_id ids[2];
    uint16_t numbers[2];
    enum stage stage;
    bool is_ready; /* All nodes answered the last broadcast with SWAP_READY. */
    bool is_occupied;
    bool has_client;
};

static void fail_swap(struct swap *swap, const char *prefix, const char *text)
{
    if (buf_size(&swap->error) == 0) {
        resp_print_error_format(&swap->error, prefix, "%s", text);
    }
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct swap *swap = LIST_ITEM(broadcast, struct swap, broadcast);
    swap->is_ready &= answer.size == 1 && answer.data[0] == SWAP_READY;
    swap->is_occupied |= answer.size == 1 && answer.data[0] == SWAP_OCCUPIED;
}

static void on_done(struct broadcast *broadcast)
{
    struct swap *swap = LIST_ITEM(broadcast, struct swap, broadcast);
    swap->is_ready &= broadcast->silent == NODE_NONE && broadcast->disconnected == NODE_NONE;
    swap->step_at_ms = front_now_ms(swap->front) + (swap->is_ready ? 0 : ASK_EVERY_MS);
}

static void on_changed(struct map_change *change)
{
    struct swap *swap = change->owner;
    swap->step_at_ms = 0;
    if (change->result == Q_OK) {
        swap->version = change->version;
    } else if (change->result == Q_EUNKNOWN) {
        fail_swap(swap, "OUTCOMEUNKNOWN", "- the databases may or may not be swapped");
    } else {
        fail_swap(swap, change->result == Q_EINVAL ? "ERR" : "TRYAGAIN", change->text);
    }
}

static void ask_nodes(struct swap *swap)
{
    const bool closes = swap->stage == STAGE_CLOSE;
    struct buf message = {0};
    buf_append_uint(&message, SWAP_TAG, 1);
    buf_append_uint(&message, closes ? SWAP_CLOSE : SWAP_OPEN, 1);
    buf_append_uint(&message, swap->client, 8);
    buf_append_uint(&message, closes ? (uint64_t)swap->ids[0] << 32 | swap->ids[1] : swap->version,
                    8);
    swap->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
    swap->is_ready = true;
    swap->step_at_ms = UINT64_MAX;
    links_broadcast(swap->front->node->links, &swap->broadcast, buf_bytes(&message));
    buf_deinit(&message);
}

static void enter_stage(struct swap *swap, enum stage stage)
{
    swap->stage = stage;
    swap->until_ms = front_now_ms(swap->front) + STAGE_MS;
    ask_nodes(swap);
}

static void change_map(struct swap *swap)
{
    struct node *node = swap->front->node;
    const struct cluster_keyspace *first = node_keyspace(node->ctx, swap->ids[0]);
    const struct cluster_keyspace *second = node_keyspace(node->ctx, swap->ids[1]);
    if (first == NULL || second == NULL || first->number != swap->numbers[0] ||
        second->number != swap->numbers[1]) {
        fail_swap(swap, "TRYAGAIN", "a database has changed meanwhile; nothing was done");
        enter_stage(swap, STAGE_OPEN);
        return;
    }
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_SWAP,
        .made_for = first->changed > second->changed ? first->changed : second->changed,
        .keyspace = {.id = first->id, .number = second->number},
        .partner = second->id};
    swap->stage = STAGE_CHANGE;
    swap->step_at_ms = UINT64_MAX;
    swap->change = (struct map_change){.done = on_changed, .owner = swap};
    router_change_map(node->router, &swap->change, &command, 0);
}

static void free_swap(struct swap *swap)
{
    swap->front->swapping.own = NULL;
    buf_deinit(&swap->error);
    heap_free(swap);
}

static void finish_swap(struct swap *swap)
{
    if (!swap->is_ready) {
        fail_swap(
            swap, "OUTCOMEUNKNOWN",
            "- the databases are swapped, but a node has not confirmed it yet; do not repeat the "
            "command");
    }
    if (swap->has_client) {
        resp_task_ended(&swap->base, buf_size(&swap->error) > 0 ? buf_bytes(&swap->error)
                                                                : bytes_of_text("+OK\r\n"));
    }
    swap_gate_wake(swap->front);
    free_swap(swap);
}

void swap_turn(struct front *front, uint64_t now_ms)
{
    struct swap *swap = front->swapping.own;
    if (swap == NULL || now_ms < swap->step_at_ms) {
        return;
    }
    const bool is_late = now_ms >= swap->until_ms;
    if (swap->stage == STAGE_CHANGE) {
        enter_stage(swap, STAGE_OPEN);
    } else if (swap->stage == STAGE_OPEN) {
        (swap->is_ready || is_late || swap->version == 0 ? finish_swap : ask_nodes)(swap);
    } else if (swap->is_ready && !is_late) { /* If late, a gate might time out mid-change. */
        change_map(swap);
    } else if (swap->is_occupied || is_late) {
        fail_swap(swap, "TRYAGAIN",
                  swap->is_occupied
                      ? "another SWAPDB is under way; nothing was done"
                      : "a node does not answer, or its commands do not end; nothing was done");
        enter_stage(swap, STAGE_OPEN);
    } else {
        ask_nodes(swap);
    }
}

uint64_t swap_deadline(const struct front *front)
{
    const struct swapping *swapping = &front->swapping;
    const uint64_t own_ms = swapping->own != NULL ? swapping->own->step_at_ms : UINT64_MAX;
    return swapping->closed_until_ms != 0 && swapping->closed_until_ms < own_ms
               ? swapping->closed_until_ms
               : own_ms;
}

void swap_stop(struct front *front)
{
    struct swap *swap = front->swapping.own;
    if (swap == NULL) {
        return;
    }
    if (swap->step_at_ms == UINT64_MAX && swap->stage == STAGE_CHANGE) {
        router_change_map_cancel(front->node->router, &swap->change);
    } else if (swap->step_at_ms == UINT64_MAX) {
        links_broadcast_cancel(front->node->links, &swap->broadcast);
    }
    if (swap->has_client) {
        resp_task_ended(&swap->base, bytes_of_text("-OUTCOMEUNKNOWN - this node is stopping\r\n"));
    }
    free_swap(swap);
}

/* ---- the command ---- */

static void run(struct resp_task *base)
{
    struct swap *swap = LIST_ITEM(base, struct swap, base);
    swap->front->swapping.own = swap;
    enter_stage(swap, STAGE_CLOSE);
}

static void abandon(struct resp_task *base)
{
    LIST_ITEM(base, struct swap, base)->has_client = false;
}

/* NULL after printing an error. */
static const struct cluster_keyspace *find_database(struct call *call, size_t place)
{
    int64_t number = 0;
    if (!bytes_to_int64(call->args[place], &number)) {
        resp_print_error_format(call->out, "ERR", "invalid %s DB index",
                                place == 1 ? "first" : "second");
        return NULL;
    }
    const struct cluster_keyspace *keyspace =
        number >= 0 && number <= CLUSTER_NUMBER_MAX
            ? node_keyspace_by_number(call->resp->session->front->node->ctx, (uint16_t)number)
            : NULL;
    if (keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_RAFT) {
        resp_print_error_format(call->out, "ERR",
                                keyspace == NULL ? "DB index is out of range"
                                                 : "'swapdb' needs two raft keyspaces");
        return NULL;
    }
    return call_may_use(call, keyspace) ? keyspace : NULL;
}

/* Checks this first, so that no client is held for a swap that cannot succeed. Returns false after
 * printing an error. */
static bool all_nodes_can_take_part(struct call *call)
{
    const struct node *node = call->resp->session->front->node;
    for (size_t i = 0; i < links_peer_count(node->links); i++) {
        if (!links_peer_at(node->links, i)->connected) {
            resp_print_error_format(
                call->out, "TRYAGAIN",
                "SWAPDB needs every node, and node %u is not reachable; nothing was done",
                (unsigned)links_peer_at(node->links, i)->id);
            return false;
        }
    }
    return call_can_broadcast(call, 0);
}

struct resp_task *start_swapdb(struct call *call)
{
    if (!call_has_no_options(call) || !all_nodes_can_take_part(call)) {
        return NULL;
    }
    const struct cluster_keyspace *first = find_database(call, 1);
    const struct cluster_keyspace *second = first != NULL ? find_database(call, 2) : NULL;
    if (second == NULL) {
        return NULL;
    }
    if (first == second) {
        resp_print_ok(call->out);
        return NULL;
    }
    if (first->eviction != second->eviction) {
        resp_print_error_format(
            call->out, "ERR",
            "SWAPDB needs two keyspaces with the same eviction policy, and these have %s and %s",
            eviction_policy_name(first->eviction), eviction_policy_name(second->eviction));
        return NULL;
    }
    struct swap *swap = heap_alloc(sizeof *swap);
    *swap = (struct swap){.base = {.run = run, .abandon = abandon, .runs_alone = true},
                          .front = call->resp->session->front,
                          .client = client_id(call->resp),
                          .ids = {first->id, second->id},
                          .numbers = {first->number, second->number},
                          .has_client = true};
    return &swap->base;
}
