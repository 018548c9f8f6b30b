/* Admits a request to one shard: copies its bytes, and gives it an id, a deadline and a place in
 * its connection's pipeline. Also has the small steps that many features share. */
#include "node/router/request/requests.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "node/context/context.h"
#include "node/context/old_data/old_map.h"
#include "node/groups/groups.h"
#include "node/raft/eviction/write_gate.h"
#include "node/router/request/causality.h"
#include "node/router/request/origin.h"
#include "node/router/request/request_body.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"

bool request_is_write(const struct node_request *request)
{
    return op_writes(request->request.op);
}

bool write_may_skip_log(const struct node_request *request)
{
    if (!request->may_skip_log || request->request.request_id.size > 0) {
        return false;
    }
    const struct pipeline_place *place = &request->order;
    return request_is_remote(request) ||
           (place->is_queued && place->previous == NULL && place->next == NULL);
}

bool write_follows_doubt(const struct node_request *request)
{
    return request_is_remote(request) ? ((const struct remote_request *)request)->follows_doubt
                                      : request->pipeline->has_had_doubt;
}

size_t requests_bytes_max(const struct router *router)
{
    const size_t max = router->ctx->options.waiting_bytes_max;
    return max > 0 ? max : WAITING_BYTES_MAX;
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
    const size_t bytes_max = requests_bytes_max(router);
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
        request->request.origin = origin_of_new_write(router, request);
        request_body_take(request);
    }
    router->request_count++;
    router->poll_count += is_long_poll(request);
    router->served_total += !op_has(request->request.op, COMMAND_POLLS | COMMAND_UPKEEP) &&
                            request->group != CLUSTER_GROUP_ROOT;
    router->request_bytes += request->body_size;
}

Q_FLATTEN bool request_enter(struct router *router, struct node_request *request, group_id group)
{
    Q_CHECK(request->done != NULL);
    list_init(&request->link);
    list_init(&request->deadline_link);
    request->id_link.table = NULL;
    request->id = ++router->last_request_id;
    request->index = 0;
    request->term = 0;
    request->read_now_ms = 0;
    request->forwarded_to = NODE_NONE;
    request->maybe_executed = false;
    request->refused = false;
    request->attempts = 0;
    request->turned_away = 0;
    request->extended_ms = 0;
    request->of_forward = (struct forward_attempt){0};
    request->of_read = (struct read_attempt){0};
    request->of_engine = (struct engine_attempt){0};
    request->group = group;
    request->version = (struct dot){0};
    struct route *route = groups_route(router->groups, group);
    if (request->token != NULL &&
        (request->request.level == LEVEL_CAUSAL || (route != NULL && route->is_leaderless))) {
        request->token->is_bound = true;
    }
    if (!request->shares_clock) {
        router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    }
    request->shares_clock = false;
    request->of_request = (struct request_accounts){.charged_at_ms = timing_wait_clock(router)};
    const uint32_t timeout =
        request->timeout_ms > 0 ? request->timeout_ms : router->ctx->options.request_timeout_ms;
    request_move(request, REQUEST_SUBMITTED);
    take_body(router, request);
    request_set_deadline(router, request, router->ctx->now_ms + timeout);
    if (route != NULL && !request_is_remote(request)) {
        route->requests++;
    }
    if (router->ctx->failure != Q_OK) {
        request_refuse(router, request, ERROR_CLUSTERDOWN, router->ctx->failure_text);
    } else if (node_stop_reason(router->ctx) != NULL) {
        request_refuse(router, request, ERROR_CLUSTERDOWN, node_stop_reason(router->ctx));
    } else if (router->ctx->has_old_map && !old_map_admits(&request->request)) {
        request_refuse(router, request, ERROR_CLUSTERDOWN, OLD_MAP_TEXT);
    } else if (!request->is_part && is_full(router, request)) {
        Q_MARK(REQUEST_QUEUE_FULL);
        request_refuse(router, request, ERROR_BUSY, "too many requests are in flight on this node");
    } else {
        return lanes_enter(router, request);
    }
    return false;
}

Q_NOINLINE void request_refuse_unsubmitted(struct node_request *request,
                                           enum error_code error,
                                           const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, error_prefix(error), "%s", text);
    const bool is_new = request->state == REQUEST_NEW;
    request_move(request, REQUEST_DONE);
    request->refused = true;
    request->forwarded_to = NODE_NONE;
    if (request->pipeline != NULL) {
        pipeline_note_outcome_at(request->pipeline, error_outcome(error),
                                 is_new ? request->pipeline->last_ticket : 0);
    }
    request_answer(request, error, buf_bytes(&reply));
    buf_deinit(&reply);
}

struct request_load requests_load(const struct router *router)
{
    return (struct request_load){.count = router->request_count,
                                 .poll_count = router->poll_count,
                                 .bytes = router->request_bytes,
                                 .result_bytes = router->result_bytes,
                                 .large_bytes = large_bytes(router),
                                 .served_total = router->served_total,
                                 .returned_total = router->returned_total};
}

hlc_time route_committed_time(const struct route *route)
{
    const hlc_time here = route->replica != NULL ? route->replica->machine.meta.shard_time : 0;
    return here > route->router->committed_time ? here : route->router->committed_time;
}

bool request_keys_stay(const struct replica *replica)
{
    return replica->machine.meta.applied_term == replica->raft.hard.term &&
           replica->machine.meta.applied_index >= replica->requests->migration_index;
}

void request_make_ready(struct replica *replica, struct node_request *request, raft_index index)
{
    request->index = index;
    request_wait(request, REQUEST_READY, &replica->requests->ready);
}

bool router_has_read_enough(const struct router *router)
{
    return router->read_bytes > READ_REPLIES_MAX || router->read_ms > READ_MS_MAX;
}
