/* Ends requests when their deadline passes and cannot be extended, or when the node stops. */
#include "base/mark.h"
#include "db/out_of_memory.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/raft/eviction/write_gate.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/blocking/blocking.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/cross_shard/awaiting.h"
#include "node/router/cross_shard/host.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forward_check.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/lifecycle.h"
#include "node/router/long_runs/long_runs.h"
#include "node/router/read/wait_replicas.h"
#include "node/router/read/watch_changes.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/request/results.h"
#include "node/router/request/router_state.h"
#include "node/router/scatter/gather_memory.h"

#include <stdio.h>

#define PARKED_RETRY_MS 50

/* Drops the hint to a leader that has not answered and may be paused. A node without a replica
 * would not learn of a new leader otherwise. */
static void doubt_hint(struct groups *groups, const struct node_request *request)
{
    struct route *route = groups_route(groups, request->group);
    if (request->state == REQUEST_FORWARDED && route->hint == request->forwarded_to &&
        !stall_holds_up_leader(groups, request->group)) {
        route->hint = NODE_NONE;
    }
}

static bool is_held(const struct node_request *request)
{
    return request->state == REQUEST_HELD || request->state == REQUEST_ANSWERED;
}

/* Extends the deadline of a request that a stalled node holds up. Entries of coordinators and
 * reshards get no more time: their senders repeat them, so the copies would pile up at the
 * leader. */
static bool waits_for_busy_node(struct router *router, struct node_request *request)
{
    const enum op op = request->request.op;
    /* The earlier commands of its connection may be waiting for any shard. */
    const bool is_held_up = is_held(request) ? stall_holds_up_any_node(router->groups)
                                             : stall_holds_up_group(router->groups, request->group);
    return !op_has(op, COMMAND_POLLS | COMMAND_LOCKS | COMMAND_UNLOCKS) && !op_decides(op) &&
           op != OP_STAGE_PAGES && !op_takes_keys(op) && is_held_up &&
           request_wait_for_busy_node(router, request) > 0;
}

/* Whether the write's shard lacks disk space or quota that a compaction may yet free. */
static bool waits_for_space(const struct router *router,
                            const struct node_request *request,
                            char out_why[DISK_REFUSAL_SIZE])
{
    return op_adds_data(request->request.op) &&
           disk_space_may_return(router->groups, request->group) &&
           disk_space_is_short(router->groups, request->group, 0, out_why);
}

/* A write is slowed, not refused, while evictions or compactions make room. */
static bool waits_for_room(struct router *router, struct node_request *request)
{
    char why[DISK_REFUSAL_SIZE];
    return (request->state == REQUEST_PARKED || request->state == REQUEST_FORWARDED) &&
           request_is_write(request) &&
           (write_gate_is_moving(router->groups, request->group) ||
            waits_for_space(router, request, why)) &&
           request_advance_in_queue(router, request) > 0;
}

static void end_poll(struct router *router, struct node_request *request)
{
    if (request->request.op == OP_CHANGES) {
        changes_answer_nothing(router, request);
    } else if (request->request.op == OP_AWAIT) {
        awaiting_answer(router, groups_replica(router->groups, request->group), request);
    } else {
        wait_replicas_expire(router, request);
    }
}

/* Polls are excluded, because the sender of a poll repeats it after CLUSTERDOWN, but passes any
 * other error on to clients. */
static bool is_behind_busy_leader(const struct router *router, const struct node_request *request)
{
    return !op_has(request->request.op, COMMAND_POLLS) &&
           (request->waits_for_script || stall_holds_up_leader(router->groups, request->group));
}

static const char *overrun_text(const struct node_request *request)
{
    return op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT)
               ? "the script took longer than the request may"
               : "the command took longer than the request may";
}

/* Ends a request that no leader has taken in time. */
static void refuse_waiting(struct router *router, struct node_request *request)
{
    char text[DISK_REFUSAL_SIZE];
    if (is_behind_busy_leader(router, request)) {
        request_refuse(router, request, ERROR_TRYAGAIN, BUSY_SHARD_TEXT "; nothing was done");
    } else if (request_is_write(request) &&
               write_gate_is_delaying(router->groups, request->group)) {
        request_refuse(router, request, ERROR_BUSY,
                       "writes arrive faster than keys can be evicted; nothing was done");
    } else if (waits_for_space(router, request, text) &&
               request_adds_data(&request->request, router->ctx->args, REQUEST_ARGS_MAX)) {
        disk_space_count_refusal(router->groups);
        request_refuse(router, request, ERROR_NOSPACE, text);
    } else {
        Q_MARK(REQUEST_EXPIRED_WAITING);
        const uint32_t timeout_ms =
            request->timeout_ms > 0 ? request->timeout_ms : router->ctx->options.request_timeout_ms;
        (void)snprintf(text, sizeof text,
                       "no leader confirmed by a majority within %u ms; nothing was done",
                       timeout_ms);
        request_refuse(router, request, ERROR_CLUSTERDOWN, text);
    }
}

