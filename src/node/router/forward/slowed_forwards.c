#include "node/router/forward/slowed_forwards.h"

#include "node/raft/eviction/write_gate.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

/* Only this many of the latest forwards are counted. */
#define COUNTED_MAX 256

static uint64_t bytes_in_flight(const struct route *route)
{
    const struct list *all = &route->router->forwarded;
    struct list *link = all->previous;
    uint64_t bytes = 0;
    for (size_t i = 0; i < COUNTED_MAX && link != all; i++, link = link->previous) {
        bytes += forward_may_be_slowed(request_at(link)) ? request_at(link)->body_size : 0;
    }
    return bytes;
}

static bool exceeds_window(uint64_t window, uint64_t bytes, const struct node_request *request)
{
    return window > 0 && bytes > 0 && bytes + request->body_size > window;
}

bool slowed_forward_waits(const struct router *router,
                          const struct route *route,
                          const struct node_request *request)
{
    const uint64_t window = write_gate_window(router->groups, route->group);
    return window > 0 && exceeds_window(window, bytes_in_flight(route), request);
}

void slowed_forward_park(struct router *router, struct route *route, struct node_request *request)
{
    request_park(router, request);
    list_remove(&request->link);
    list_append(route->router->parked.next, &request->link);
}

void slowed_forward_answered(struct router *router, struct route *route)
{
    if (!write_gate_is_delaying(router->groups, route->group)) {
        return;
    }
    write_gate_note_moved(router->groups, route->group);
    struct list *parked = &route->router->parked;
    const uint64_t window = write_gate_window(router->groups, route->group);
    uint64_t bytes = list_is_empty(parked) ? 0 : bytes_in_flight(route);
    while (!list_is_empty(parked)) {
        struct node_request *request = request_at(parked->next);
        if (forward_may_be_slowed(request)) {
            if (exceeds_window(window, bytes, request)) {
                return;
            }
            bytes += request->body_size;
        }
        request_unlink_state(router, request);
        request_reroute(router, request);
    }
}
