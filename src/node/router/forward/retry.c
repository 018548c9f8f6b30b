/* Decides what follows an attempt that did not reach a leader or got no answer: the request is
 * routed again, waits for a leader, goes back to the node that forwarded it, or has its outcome
 * looked up. */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "node/groups/groups.h"
#include "node/router/forward/forward_check.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/request/origin.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"

bool request_is_retryable(const struct node_request *request)
{
    /* The coordinator must know of every copy of a DECIDE_COMMANDS, with a request id or not. */
    return request_is_write(request) && !request_is_remote(request) &&
           request->request.op != OP_DECIDE_COMMANDS &&
           (request->request.request_id.size > 0 || request_has_origin(request) ||
            op_has(request->request.op, COMMAND_REPEATABLE));
}

void request_handle_unknown(struct router *router, struct node_request *request)
{
    Q_CHECK(request_is_write(request));
    timing_charge(router, request, TIME_LEADER);
    /* With a request id, a second attempt cannot apply the write twice. */
    if (request->request.request_id.size > 0 && request_is_retryable(request)) {
        Q_MARK(REQUEST_SECOND_TRY);
        request->maybe_executed = true;
        request_unlink_state(router, request);
        request_reroute(router, request);
    } else if (request_has_origin(request)) {
        outcome_lookup_begin(router, request);
    } else if (op_has(request->request.op, COMMAND_REPEATABLE)) {
        request_retry(router, request);
    } else {
        request_finish_unknown(router, request);
    }
}

void request_retry(struct router *router, struct node_request *request)
{
    timing_charge(router, request, TIME_LEADER);
    request_unlink_state(router, request);
    if (request_is_remote(request)) {
        forward_reply_retry(router, request);
        return;
    }
    request->index = 0;
    /* A pop that has outlasted its deadline is sent again only for a client that still waits. */
    if (request->awaits_outcome != NULL && request->extended_ms > 0 &&
        request_await_outcome(router, request) == 0) {
        request_refuse(router, request, ERROR_TRYAGAIN, "the wait has ended; nothing was done");
        return;
    }
    request_reroute(router, request);
}

Q_NOINLINE void request_park(struct router *router, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED); /* A read that was about to be served starts over. */
    if (lanes_take_back(router, request)) {
        return;
    }
    request_wait(request, REQUEST_PARKED,
                 &groups_route(router->groups, request->group)->router->parked);
    router->parked_count++;
    forward_check_arm(router);
}

void request_delay(struct router *router, struct node_request *request)
{
    /* Later ordered forwards would pass it here, and a leaderless shard has other replicas. */
    const bool waits_at_origin =
        forward_is_ordered(request) ||
        (request_is_remote(request) && group_is_leaderless(router->groups, request->group));
    (waits_at_origin ? forward_reply_retry : request_park)(router, request);
}