static void expire(struct router *router, struct node_request *request)
{
    if (request->state == REQUEST_COORDINATED) {
        router->leaderless->expire(router->leaderless_shards, request);
        return;
    }
    if (is_held(request) && lanes_extend_deadline(router, request)) {
        return;
    }
    if (waits_for_busy_node(router, request) || request_wait_for_transfer(router, request) ||
        waits_for_room(router, request)) {
        return;
    }
    doubt_hint(router->groups, request);
    if (request_may_be_logged(request) && outcome_lookup_extend(router, request)) {
        return;
    }
    if (op_has(request->request.op, COMMAND_POLLS) && request->state == REQUEST_DUE) {
        end_poll(router, request);
    } else if (request_may_be_logged(request)) {
        Q_MARK(REQUEST_EXPIRED_IN_DOUBT);
        request_finish_unknown(router, request);
    } else if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        request_refuse(router, request, ERROR_CLUSTERDOWN, "the node did not answer in time");
    } else if (request->state == REQUEST_HELD &&
               keyspace_is_leaderless(router->ctx, request->request.keyspace)) {
        request_refuse(router, request, ERROR_TRYAGAIN, PIPELINE_LATE_TEXT);
    } else if (request->state == REQUEST_FETCHING) {
        request_refuse(
            router, request, ERROR_TRYAGAIN,
            "reading from the disk took longer than the request may, or waiting for memory did");
    } else if (request->state == REQUEST_RUNNING) {
        request_refuse(router, request, ERROR_TRYAGAIN, overrun_text(request));
    } else if (request->state == REQUEST_COUNTING) {
        request_refuse(router, request, ERROR_TRYAGAIN,
                       "counting the keys took longer than the request may");
    } else if (request->state == REQUEST_UNSETTLED && request->turned_away > 0 &&
               request->reservation != 0) {
        request_refuse(router, request, ERROR_TRYAGAIN, CONTENTION_TEXT "; nothing was done");
    } else if (request->state == REQUEST_UNSETTLED && router->ctx->booted) {
        request_refuse(router, request, ERROR_TRYAGAIN,
                       "the keys are on their way to another shard, and a shard does not answer; "
                       "nothing was done");
    } else if (request->request.level == LEVEL_CAUSAL && !request_is_write(request) &&
               groups_replica(router->groups, request->group) != NULL) {
        Q_MARK(CAUSALITY_UNSATISFIED);
        request_refuse(router, request, ERROR_CAUSAL,
                       "this client has seen more of the shard than the replica here has, and no "
                       "leader can be reached; ask again later, another node, or with LEVEL local");
    } else if (!router->ctx->booted) {
        Q_MARK(REQUEST_EXPIRED_UNBOOTED);
        request_refuse(router, request, ERROR_CLUSTERDOWN,
                       "the cluster has not formed yet; see /status");
    } else {
        refuse_waiting(router, request);
    }
}

/* The shard whose scripts fill the room for results goes last next time, or it would starve the
 * shards after it. */
static void retry_parked(struct router *router)
{
    const size_t first = router->first_retried;
    router->has_new_room = false;
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        const size_t place = (first + i) % groups_route_count(router->groups);
        const bool had_room = results_have_room(router);
        requests_retry_shard(router, groups_route_at(router->groups, place));
        requests_dispatch(router);
        if (had_room && !results_have_room(router)) {
            router->first_retried = place + 1;
        }
    }
}

void requests_tick(struct router *router)
{
    requests_dispatch(router); /* The check must see the requests that end up parked. */
    forward_check_tick(router);
    outcome_lookup_turn(router);
    requests_dispatch(router);
    struct list *link = list_first(&router->deadlines);
    while (link != NULL) {
        struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        if (request->deadline_ms > router->ctx->now_ms) {
            break;
        }
        expire(router, request);
        link = list_first(&router->deadlines);
    }
    if (router->parked_count > 0 && router->ctx->now_ms >= router->parked_retry_at_ms) {
        router->parked_retry_at_ms = router->ctx->now_ms + PARKED_RETRY_MS;
        retry_parked(router);
    }
}

void requests_refuse_all(struct router *router, const char *text)
{
    struct list *link = list_first(&router->deadlines);
    while (link != NULL) {
        request_refuse(router, LIST_ITEM(link, struct node_request, deadline_link), ERROR_TRYAGAIN,
                       text);
        link = list_first(&router->deadlines);
    }
}

void requests_stop(struct router *router)
{
    struct list *link = list_first(&router->deadlines);
    while (link != NULL) {
        struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        /* A request that is COMPLETING here was committed, and then storage failed. */
        if (request_may_be_logged(request) && request->state != REQUEST_RUNNING) {
            Q_MARK(REQUEST_STOPPED_IN_DOUBT);
            request_finish_unknown(router, request);
        } else if (request_is_remote(request) &&
                   !group_is_leaderless(router->groups, request->group)) {
            forward_reply_retry(router, request); /* Another replica will serve it. */
        } else {
            request_refuse(router, request, ERROR_CLUSTERDOWN,
                           "this node is stopping; nothing was done");
        }
        link = list_first(&router->deadlines);
    }
    gather_memory_stop(router);
    cross_shard_stop(router->cross_shard);
    long_runs_stop(router);
    outcome_lookup_deinit(router);
    blocking_stop(router);
}

uint64_t requests_deadline(const struct router *router)
{
    uint64_t at_ms = router->parked_count > 0 ? router->parked_retry_at_ms : UINT64_MAX;
    if (!list_is_empty(&router->deadlines)) {
        const uint64_t first_ms =
            LIST_ITEM(router->deadlines.next, struct node_request, deadline_link)->deadline_ms;
        const uint64_t check_ms = router->forwarding->check_at_ms;
        at_ms = first_ms < at_ms ? first_ms : at_ms;
        at_ms = check_ms != 0 && check_ms < at_ms ? check_ms : at_ms;
    }
    const uint64_t step_ms = cross_shard_deadline(router->cross_shard);
    at_ms = step_ms < at_ms ? step_ms : at_ms;
    const uint64_t resolver_ms = outcome_lookup_deadline(router);
    return resolver_ms < at_ms ? resolver_ms : at_ms;
}
