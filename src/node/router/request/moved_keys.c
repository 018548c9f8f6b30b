#include "node/router/request/moved_keys.h"

#include "base/inline.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/request/router_state.h"

/* The retry delay starts at 2 ms and doubles up to 64 ms. */
#define DOUBLINGS_MAX 6

static bool is_there_too(void *context, struct bytes key)
{
    struct group_finder *finder = context;
    const group_id group = view_group_of_key(&finder->router->ctx->view, finder->keyspace, key);
    const bool agrees = !finder->has_group || finder->group == group;
    finder->group = group;
    finder->has_group = true;
    return agrees;
}

bool request_is_about_slots(const struct request *request)
{
    return request->op == OP_SCAN || op_has(request->op, COMMAND_OF_SLOT);
}

bool group_finder_find(struct group_finder *finder, const struct request *request)
{
    const struct node_context *ctx = finder->router->ctx;
    if (request_is_about_slots(request) &&
        placement_has_whole_slots(node_keyspace(ctx, finder->keyspace))) {
        const uint64_t slot = request->op == OP_SCAN ? (uint64_t)request->a >> KEY_PLACE_HASH_BITS
                                                     : (uint64_t)request->a;
        finder->group = view_group_of_slot(&ctx->view, finder->keyspace, (uint16_t)slot);
        finder->has_group = true;
        return true;
    }
    return request_all_keys(request, ctx->args + request->arg_count,
                            REQUEST_ARGS_MAX - request->arg_count, is_there_too, finder);
}

Q_NOINLINE void request_update_group(const struct router *router, struct node_request *request)
{
    struct group_finder finder = {.router = router, .keyspace = request->request.keyspace};
    if (request->group != GROUP_SEVERAL && !request->maybe_executed &&
        view_placement(&router->ctx->view, finder.keyspace) != NULL &&
        !keyspace_is_leaderless(router->ctx, finder.keyspace) &&
        group_finder_find(&finder, &request->request) && finder.has_group) {
        request->group = finder.group;
    }
}

void request_retry_later(struct router *router, struct node_request *request)
{
    const uint32_t tries = request->turned_away;
    request->again_ms =
        router->ctx->now_ms + (UINT64_C(1) << (tries < DOUBLINGS_MAX ? tries : DOUBLINGS_MAX));
    if (tries > 0 && request->reservation != 0 && request->reservation != RESERVATION_NONE) {
        request->again_ms = router->ctx->now_ms + RESERVED_RETRY_MS;
        /* Skip a try that the deadline would cut short: it would end with a less helpful error, or
         * in doubt. */
        if (request->again_ms + RESERVED_RETRY_MS > request->deadline_ms) {
            request->again_ms += 2 * RESERVED_RETRY_MS;
        }
    }
    if (list_is_empty(&router->unsettled) || request->again_ms < router->unsettled_at_ms) {
        router->unsettled_at_ms = request->again_ms;
    }
    request_wait(request, REQUEST_UNSETTLED, &router->unsettled);
}
