/* Reroutes requests whose keys have moved, or are moving, to another shard
 * (db/machine/migration/slot_ownership.h).
 *
 * The shard did nothing, and its reply says where the keys are. Moving keys usually arrive within
 * milliseconds, but their new shard may lack a majority for minutes, so retries back off. A request
 * on several keys may have to be split.
 */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/reply.h"
#include "db/script/evaluate.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/cross_shard/reservations.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/request_body.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/scatter/scatter.h"

/* How many groups are tried without a delay. */
#define HOPS_MAX 3

void redirect_init(struct router *router)
{
    list_init(&router->unsettled);
    router->unsettled_at_ms = UINT64_MAX;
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

#define SEPARATED_TEXT " have been moved to different shards; nothing was done"

/* Splits a read whose keys are now in several groups. A write needs a transaction. */
static void split_request(struct router *router, struct node_request *request)
{
    struct request whole = request->request;
    if (!request_splits(&whole)) {
        request_refuse(router, request, ERROR_CROSSSLOT,
                       whole.op == OP_EXEC ? "the keys of this transaction" SEPARATED_TEXT
                                           : "the keys of this command" SEPARATED_TEXT);
        return;
    }
    if (request_is_write(request)) {
        request->group = GROUP_SEVERAL;
        cross_shard_route(router, request);
        return;
    }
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

Q_NOINLINE void request_regroup(struct router *router, struct node_request *request)
{
    if (request->order.is_queued && request->group != GROUP_SEVERAL) {
        request->pipeline->has_moved_keys = true;
    }
    if (lanes_take_back(router, request)) {
        return;
    }
    struct group_finder finder = {.router = router, .keyspace = request->request.keyspace};
    const struct request *asked = &request->request;
    if (view_placement(&router->ctx->view, finder.keyspace) == NULL) {
        request_refuse_gone(router, request);
        return;
    }
    const bool is_one = group_finder_find(&finder, asked);
    if (!is_one && cross_shard_can_take(router->ctx, request)) {
        cross_shard_take(router->cross_shard, request);
        return;
    }
    const bool stays = asked->op == OP_SCAN || request_has_script(asked);
    if (stays && !finder.has_group) {
        finder.group = request->group;
        finder.has_group = cluster_map_shard(router->ctx->view.map, request->group) != NULL;
    }
    if (is_one && (!finder.has_group || is_scan_without_shard(router->ctx, request))) {
        /* The request named this group, which a reshard has removed. */
        request_refuse(router, request, ERROR_TRYAGAIN,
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
        forward_start_over(request);
        request_route(router, request);
    }
}

Q_NOINLINE void request_redirect(struct router *router,
                                 struct node_request *request,
                                 struct bytes reply)
{
    struct reply_redirect elsewhere;
    const bool is_redirect = reply_is_redirect(reply, &elsewhere);
    Q_CHECK(is_redirect);
    if (elsewhere.cause == REDIRECT_MOVED) {
        view_learn(&router->ctx->view, request->group, elsewhere.job, elsewhere.passed);
    } else if (elsewhere.cause == REDIRECT_PAUSED) {
        request_wait_for_pause(router, request);
    }
    reservations_join(router, request, &elsewhere);
    if (elsewhere.cause == REDIRECT_SPANS) {
        request->group = GROUP_SEVERAL;
    }
    request->turned_away++;
    if (request->group == GROUP_SEVERAL) {
        cross_shard_route(router, request);
    } else {
        request_regroup(router, request);
    }
}

void redirect_turn(struct router *router)
{
    if (router->reservations->due_ms <= router->ctx->now_ms) {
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
    requests_reroute_all(router, &due);
}

uint64_t redirect_deadline(const struct router *router)
{
    const uint64_t due_ms = router->reservations->due_ms;
    return list_is_empty(&router->unsettled) || due_ms < router->unsettled_at_ms
               ? due_ms
               : router->unsettled_at_ms;
}
