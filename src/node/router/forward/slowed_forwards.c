#include "node/router/forward/slowed_forwards.h"

#include "node/raft/eviction/write_gate.h"
#include "node/router/private.h"
#include "node/router/request/requests.h"

/* Only this many of the latest forwards are counted. */
#define COUNTED_MAX 256

bool slowed_forward_waits(const struct router *router,
                          const struct route *route,
                          const struct node_request *request)
{
    const uint64_t window = write_gate_window(router->groups, route->group);
    const struct list *all = &route->router->forwarded;
    struct list *link = all->previous;
    uint64_t bytes = 0;
    for (size_t i = 0; window > 0 && i < COUNTED_MAX && link != all; i++, link = link->previous) {
        bytes += forward_may_be_slowed(request_at(link)) ? request_at(link)->body_size : 0;
    }
    return bytes > 0 && bytes + request->body_size > window;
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
    while (!list_is_empty(parked)) {
        struct node_request *request = request_at(parked->next);
        if (forward_may_be_slowed(request) && slowed_forward_waits(router, route, request)) {
            return;
        }
        const size_t parked_count = router->parked_count;
        request_unlink_state(router, request);
        router->dispatch.route(router, request);
        if (router->parked_count >= parked_count) {
            return;
        }
    }
}
