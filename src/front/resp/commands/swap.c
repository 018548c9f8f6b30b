#include "front/resp/commands/swap.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/resp/commands/publish.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"
#include "node/router/map/map_change.h"

/* Timeout for all stages between the hold and the swap, and again for all nodes to get the new
 * map. */
#define STAGE_MS         3000
#define ASK_EVERY_MS     5
#define RELEASE_EVERY_MS 1000

/* In their order. STAGE_RELEASE follows a failure. */
enum stage {
    STAGE_HOLD,
    STAGE_DRAIN,
    STAGE_AWAIT_FLUSHES,
    STAGE_SETTLE,
    STAGE_SWAP,
    STAGE_SPREAD,
    STAGE_RELEASE
};

/* One SWAPDB in progress, or only the release of a hold. It outlives its client. */
struct swap {
    struct resp_task base;
    struct front *front;
    struct broadcast broadcast;
    struct map_change change;
    struct node_request read;
    struct cluster_command command; /* For the hold, and then for the swap. */
    uint64_t version;    /* Map version of the hold, and then of the swap; 0 = there is no hold. */
    uint64_t until_ms;   /* Deadline of the current stage. */
    uint64_t step_at_ms; /* UINT64_MAX while an answer is awaited. */
    enum stage stage;
    keyspace_id read_max; /* STAGE_AWAIT_FLUSHES is done with the keyspaces up to this one. */
    bool has_succeeded;   /* The result of the last step. */
    bool is_broadcasting;
    bool has_client;
};

static void answer_client(struct swap *swap, struct bytes printed)
{
    if (swap->has_client) {
        swap->has_client = false;
        resp_task_ended(&swap->base, printed);
    }
}

static void free_swap(struct swap *swap)
{
    swap->front->swapping.own = NULL;
    heap_free(swap);
}

/* ---- steps ---- */

static void on_changed(struct map_change *change)
{
    struct swap *swap = change->owner;
    swap->step_at_ms = 0;
    swap->has_succeeded = change->result == Q_OK;
    if (swap->has_succeeded) {
        swap->version = change->version;
        swap->until_ms = front_now_ms(swap->front) + STAGE_MS;
    }
}

static void change_map(struct swap *swap, enum cluster_command_kind kind)
{
    swap->command.kind = kind;
    swap->command.made_for = kind == CLUSTER_COMMAND_HOLD ? swap->command.made_for : swap->version;
    swap->change = (struct map_change){.done = on_changed, .owner = swap};
    router_change_map(swap->front->node->router, &swap->change, &swap->command, 0);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    LIST_ITEM(broadcast, struct swap, broadcast)->has_succeeded &= answer.size == 1;
}

static void on_done(struct broadcast *broadcast)
{
    struct swap *swap = LIST_ITEM(broadcast, struct swap, broadcast);
    swap->is_broadcasting = false;
    swap->has_succeeded &= broadcast_missing_node(broadcast) == NODE_NONE;
    swap->step_at_ms = front_now_ms(swap->front) + (swap->has_succeeded ? 0 : ASK_EVERY_MS);
}

/* This node answers first, so a round succeeds only if it went to all members of that map. A node
 * that joins later starts with the hold. */
static void ask_nodes(struct swap *swap, enum swap_question question)
{
    uint8_t message[10] = {SWAP_TAG, (uint8_t)question};
    struct writer w = writer_of(message + 2, 8);
    write_u64(&w, swap->version);
    swap->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
    swap->has_succeeded = true;
    swap->is_broadcasting = true;
    links_broadcast(swap->front->node->links, &swap->broadcast, bytes_of(message, sizeof message));
}

static void on_read(struct node_request *request, struct bytes reply)
{
    struct swap *swap = request->owner;
    const bool is_read = reply_error_text(reply).size == 0;
    swap->read_max = is_read ? request->request.keyspace : swap->read_max;
    swap->step_at_ms = front_now_ms(swap->front) + (is_read ? 0 : ASK_EVERY_MS);
}

/* FLUSHALL stores its decision in database 0, because that cannot be dropped. So database 0 keeps
 * its number until a FLUSHALL whose coordinator has died has ended in all shards. A linearizable
 * count fails until then. */
static void await_flushes(struct swap *swap)
{
    const struct node *node = swap->front->node;
    const struct cluster_keyspace *next = NULL;
    for (size_t i = node_keyspace_count(node->ctx); i-- > 0;) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        const bool is_due =
            keyspace->id > swap->read_max && keyspace->engine == CLUSTER_ENGINE_RAFT;
        next = is_due ? keyspace : next;
    }
    swap->has_succeeded = next == NULL || !swap_gate_is_closed(swap->front, KEYSPACE_NONE);
    if (swap->has_succeeded) {
        swap->step_at_ms = 0;
        return;
    }
    swap->read = (struct node_request){.request = {.op = OP_DBSIZE,
                                                   .level = LEVEL_LINEARIZABLE,
                                                   .keyspace = next->id,
                                                   .a = DBSIZE_AT_ONCE},
                                       .timeout_ms = STAGE_MS,
                                       .is_of_restore = true,
                                       .done = on_read,
                                       .owner = swap};
    router_submit(node->router, &swap->read);
}

