/* Hands a request to the engine of its shard, on the first attempt and on each retry. */
#include "base/check.h"
#include "base/inline.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/request/restore_guard.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/long_scripts.h"

static const struct shard_engine *engine_of(const struct router *router, const struct route *route)
{
    return route->is_leaderless ? &router->leaderless->engine : &RAFT_ENGINE;
}

static void *engine_state(struct router *router, const struct route *route)
{
    return route->is_leaderless ? (void *)router->leaderless_shards : router;
}

static void dispatch_to_engine(struct router *router, struct node_request *request)
{
    Q_CHECK(request->link.next == &request->link);
    if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        /* The request is for one specific replica, so it cannot be retried elsewhere. */
        request_refuse(router, request, ERROR_TRYAGAIN, "the replica has gone, or its keys have");
        return;
    }
    if (restore_guard_is_needed(router) && restore_guard_refuses(router, request)) {
        return;
    }
    struct route *route = groups_route(router->groups, request->group);
    if (route == NULL || (route->is_gone && !route->is_leaderless)) {
        if (request_is_remote(request)) {
            forward_reply_retry(router, request);
        } else if (request->group == GROUP_SEVERAL) {
            cross_shard_route(router, request);
        } else {
            request_regroup(router, request);
        }
        return;
    }
    engine_of(router, route)->take(engine_state(router, route), route, request);
}

/* Sends the request to the node that it names, or answers it from the replica here. */
Q_NOINLINE static void ask_one_replica(struct router *router, struct node_request *request)
{
    if (request->only_to != NODE_NONE && request->only_to != router->ctx->self) {
        if (!forward_send(router, request, request->only_to)) {
            request_refuse(router, request, ERROR_CLUSTERDOWN, "the node cannot be reached");
        }
        return;
    }
    if (request->request.op == OP_KILL_SCRIPTS) {
        long_scripts_kill(router, request);
        return;
    }
    struct route *route = groups_route(router->groups, request->group);
    const enum local_replica here =
        route != NULL ? engine_of(router, route)->local_replica(route) : LOCAL_REPLICA_NONE;
    if (here == LOCAL_REPLICA_NONE) {
        request_refuse(router, request, ERROR_TRYAGAIN, "the node has no replica of the shard yet");
    } else if (here == LOCAL_REPLICA_FILLING) {
        request_refuse(router, request, ERROR_TRYAGAIN,
                       "the node's replica of the shard is still filling");
    } else {
        engine_of(router, route)->inspect(engine_state(router, route), route, request);
    }
}

Q_NOINLINE void request_route(struct router *router, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED);
    if (!lanes_take_back(router, request)) {
        dispatch_to_engine(router, request);
    }
}

/* Whether the shard's engine has taken the request as a `local` read. */
static bool reads_locally(struct router *router, struct node_request *request)
{
    struct route *route = request->request.level == LEVEL_LOCAL && !request_is_write(request)
                              ? groups_route(router->groups, request->group)
                              : NULL;
    return route != NULL &&
           engine_of(router, route)->try_local_read(engine_state(router, route), route, request);
}

Q_NOINLINE Q_FLATTEN void request_first_try(struct router *router, struct node_request *request)
{
    if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        ask_one_replica(router, request);
    } else if (!reads_locally(router, request)) {
        dispatch_to_engine(router, request);
    }
}

static void take_step(struct router *router, struct node_request *request)
{
    struct payload *redirect = request->routing.redirect;
    const enum dispatch_step step = request->routing.step;
    list_remove(&request->link);
    request_move(request, REQUEST_SUBMITTED);
    switch (step) {
    case DISPATCH_START: request_first_try(router, request); break;
    case DISPATCH_ROUTE: dispatch_to_engine(router, request); break;
    case DISPATCH_REGROUP: request_regroup(router, request); break;
    case DISPATCH_REDIRECT: request_redirect(router, request, payload_bytes(redirect)); break;
    }
    payload_unref(redirect);
}

/* A reply's callback may submit another request. The outer call then does all the work, so that the
 * stack does not grow with the queue. */
Q_NOINLINE static void empty_queue(struct router *router)
{
    if (router->is_dispatching) {
        return;
    }
    router->is_dispatching = true;
    while (!list_is_empty(&router->routing) && router->ctx->failure == Q_OK) {
        take_step(router, request_at(router->routing.next));
    }
    router->is_dispatching = false;
}

void requests_dispatch(struct router *router)
{
    if (!list_is_empty(&router->routing)) {
        empty_queue(router);
    }
}

void requests_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r)
{
    struct node_request *request = forward_receive(router, from, header, r);
    if (request != NULL) {
        request_first_try(router, request);
    }
}

/* A write without a request id cannot leave its group: only its answer, or an outcome lookup, can
 * tell whether it took effect before its keys left. If its keyspace was dropped, no answer will
 * come, so it may leave. */
static bool can_leave_group(const struct router *router,
                            const struct node_request *request,
                            const void *unused)
{
    (void)unused;
    return !request_is_write(request) || request->request.request_id.size > 0 ||
           node_keyspace(router->ctx, request->request.keyspace) == NULL;
}

bool dispatch_group_gone(struct router *router, group_id group)
{
    struct route *route = groups_route(router->groups, group);
    Q_CHECK(route != NULL && route->replica == NULL && route->is_gone);
    struct list *link = list_first(&route->router->parked);
    while (link != NULL) {
        request_unlink_state(router, request_at(link));
        request_regroup(router, request_at(link));
        link = list_first(&route->router->parked);
    }
    /* Leaderless replicas still answer their remaining requests. */
    if (!route->is_leaderless) {
        (void)forward_abandon(router, route, can_leave_group, NULL);
    }
    return outcome_lookup_group_gone(router, group) && list_is_empty(&route->router->forwarded);
}
