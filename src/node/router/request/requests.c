/* Admits a request: copies its bytes, and gives it an id, a deadline and a place in its
 * connection's pipeline. */
#include "node/router/request/requests.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/blocking.h"
#include "db/command.h"
#include "db/fingerprint.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/eviction/write_gate.h"
#include "node/router/blocking/blocking.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/private.h"
#include "node/router/request/admission.h"
#include "node/router/request/request_body.h"
#include "node/router/request/timing.h"
#include "node/router/scripts/scripting.h"

bool request_is_write(const struct node_request *request)
{
    return op_writes(request->request.op);
}

void request_set_deadline(struct router *router, struct node_request *request, uint64_t deadline_ms)
{
    request->deadline_ms = deadline_ms;
    if (request->state == REQUEST_TRANSACTING) {
        return; /* A transaction's coordinator has the timer. */
    }
    list_remove(&request->deadline_link);
    struct list *before = &router->deadlines;
    while (before->previous != &router->deadlines &&
           LIST_ITEM(before->previous, struct node_request, deadline_link)->deadline_ms >
               request->deadline_ms) {
        before = before->previous;
    }
    list_append(before, &request->deadline_link);
}

static size_t large_bytes(const struct router *router)
{
    return router->large_request != NULL ? router->large_request->body_size : 0;
}

/* One large request is not counted, because it reserves from the memory ledger. Otherwise it would
 * be refused whenever another request is in flight, and all others would be refused while it
 * waits. */
Q_NOINLINE static bool exceeds_bytes(struct router *router,
                                     const struct node_request *request,
                                     size_t bytes_max)
{
    if (router->large_request == NULL && request->body_size > bytes_max / 2) {
        router->large_request = request;
    }
    return router->request_bytes - large_bytes(router) > bytes_max;
}

/* Writes that may have to wait for evictions leave a quarter of the node's limits to other
 * requests. An ordered forward does not wait on this node. */
Q_NOINLINE static bool crowds_out_others(const struct router *router,
                                         const struct node_request *request,
                                         size_t count,
                                         size_t bytes_max)
{
    return (count > router->ctx->options.parked_max / 4 * 3 ||
            router->request_bytes - large_bytes(router) > bytes_max / 4 * 3) &&
           op_adds_data(request->request.op) && !forward_is_ordered(request) &&
           write_gate_is_delaying(router->groups, request->group);
}

/* A lone request is never too large. Steps that release locks, and SCRIPT KILL, have a reserve: the
 * requests that fill the node may be waiting for them. Long polls count only against other long
 * polls, because a change feed keeps one waiting for each shard all the time. */
static bool is_full(struct router *router, const struct node_request *request)
{
    const size_t count = router->request_count - (is_long_poll(request) ? 0 : router->poll_count);
    if (op_has(request->request.op, COMMAND_UNLOCKS) || request->request.op == OP_KILL_SCRIPTS) {
        return count > router->ctx->options.parked_max + RELEASES_RESERVE;
    }
    const size_t bytes_max = router->ctx->options.waiting_bytes_max > 0
                                 ? router->ctx->options.waiting_bytes_max
                                 : WAITING_BYTES_MAX;
    if (count <= router->ctx->options.parked_max / 2 && router->request_bytes <= bytes_max / 2) {
        return false;
    }
    return count > router->ctx->options.parked_max ||
           ((exceeds_bytes(router, request, bytes_max) ||
             crowds_out_others(router, request, count, bytes_max)) &&
            count > 1);
}

Q_NOINLINE void request_encode_token(struct router *router, struct node_request *request)
{
    uint8_t token[TOKEN_SIZE_MAX];
    struct writer w = writer_of(token, sizeof token);
    token_encode(request->token, &w);
    request->request.token = bytes_of(token, writer_size(&w));
    router->request_bytes -= request->body_size;
    request_body_encode(request);
    router->request_bytes += request->body_size;
}

/* Copies the caller's bytes. A forwarded request has its body already. */
static void take_body(struct router *router, struct node_request *request)
{
    if (!request_is_remote(request)) {
        uint8_t token[TOKEN_SIZE_MAX];
        request->request.token = causality_to_send(router, request, token);
        request->request.origin = outcome_lookup_origin(router, request);
        request_body_take(request);
    }
    router->request_count++;
    router->poll_count += is_long_poll(request);
    router->served_total += !op_has(request->request.op, COMMAND_POLLS | COMMAND_UPKEEP) &&
                            request->group != CLUSTER_GROUP_ROOT;
    router->request_bytes += request->body_size;
}