static void take_step(struct swap *swap, enum stage stage)
{
    swap->stage = stage;
    swap->step_at_ms = UINT64_MAX;
    switch (stage) {
    case STAGE_HOLD: change_map(swap, CLUSTER_COMMAND_HOLD); break;
    case STAGE_DRAIN: ask_nodes(swap, SWAP_IS_DRAINED); break;
    case STAGE_AWAIT_FLUSHES: await_flushes(swap); break;
    case STAGE_SETTLE: ask_nodes(swap, SWAP_IS_SETTLED); break;
    case STAGE_SWAP: change_map(swap, CLUSTER_COMMAND_SWAP); break;
    case STAGE_SPREAD: ask_nodes(swap, SWAP_HAS_MAP); break;
    case STAGE_RELEASE: change_map(swap, CLUSTER_COMMAND_RELEASE); break;
    }
}

/* ---- the order of the steps ---- */

static void finish_swap(struct swap *swap)
{
    swap_gate_wake(swap->front);
    free_swap(swap);
}

static void fail_swap(struct swap *swap)
{
    const int result = swap->change.result;
    struct buf error = {0};
    if (result == Q_EUNKNOWN && swap->stage == STAGE_SWAP) {
        resp_print_error_format(&error, "OUTCOMEUNKNOWN",
                                "- the databases may or may not be swapped");
    } else if (result == Q_EINVAL || result == Q_EUNAVAILABLE) {
        resp_print_error_format(&error, "TRYAGAIN", "%s", swap->change.text);
    } else {
        resp_print_error_format(&error, "TRYAGAIN", "%s; nothing was done",
                                result == Q_ESTALE ? "a database has changed meanwhile"
                                : swap->stage == STAGE_AWAIT_FLUSHES
                                    ? "a shard is busy or has no leader"
                                    : "a node does not answer, or its commands do not end");
    }
    answer_client(swap, buf_bytes(&error));
    buf_deinit(&error);
    if (swap->version != 0) {
        take_step(swap, STAGE_RELEASE);
    } else {
        finish_swap(swap);
    }
}

static void release_abandoned(struct front *front, uint64_t now_ms)
{
    struct swapping *swapping = &front->swapping;
    if (swapping->held == 0 || now_ms < swapping->release_at_ms) {
        return;
    }
    Q_MARK(SWAP_ABANDONED);
    swapping->release_at_ms = now_ms + RELEASE_EVERY_MS;
    swapping->own = heap_alloc(sizeof *swapping->own);
    swapping->own->front = front;
    swapping->own->version = swapping->held;
    take_step(swapping->own, STAGE_RELEASE);
}

void swap_turn(struct front *front, uint64_t now_ms)
{
    struct swap *swap = front->swapping.own;
    if (swap == NULL) {
        release_abandoned(front, now_ms);
        return;
    }
    if (now_ms < swap->step_at_ms) {
        return;
    }
    const bool may_repeat =
        swap->stage != STAGE_HOLD && swap->stage != STAGE_SWAP && now_ms < swap->until_ms;
    if (swap->stage == STAGE_RELEASE ||
        (swap->stage == STAGE_SPREAD && (swap->has_succeeded || !may_repeat))) {
        answer_client(swap, bytes_of_text("+OK\r\n")); /* A node that lags still holds requests. */
        finish_swap(swap);
    } else if (swap->has_succeeded || may_repeat) {
        take_step(swap, (enum stage)(swap->stage + swap->has_succeeded));
    } else {
        fail_swap(swap);
    }
}

uint64_t swap_deadline(const struct front *front)
{
    const struct swapping *swapping = &front->swapping;
    const bool is_held = swapping->held != 0;
    const uint64_t idle_ms = is_held ? swapping->release_at_ms : UINT64_MAX;
    return min_u64(swapping->own != NULL ? swapping->own->step_at_ms : idle_ms,
                   is_held && swapping->refuse_at_ms != 0 ? swapping->refuse_at_ms : UINT64_MAX);
}

void swap_stop(struct front *front)
{
    struct swap *swap = front->swapping.own;
    if (swap == NULL) {
        return;
    }
    if (swap->is_broadcasting) {
        links_broadcast_cancel(front->node->links, &swap->broadcast);
    } else if (swap->step_at_ms == UINT64_MAX && swap->stage == STAGE_AWAIT_FLUSHES) {
        router_cancel(front->node->router, &swap->read);
    } else if (swap->step_at_ms == UINT64_MAX) {
        router_change_map_cancel(front->node->router, &swap->change);
    }
    answer_client(swap, bytes_of_text("-OUTCOMEUNKNOWN - this node is stopping\r\n"));
    free_swap(swap);
}

/* ---- the command ---- */

static void run(struct resp_task *base)
{
    struct swap *swap = LIST_ITEM(base, struct swap, base);
    swap->front->swapping.own = swap;
    take_step(swap, STAGE_HOLD);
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
    if (!node_has_version(node->ctx, CLUSTER_VERSION_8)) {
        return call_refuse(call,
                           "SWAPDB needs cluster version 8: run `quorate upgrade finalize` first");
    }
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
                          .command = {.made_for = max_u64(first->changed, second->changed),
                                      .keyspace = {.id = first->id, .number = second->number},
                                      .partner = second->id},
                          .has_client = true};
    return &swap->base;
}
