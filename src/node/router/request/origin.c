#include "node/router/request/origin.h"

#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/request/router_state.h"

uint64_t origin_process_of(node_id id, uint64_t incarnation)
{
    return (uint64_t)id << 32 | (uint32_t)incarnation;
}

uint64_t origin_process(const struct node_context *ctx)
{
    return origin_process_of(ctx->self, ctx->identity.incarnation);
}

struct request_origin origin_of_new_write(const struct router *router,
                                          const struct node_request *request)
{
    /* Only a pipeline's writes are bound to a term. A write with a request id is simply
     * repeated. */
    const bool can_resolve = request->pipeline != NULL && request != request->pipeline->barrier &&
                             request_is_write(request) && request->request.request_id.size == 0 &&
                             router->ctx->has_real_map && router->ctx->view.map->node_count > 1 &&
                             !group_is_leaderless(router->groups, request->group);
    return can_resolve ? (struct request_origin){origin_process(router->ctx), request->id}
                       : (struct request_origin){0};
}

bool request_has_origin(const struct node_request *request)
{
    return request->request.origin.process != 0 && !request_is_remote(request);
}
