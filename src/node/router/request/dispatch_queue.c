#include "node/router/request/dispatch_queue.h"

#include "base/inline.h"
#include "node/context/payload.h"
#include "node/router/request/router_state.h"

void request_hand_over(struct router *router, struct node_request *request, enum dispatch_step step)
{
    request_wait(request, REQUEST_ROUTING, &router->routing);
    request->routing.step = step;
    request->routing.redirect = NULL;
}

Q_NOINLINE void request_submit_queued(struct router *router,
                                      struct node_request *request,
                                      group_id group)
{
    if (request_enter(router, request, group)) {
        request_hand_over(router, request, DISPATCH_START);
    }
}

/* The lane learns at once that the attempt has failed, so that nothing follows it meanwhile. */
Q_NOINLINE void request_reroute(struct router *router, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED);
    if (!lanes_take_back(router, request)) {
        request_hand_over(router, request, DISPATCH_ROUTE);
    }
}

void requests_reroute_all(struct router *router, struct list *from)
{
    while (!list_is_empty(from)) {
        struct node_request *request = request_at(from->next);
        request_unlink_state(router, request);
        request_reroute(router, request);
    }
}

void requests_retry_shard(struct router *router, struct route *route)
{
    requests_reroute_all(router, &route->router->parked);
}

Q_NOINLINE void request_hand_over_redirect(struct router *router,
                                           struct node_request *request,
                                           struct bytes reply)
{
    struct payload *copy = payload_copy_of(reply);
    request_unlink_state(router, request);
    request->index = 0;
    request_hand_over(router, request, DISPATCH_REDIRECT);
    request->routing.redirect = copy;
}
