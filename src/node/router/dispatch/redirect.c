/* Reroutes requests whose keys have moved, or are moving, to another shard
 * (db/machine/migration/slot_ownership.h).
 *
 * The shard did nothing, and its reply says where the keys are. Moving keys usually arrive within
 * milliseconds, but their new shard may lack a majority for minutes, so retries back off. A request
 * on several keys may have to be split.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/cross_shard/locks.h"
#include "db/reply.h"
#include "db/script/evaluate.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/links/peers.h"
#include "node/raft/replica.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/private.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/request_body.h"
#include "node/router/request/requests.h"

/* The retry delay starts at 2 ms and doubles up to 64 ms. */
#define DOUBLINGS_MAX 6
/* How many groups are tried without a delay. */
#define HOPS_MAX 3
/* With cluster version 3, a write below this size is logged although its key is locked: the lock's
 * release may precede it in the log. */
#define LARGE_WRITE_SIZE ((size_t)64 * 1024)

void redirect_init(struct router *router)
{
    list_init(&router->unsettled);
    list_init(&router->reservations.all);
    router->reservations.due_ms = UINT64_MAX;
    router->unsettled_at_ms = UINT64_MAX;
}

/* Finds the group that has the keys of a request. */
struct finder {
    const struct router *router;
    keyspace_id keyspace;
    group_id group;
    bool has_group;
};

static bool is_there_too(void *context, struct bytes key)
{
    struct finder *finder = context;
    const group_id group = view_group_of_key(&finder->router->ctx->view, finder->keyspace, key);
    const bool agrees = !finder->has_group || finder->group == group;
    finder->group = group;
    finder->has_group = true;
    return agrees;
}

static bool is_about_slots(const struct request *request)
{
    return request->op == OP_SCAN || op_has(request->op, COMMAND_OF_SLOT);
}

/* Returns false if the keys are in several groups. */
static bool find_group(struct finder *finder, const struct request *request)
{
    const struct node_context *ctx = finder->router->ctx;
    if (is_about_slots(request) &&
        placement_has_whole_slots(node_keyspace(ctx, finder->keyspace))) {
        const uint64_t slot = request->op == OP_SCAN ? (uint64_t)request->a >> KEY_PLACE_HASH_BITS
                                                     : (uint64_t)request->a;
        finder->group = view_group_of_slot(&ctx->view, finder->keyspace, (uint16_t)slot);
        finder->has_group = true;
        return true;
    }
    return request_all_keys(request, ctx->args + request->arg_count,
                            REQUEST_ARGS_MAX - request->arg_count, is_there_too, finder);
}

/* Whether a SCAN's leaderless shard is gone. The shard that replaces it has other slots, so
 * continuing there would skip keys. A Raft shard needs no such check: each run of its slots ends
 * where its keys did. */
static bool is_scan_without_shard(const struct node_context *ctx,
                                  const struct node_request *request)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    return request->request.op == OP_SCAN && keyspace->engine == CLUSTER_ENGINE_LEADERLESS &&
           cluster_map_shard(ctx->view.map, request->group) == NULL;
}

void request_retry_later(struct router *router, struct node_request *request)
{
    const uint32_t tries = request->turned_away;
    request->again_ms =
        router->ctx->now_ms + (UINT64_C(1) << (tries < DOUBLINGS_MAX ? tries : DOUBLINGS_MAX));
    if (tries > 0 && request->reservation != 0 && request->reservation != RESERVATION_NONE) {
        request->again_ms = router->ctx->now_ms + RESERVED_RETRY_MS;
        /* Skip a try that the deadline would cut short: it would end with a less helpful error, or
         * in doubt. */
        if (request->again_ms + RESERVED_RETRY_MS > request->deadline_ms) {
            request->again_ms += 2 * RESERVED_RETRY_MS;
        }
    }
    if (list_is_empty(&router->unsettled) || request->again_ms < router->unsettled_at_ms) {
        router->unsettled_at_ms = request->again_ms;
    }
    request_wait(request, REQUEST_UNSETTLED, &router->unsettled);
}

#define SEPARATED_TEXT " have been moved to different shards; nothing was done"

/* Splits a request whose keys are now in several groups. */
static void split_request(struct router *router, struct node_request *request)
{
    struct request whole = request->request;
    if (!request_splits(&whole)) {
        request_refuse(router, request, "CROSSSLOT",
                       whole.op == OP_EXEC ? "the keys of this transaction" SEPARATED_TEXT
                                           : "the keys of this command" SEPARATED_TEXT);
        return;
    }
    Q_MARK(ELSEWHERE_PARTED);
    /* The arguments must outlive the request's body. */
    struct payload *payload = payload_ref(request_body_payload(request));
    request_borrow_from(&whole, payload_bytes(payload), router->ctx->args);
    const uint64_t left_ms =
        request->deadline_ms > router->ctx->now_ms ? request->deadline_ms - router->ctx->now_ms : 1;
    request_unlink(router, request);
    request->request = whole;
    request->timeout_ms = (uint32_t)left_ms;
    const bool is_scattered = scatter_submit(router, request);
    Q_CHECK(is_scattered);
    payload_unref(payload);
}

Q_NOINLINE void request_update_group(const struct router *router, struct node_request *request)
{
    struct finder finder = {.router = router, .keyspace = request->request.keyspace};
    if (request->group != GROUP_SEVERAL && !request->maybe_executed &&
        view_placement(&router->ctx->view, finder.keyspace) != NULL &&
        !keyspace_is_leaderless(router->ctx, finder.keyspace) &&
        find_group(&finder, &request->request) && finder.has_group) {
        request->group = finder.group;
    }
}

