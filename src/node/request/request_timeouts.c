/* Requests that end without an answer: their deadline has passed, or the node stops. */
#include "base/mark.h"
#include "node/context/context.h"
#include "node/replica/busy.h"
#include "node/replica/changes.h"
#include "node/replica/groups.h"
#include "node/replica/replica.h"
#include "node/request/blocking/blocking.h"
#include "node/request/cross_shard/adapter.h"
#include "node/request/forward_check.h"
#include "node/request/pipeline_lanes.h"
#include "node/request/private.h"
#include "node/request/requests.h"
#include "node/request/resolver.h"
#include "node/request/scripting.h"

#include <stdio.h>

#define PARKED_RETRY_MS 50
#define EXTENSION_MS    1000

/* A node without a replica of the group hears of its leader from those it asks only: one that does
 * not answer may be paused, and must not be asked for ever. */
static void doubt_hint(struct node *node, const struct node_request *request)
{
    struct route *route = node_route(node, request->group);
    if (request->state == REQUEST_FORWARDED && route->hint == request->forwarded_to) {
        route->hint = NODE_NONE;
    }
}

static void extend_deadline(struct node *node, struct node_request *request)
{
    request->extended_ms += EXTENSION_MS;
    request->deadline_ms =
        (request->deadline_ms > node->now_ms ? request->deadline_ms : node->now_ms) + EXTENSION_MS;
    if (request->state != REQUEST_SCATTERED) { /* A transaction's coordinator has the timer. */
        list_remove(&request->deadline_link);
        request_link_deadline(node, request);
    }
}

void request_wait_for_pause(struct node *node, struct node_request *request)
{
    if (request->timeout_ms > 0 || request->deadline_ms > node->now_ms + EXTENSION_MS ||
        request->extended_ms >= node->options.request_timeout_ms) {
        return;
    }
    extend_deadline(node, request);
    if (request->pipeline != NULL) {
        request->pipeline->progress_ms = node->now_ms; /* The commands behind it wait too. */
    }
}

/* A long script or command holds up its own request and all behind it. They wait, as in Redis, for
 * as long as a script and its writes can take with half a core. A caller's own timeout stays. */
static bool waits_for_busy_node(struct node *node, struct node_request *request)
{
    const enum op op = request->request.op;
    if ((request->timeout_ms > 0 && !request_is_remote(request)) || op_has(op, COMMAND_POLLS) ||
        request->extended_ms >= 4 * scripting_time_limit_ms(node) ||
        !busy_holds_up_group(node, request->group)) {
        return false;
    }
    extend_deadline(node, request);
    return true;
}

static void expire(struct node *node, struct node_request *request)
{
    if (request->state == REQUEST_COORDINATED) {
        node->leaderless->expire(node, request);
        return;
    }
    if (request->state == REQUEST_HELD && lanes_extend_deadline(node, request)) {
        return;
    }
    if (waits_for_busy_node(node, request)) {
        return;
    }
    doubt_hint(node, request);
    char text[128];
    const uint32_t timeout_ms =
        request->timeout_ms > 0 ? request->timeout_ms : node->options.request_timeout_ms;
    (void)snprintf(text, sizeof text,
                   "no leader confirmed by a majority within %u ms; nothing was done", timeout_ms);
    if (request->request.op == OP_CHANGES && request->state == REQUEST_DUE) {
        changes_answer_nothing(node, request);
    } else if (request->request.op == OP_ACKNOWLEDGED && request->state == REQUEST_DUE) {
        acknowledged_time_is_up(node, request);
    } else if (request_may_be_logged(request)) {
        Q_MARK(REQUEST_EXPIRED_IN_DOUBT);
        request_say_unknown(node, request);
    } else if (request->request.op == OP_INSPECT) {
        request_refuse(node, request, "CLUSTERDOWN", "the node did not answer in time");
    } else if (request->state == REQUEST_HELD &&
               keyspace_is_leaderless(node, request->request.keyspace)) {
        request_refuse(node, request, "TRYAGAIN",
                       "an earlier command of this connection did not end in time; nothing was "
                       "done");
    } else if (request->state == REQUEST_FETCHING) {
        request_refuse(node, request, "TRYAGAIN",
                       "reading from the disk took longer than the request may");
    } else if (request->state == REQUEST_COUNTING) {
        request_refuse(node, request, "TRYAGAIN",
                       "counting the keys took longer than the request may");
    } else if (request->state == REQUEST_UNSETTLED && node->booted) {
        request_refuse(
            node, request, "TRYAGAIN",
            "the keys are locked by a transaction, or on their way to another shard, and a shard "
            "does not answer; nothing was done");
    } else if (request->request.level == LEVEL_CAUSAL &&
               node_replica(node, request->group) != NULL) {
        Q_MARK(CAUSALITY_UNSATISFIED);
        request_refuse(node, request, "CAUSAL",
                       "this client has seen more of the shard than the replica here has, and no "
                       "leader can be reached; ask again later, another node, or with LEVEL local");
    } else if (!node->booted) {
        Q_MARK(REQUEST_EXPIRED_UNBOOTED);
        request_refuse(node, request, "CLUSTERDOWN", "the cluster has not formed yet; see /status");
    } else {
        Q_MARK(REQUEST_EXPIRED_WAITING);
        request_refuse(node, request, "CLUSTERDOWN", text);
    }
}

