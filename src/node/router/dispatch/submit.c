/* Takes a request from its caller, and gives it to the feature that serves it: scripts,
 * transactions across shards, scans, or a single shard. */
#include "base/check.h"
#include "base/inline.h"
#include "db/command.h"
#include "db/fingerprint.h"
#include "node/context/context.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/admission.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/scan/census.h"
#include "node/router/scan/scan.h"
#include "node/router/scatter/scatter.h"
#include "node/router/scripts/scripting.h"

/* Whether the first argument is the only key, so that the request goes to its shard unchanged. */
static bool names_one_key(const struct request *request)
{
    const struct key_spec *keys = &op_infos[request->op].keys;
    const bool has_patterns =
        request->a == SORT_READS_ANY_KEY && request->op == command_rows[CMD_SORT_RO].op;
    return keys->first == 1 && request->arg_count > 0 && !key_spec_has_many(keys) &&
           !has_patterns && !op_has(request->op, COMMAND_OF_REPLICA);
}

/* The checks for a request that names its shard. Returns false after refusing it. */
Q_NOINLINE static bool shard_admits(struct router *router, struct node_request *request)
{
    Q_CHECK(op_has(request->request.op, COMMAND_OF_SHARD));
    request->is_part = false;
    if (!keyspace_admits(router, request)) {
        return false;
    }
    if (cluster_map_shard(router->ctx->view.map, request->only_group) == NULL) {
        /* The shard's route may still exist, but is about to be freed. */
        request_refuse_unsubmitted(request, ERROR_TRYAGAIN,
                                   "the shard has gone: its keyspace was resharded");
        return false;
    }
    return true;
}

/* Returns false after refusing a request that this node lacks the memory to copy. */
Q_NOINLINE static bool fits_in_memory(struct command_memory *memory, struct node_request *request)
{
    const uint64_t copies = request_is_write(request) ? METER_ENTRY_COPIES_MIN : METER_REPLY_COPIES;
    const uint64_t size = request_encoded_size(&request->request);
    if (meter_affords(memory, copies * size, size)) {
        return true;
    }
    char refusal[METER_REFUSAL_SIZE];
    meter_describe(memory->limit, refusal);
    request_refuse_unsubmitted(request, ERROR_TOOBIG, refusal);
    return false;
}

bool dispatch_admit(struct router *router, struct node_request *request)
{
    if (request->retry != NULL) {
        router->leaderless->submit_with_retry(router->leaderless_shards, request);
        return false;
    }
    request_follow_current_rules(&request->request);
    struct command_memory *memory = &router->ctx->shared.memory;
    if ((memory->limit != 0 && !fits_in_memory(memory, request)) ||
        scripting_submit(router, request)) {
        return false;
    }
    if (request->request.request_id.size > 0 && request->request.op != OP_OUTCOME) {
        request->request.fingerprint = request_fingerprint(&request->request, router->ctx->args);
        request->request.flags |= REQUEST_PACK_ID;
    }
    if (!keyspace_admits(router, request) || !admission_takes_arguments(router->ctx, request)) {
        return false;
    }
    if (--router->key_stats->requests_left == 0) {
        key_stats_sample_request(router, &request->request);
    }
    return true;
}

/* Returns false if the request has ended, or has gone to its feature. */
static bool place_request(struct router *router, struct node_request *request, group_id *out_group)
{
    if (request->only_group != CLUSTER_GROUP_ROOT) {
        *out_group = request->only_group;
        return shard_admits(router, request);
    }
    if (!dispatch_admit(router, request)) {
        return false;
    }
    const struct request *asked = &request->request;
    if (names_one_key(asked) && request->destination == KEYSPACE_NONE) {
        *out_group = node_group_of_key(router->ctx, asked->keyspace, asked->args[0]);
    } else if (request_crosses_keyspaces(request) || cross_shard_is_needed(router, asked)) {
        *out_group = GROUP_SEVERAL;
    } else if ((op_has(asked->op, COMMAND_OF_SHARD) && census_submit(router, request)) ||
               scatter_submit(router, request) || scan_submit(router, request)) {
        return false;
    } else {
        *out_group = keyspace_group_of(router->ctx, asked);
    }
    request->is_part = false;
    return true;
}

/* Takes the group from `placed`, or finds it if that is NULL. */
static void submit(struct router *router, struct node_request *request, const group_id *placed)
{
    const bool was_empty = list_is_empty(&router->routing); /* See dispatch_queue.h. */
    group_id group = placed != NULL ? *placed : GROUP_SEVERAL;
    if ((placed != NULL || place_request(router, request, &group)) &&
        request_enter(router, request, group)) {
        request_first_try(router, request);
    }
    if (was_empty) {
        requests_dispatch(router);
    }
}

Q_NOINLINE Q_FLATTEN void dispatch_submit(struct router *router, struct node_request *request)
{
    submit(router, request, NULL);
}

Q_FLATTEN void request_submit(struct router *router, struct node_request *request, group_id group)
{
    submit(router, request, &group);
}