Q_NOINLINE void request_regroup(struct router *router, struct node_request *request)
{
    if (request->order.is_queued && request->group != GROUP_SEVERAL) {
        request->pipeline->has_moved_keys = true;
    }
    if (lanes_take_back(router, request)) {
        return;
    }
    struct finder finder = {.router = router, .keyspace = request->request.keyspace};
    const struct request *asked = &request->request;
    if (view_placement(&router->ctx->view, finder.keyspace) == NULL) {
        request_refuse_gone(router, request);
        return;
    }
    const bool is_one = find_group(&finder, asked);
    if (!is_one && cross_shard_can_take(router->ctx, request)) {
        cross_shard_take(router->cross_shard, request, NULL);
        return;
    }
    const bool stays = asked->op == OP_SCAN || request_has_script(asked);
    if (stays && !finder.has_group) {
        finder.group = request->group;
        finder.has_group = cluster_map_shard(router->ctx->view.map, request->group) != NULL;
    }
    if (is_one && (!finder.has_group || is_scan_without_shard(router->ctx, request))) {
        /* The request named this group, which a reshard has removed. */
        request_refuse(router, request, "TRYAGAIN",
                       "the keyspace was resharded meanwhile; ask once more");
    } else if (!is_one && request->maybe_executed) {
        request_finish_unknown(router, request);
    } else if (!is_one) {
        split_request(router, request);
    } else if (finder.group == request->group || request->turned_away > HOPS_MAX) {
        request->group = finder.group;
        request_retry_later(router, request);
    } else {
        Q_MARK(ELSEWHERE_FOLLOWED);
        request->group = finder.group;
        request->attempts = 0;
        request->hops = 0;
        request_route(router, request);
    }
}

Q_NOINLINE void request_redirect(struct router *router,
                                 struct node_request *request,
                                 const struct reply_redirect *elsewhere)
{
    if (elsewhere->cause == REDIRECT_MOVED) {
        view_learn(&router->ctx->view, request->group, elsewhere->job, elsewhere->passed);
    } else if (elsewhere->cause == REDIRECT_PAUSED) {
        request_wait_for_pause(router, request);
    }
    request_unlink_state(router, request);
    reservations_join(router, request, elsewhere);
    struct takeover_gate *gate = NULL;
    if (cross_shard_takes_over(router->cross_shard, request, elsewhere, &gate)) {
        request->group = GROUP_SEVERAL;
    }
    request->index = 0;
    request->turned_away++;
    if (request->group == GROUP_SEVERAL) {
        cross_shard_route(router, request, gate);
    } else {
        request_regroup(router, request);
    }
}

bool redirect_if_migrated(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    struct machine *machine = &replica->machine;
    const bool checks_locks =
        machine->has_locks && request_is_write(request) &&
        (locks_stop_all_writes(machine) || request->body_size >= LARGE_WRITE_SIZE ||
         node_has_version(router->ctx, CLUSTER_VERSION_4));
    /* Outside a slot migration, requests for moved keys are too rare to check for. But a write's
     * keys must be known to be here before another write may follow it into the log. */
    if ((machine->ownership.tables == NULL && !checks_locks) ||
        (!request_is_write(request) && migration_is_settled(&machine->ownership))) {
        return false;
    }
    /* Applying the request would give the same reply, at the cost of an entry for each try. */
    struct buf reply = {0};
    const bool is_away =
        request_is_well_formed(&request->request, machine->args) &&
        !(checks_locks ? machine_admits : machine_has_keys)(machine, &request->request, &reply);
    if (is_away) {
        request_finish(router, request, buf_bytes(&reply));
    }
    buf_deinit(&reply);
    return is_away;
}

bool redirect_delays_scan(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    const struct slot_ownership *ownership = &replica->machine.ownership;
    if (ownership->tables == NULL || ownership->tables->has_whole_slots ||
        !is_about_slots(&request->request)) {
        return false;
    }
    const struct cluster_keyspace *keyspace =
        node_keyspace(router->ctx, key_stats_keyspace_of(router, replica->group));
    if (request->request.op != OP_SCAN && keyspace != NULL && placement_has_prefixes(keyspace)) {
        request_refuse(router, request, "ERR", SLOTS_ARE_SPLIT);
        return true;
    }
    uint64_t known = router->ctx->view.map->version;
    if (request_is_remote(request)) {
        const struct peer *origin =
            links_peer(router->links, LIST_ITEM(request, struct remote_request, base)->origin);
        known = origin != NULL ? origin->map_version : 0;
    }
    if (known >= migration_job(ownership)) {
        return false;
    }
    struct buf reply = {0};
    reply_redirect(&reply, (struct reply_redirect){.job = migration_job(ownership),
                                                   .passed = ownership->passed});
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    return true;
}

void redirect_turn(struct router *router)
{
    if (router->reservations.due_ms <= router->ctx->now_ms) {
        reservations_turn(router);
    }
    if (list_is_empty(&router->unsettled) || router->ctx->now_ms < router->unsettled_at_ms) {
        return;
    }
    struct list due;
    list_init(&due);
    router->unsettled_at_ms = UINT64_MAX;
    struct list *link = router->unsettled.next;
    while (link != &router->unsettled) {
        struct node_request *request = LIST_ITEM(link, struct node_request, link);
        link = link->next;
        if (request->again_ms <= router->ctx->now_ms) {
            list_remove(&request->link);
            list_append(&due, &request->link);
        } else if (request->again_ms < router->unsettled_at_ms) {
            router->unsettled_at_ms = request->again_ms;
        }
    }
    requests_route_all(router, &due);
}

uint64_t redirect_deadline(const struct router *router)
{
    const uint64_t due_ms = router->reservations.due_ms;
    return list_is_empty(&router->unsettled) || due_ms < router->unsettled_at_ms
               ? due_ms
               : router->unsettled_at_ms;
}