void requests_tick(struct node *node)
{
    forward_check_tick(node);
    resolver_turn(node);
    struct list *link = list_first(&node->requests->deadlines);
    while (link != NULL) {
        struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        if (request->deadline_ms > node->now_ms) {
            break;
        }
        expire(node, request);
        link = list_first(&node->requests->deadlines);
    }
    if (node->requests->parked_count > 0 && node->now_ms >= node->requests->parked_retry_at_ms) {
        node->requests->parked_retry_at_ms = node->now_ms + PARKED_RETRY_MS;
        for (size_t i = 0; i < node_route_count(node); i++) {
            requests_route_all(node, &node_route_at(node, i)->parked);
        }
    }
}

void requests_turn_away(struct node *node, const char *text)
{
    struct list *link = list_first(&node->requests->deadlines);
    while (link != NULL) {
        request_refuse(node, LIST_ITEM(link, struct node_request, deadline_link), "TRYAGAIN", text);
        link = list_first(&node->requests->deadlines);
    }
}

void requests_stop(struct node *node)
{
    struct list *link = list_first(&node->requests->deadlines);
    while (link != NULL) {
        struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        /* COMPLETING here: committed, and then storage failed. */
        if (request_may_be_logged(request)) {
            Q_MARK(REQUEST_STOPPED_IN_DOUBT);
            request_say_unknown(node, request);
        } else if (request_is_remote(request) && !group_is_leaderless(node, request->group)) {
            forward_reply_retry(node, request); /* Another replica will serve it. */
        } else {
            request_refuse(node, request, "CLUSTERDOWN", "this node is stopping; nothing was done");
        }
        link = list_first(&node->requests->deadlines);
    }
    cross_shard_stop(node->requests->cross_shard);
    resolver_deinit(node);
    blocking_stop(node);
}

bool requests_have_work(const struct node *node)
{
    return !list_is_empty(&node->requests->counting) || lanes_have_work(node);
}

uint64_t requests_deadline(const struct node *node)
{
    uint64_t at_ms =
        node->requests->parked_count > 0 ? node->requests->parked_retry_at_ms : UINT64_MAX;
    if (!list_is_empty(&node->requests->deadlines)) {
        const uint64_t first_ms =
            LIST_ITEM(node->requests->deadlines.next, struct node_request, deadline_link)
                ->deadline_ms;
        const uint64_t check_ms = node->requests->check_at_ms;
        at_ms = first_ms < at_ms ? first_ms : at_ms;
        at_ms = check_ms != 0 && check_ms < at_ms ? check_ms : at_ms;
    }
    const uint64_t step_ms = cross_shard_deadline(node->requests->cross_shard);
    at_ms = step_ms < at_ms ? step_ms : at_ms;
    const uint64_t resolver_ms = resolver_deadline(node);
    return resolver_ms < at_ms ? resolver_ms : at_ms;
}

void requests_retry_parked(struct node *node)
{
    node->requests->parked_retry_at_ms = node->now_ms;
}
