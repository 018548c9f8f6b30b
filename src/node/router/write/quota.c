#include "node/router/write/quota.h"

#include "base/inline.h"
#include "db/machine/eviction.h"
#include "db/out_of_memory.h"
#include "db/parse.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/raft/eviction/write_gate.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/admission.h"
#include "node/router/request/router_state.h"

/* From this size on, a transaction's decision waits for evictions, for at most this long. */
#define DECISION_LARGE   ((size_t)4096)
#define DECISION_WAIT_MS 250

/* Whether an earlier write of the request's connection may be in the log, and not yet applied. */
static bool follows_write(struct node_request *request)
{
    return request_is_remote(request)
               ? LIST_ITEM(request, struct remote_request, base)->follows_write
               : request->order.previous != NULL;
}

static bool takes_write_out_of_memory(struct router *router,
                                      struct node_request *request,
                                      keyspace_id keyspace)
{
    if (!request_is_denied_out_of_memory(&request->request, router->ctx->args, REQUEST_ARGS_MAX)) {
        return true;
    }
    if (follows_write(request)) {
        request_delay(router, request); /* That write may be a deletion that makes room. */
    } else {
        write_gate_count_refusal(router->groups, keyspace);
        request_refuse(router, request, ERROR_OOM, OUT_OF_MEMORY_TEXT);
    }
    return false;
}

/* Whether the write may have to wait for evictions. The locks of a transaction across shards do not
 * show its size, so a large decision waits too, but only briefly, because it holds those locks. */
static bool needs_room(struct node_context *ctx, const struct node_request *request)
{
    if (op_decides(request->request.op)) {
        return (request->request.op == OP_DECIDE_COMMANDS ||
                request->body_size >= DECISION_LARGE) &&
               request_waited_ms(ctx, request) < DECISION_WAIT_MS;
    }
    return request_is_client_write(request) &&
           request_adds_data(&request->request, ctx->args, REQUEST_ARGS_MAX);
}

/* False if the command would store a value that no eviction can make room for. */
static bool may_fit_quota(void *quota, const struct request *command)
{
    bool is_larger = false;
    for (size_t i = 0; i < command->arg_count; i++) {
        is_larger |= command->args[i].size > *(const uint64_t *)quota;
    }
    return !is_larger || !request_is_denied_out_of_memory(command, NULL, 0);
}

Q_NOINLINE static bool fits_quota(struct router *router,
                                  struct replica *replica,
                                  struct node_request *request)
{
    const struct cluster_shard *shard = cluster_map_shard(router->ctx->view.map, request->group);
    if (shard == NULL || !needs_room(router->ctx, request)) {
        return true;
    }
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(router->ctx->view.map, shard->keyspace);
    uint64_t quota = keyspace->quota;
    if (keyspace->eviction != EVICTION_NONE && request->body_size > quota &&
        !request_all_commands(&request->request, router->ctx->args, REQUEST_ARGS_MAX, may_fit_quota,
                              &quota)) {
        request_refuse(router, request, ERROR_OOM, "the value is larger than the keyspace's quota");
        return false;
    }
    if (write_gate_is_out_of_memory(router->groups, shard->keyspace)) {
        return takes_write_out_of_memory(router, request, shard->keyspace);
    }
    const struct gated_write write = {.size = request->body_size,
                                      .waited_ms = request_waited_ms(router->ctx, request),
                                      .waits_at_origin = forward_is_ordered(request)};
    if (write_gate_admits(replica, &write)) {
        return true;
    }
    request_delay(router, request);
    return false;
}

bool quota_admits_write(struct router *router,
                        struct replica *replica,
                        struct node_request *request)
{
    return machine_eviction_policy(&replica->machine) == EVICTION_NONE ||
           fits_quota(router, replica, request);
}

void quota_note_error(struct router *router, keyspace_id keyspace, enum error_code error)
{
    if (error == ERROR_OOM && write_gate_is_out_of_memory(router->groups, keyspace)) {
        write_gate_count_refusal(router->groups, keyspace);
    }
}
