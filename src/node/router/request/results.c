#include "node/router/request/results.h"

#include "node/router/request/router_state.h"

bool results_have_room(const struct router *router)
{
    return router->result_bytes <= requests_bytes_max(router) / 2;
}

bool results_admit_script(const struct router *router, const struct node_request *request)
{
    const bool is_promised = router->has_new_room && router->parked_count > 0;
    return results_have_room(router) && (!is_promised || forward_is_ordered(request));
}

void result_charge(struct router *router, struct node_request *request, size_t size)
{
    router->result_bytes = router->result_bytes - request->of_request.result_size + size;
    request->of_request.result_size = (uint32_t)size;
}

void result_release(struct router *router, struct node_request *request)
{
    const bool was_full = !results_have_room(router);
    result_charge(router, request, 0);
    if (was_full && results_have_room(router)) {
        router->has_new_room = true;
        requests_retry_parked(router);
    }
    if (request->is_unlogged) {
        payload_unref(request->held_reply);
        request->held_reply = NULL;
    }
}