Q_FLATTEN void request_submit(struct router *router, struct node_request *request, group_id group)
{
    Q_CHECK(request->done != NULL);
    list_init(&request->link);
    list_init(&request->deadline_link);
    request->id_link.table = NULL;
    request->id = ++router->last_request_id;
    request->index = 0;
    request->term = 0;
    request->read_now_ms = 0;
    request->key_place = 0;
    request->forwarded_to = NODE_NONE;
    request->maybe_executed = false;
    request->refused = false;
    request->attempts = 0;
    request->turned_away = 0;
    request->hops = 0;
    request->extended_ms = 0;
    request->attempt.misses = 0;
    request->group = group;
    request->round = NULL;
    request->version = (struct dot){0};
    request->confirms = 0;
    struct route *route = groups_route(router->groups, group);
    if (request->token != NULL &&
        (request->request.level == LEVEL_CAUSAL || (route != NULL && route->is_leaderless))) {
        request->token->is_bound = true;
    }
    if (!request->shares_clock) {
        router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    }
    request->shares_clock = false;
    request->charged_at_ms = timing_wait_clock(router);
    const uint32_t timeout =
        request->timeout_ms > 0 ? request->timeout_ms : router->ctx->options.request_timeout_ms;
    request_move(request, REQUEST_SUBMITTED);
    take_body(router, request);
    request_set_deadline(router, request, router->ctx->now_ms + timeout);
    if (route != NULL && !request_is_remote(request)) {
        route->requests++;
    }
    if (router->ctx->failure != Q_OK) {
        request_refuse(router, request, "CLUSTERDOWN", router->ctx->failure_text);
    } else if (!request->is_part && is_full(router, request)) {
        Q_MARK(REQUEST_QUEUE_FULL);
        request_refuse(router, request, "BUSY", "too many requests are in flight on this node");
    } else if (lanes_enter(router, request)) {
        request_first_try(router, request);
    }
}

Q_NOINLINE void request_refuse_unsubmitted(struct node_request *request,
                                           const char *prefix,
                                           const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    request_move(request, REQUEST_DONE);
    request->refused = true;
    request->forwarded_to = NODE_NONE;
    if (request->pipeline != NULL) {
        pipeline_note_outcome(request->pipeline, reply_outcome_of(buf_bytes(&reply)));
    }
    request->done(request, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* Whether the first argument is the only key, so that the request goes to its shard unchanged. */
static bool names_one_key(const struct request *request)
{
    const struct key_spec *keys = &op_infos[request->op].keys;
    const bool has_patterns =
        request->a == SORT_READS_ANY_KEY && request->op == command_rows[CMD_SORT_RO].op;
    return keys->first == 1 && request->arg_count > 0 && !key_spec_has_many(keys) &&
           !has_patterns && !op_has(request->op, COMMAND_OF_REPLICA);
}

Q_NOINLINE static void submit_to_one_shard(struct router *router, struct node_request *request)
{
    Q_CHECK(op_has(request->request.op, COMMAND_OF_SHARD));
    request->is_part = false;
    if (!keyspace_admits(router, request)) {
        return;
    }
    if (cluster_map_shard(router->ctx->view.map, request->only_group) == NULL) {
        /* The shard's route may still exist, but is about to be freed. */
        request_refuse_unsubmitted(request, "TRYAGAIN",
                                   "the shard has gone: its keyspace was resharded");
        return;
    }
    request_submit(router, request, request->only_group);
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
    request_refuse_unsubmitted(request, "TOOBIG", refusal);
    return false;
}

Q_NOINLINE Q_FLATTEN void router_submit(struct router *router, struct node_request *request)
{
    if (request->only_group != CLUSTER_GROUP_ROOT) {
        submit_to_one_shard(router, request);
        return;
    }
    if (request->retry != NULL) {
        router->leaderless->submit_with_retry(router->leaderless_shards, request);
        return;
    }
    request->request.follows_version_3 = node_has_version(router->ctx, CLUSTER_VERSION_3);
    request->request.follows_version_4 = node_has_version(router->ctx, CLUSTER_VERSION_4);
    struct command_memory *memory = &router->ctx->shared.memory;
    if ((memory->limit != 0 && !fits_in_memory(memory, request)) ||
        scripting_submit(router, request)) {
        return;
    }
    if (request->request.request_id.size > 0 && request->request.op != OP_OUTCOME &&
        node_has_version(router->ctx, CLUSTER_VERSION_2)) {
        request->request.fingerprint = request_fingerprint(&request->request, router->ctx->args);
        request->request.flags |= REQUEST_PACK_ID;
    }
    if (!keyspace_admits(router, request) || !admission_takes_arguments(router->ctx, request)) {
        return;
    }
    if (--router->key_stats.requests_left == 0) {
        key_stats_sample_request(router, &request->request);
    }
    if (request->blocked != NULL && request_may_wait(&request->request)) {
        blocking_submit(router, request);
        return;
    }
    const struct request *asked = &request->request;
    group_id group = GROUP_SEVERAL;
    if (names_one_key(asked)) {
        group = node_group_of_key(router->ctx, asked->keyspace, asked->args[0]);
    } else if (!cross_shard_is_needed(router, asked)) {
        if (scatter_submit(router, request) || scan_submit(router, request)) {
            return;
        }
        group = keyspace_group_of(router->ctx, asked);
    }
    request->is_part = false;
    request_submit(router, request, group);
}

void requests_begin_turn(struct router *router)
{
    router->read_bytes = 0;
    router->read_ms = 0;
    admission_trim_arguments(router->ctx);
    lanes_turn(router);
    blocking_serve(router);
    cross_shard_turn(router->cross_shard);
}

struct request_load requests_load(const struct router *router)
{
    return (struct request_load){.count = router->request_count,
                                 .poll_count = router->poll_count,
                                 .bytes = router->request_bytes,
                                 .large_bytes = large_bytes(router),
                                 .served_total = router->served_total};
}
