#include "node/router/request/admission.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/pages.h"
#include "db/cross_shard/messages.h"
#include "db/machine/eviction.h"
#include "db/out_of_memory.h"
#include "db/parse.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_space.h"
#include "node/raft/eviction/write_gate.h"
#include "node/router/private.h"

#include <stdio.h>

/* With fewer bytes in flight, a slow write is no sign of overload, and refusing others would not
 * help. */
#define OVERLOAD_BYTES ((size_t)32 * 1024 * 1024)
/* How many of the oldest requests the overload check examines. */
#define OVERLOAD_LOOK_MAX 16

/* With a memory budget, the bytes that one argument counts for against the limit on requests in
 * flight. An argument takes many times its size while it is applied. */
#define BYTES_PER_ARGUMENT 56

/* From this size on, a transaction's decision waits for evictions, for at most this long. */
#define DECISION_LARGE   ((size_t)4096)
#define DECISION_WAIT_MS 250

static bool has_few_arguments(const struct node_context *ctx, const struct request *request)
{
    return request->arg_count <= REQUEST_ARGS_FEW &&
           (request->op != OP_EXEC || !transaction_fits(request) ||
            transaction_is_sound(request, ctx->args, REQUEST_ARGS_FEW - request->arg_count) ||
            !transaction_is_sound(request, ctx->args, REQUEST_ARGS_MAX - request->arg_count));
}

Q_NOINLINE static bool takes_many_arguments(struct node_context *ctx, struct node_request *request)
{
    const bool is_finalized = node_has_version(ctx, CLUSTER_VERSION_2);
    if (!is_finalized && !has_few_arguments(ctx, &request->request)) {
        request_refuse_unsubmitted(request, "TOOBIG",
                                   "more than 65536 arguments need cluster version 2: run `quorate "
                                   "upgrade finalize` first");
        return false;
    }
    if (request->request.arg_count <= REQUEST_ARGS_FEW) {
        return true;
    }
    const size_t affordable = ctx->options.waiting_bytes_max / BYTES_PER_ARGUMENT;
    if (affordable > 0 && request->request.arg_count > affordable) {
        char text[100];
        (void)snprintf(text, sizeof text,
                       "within this node's memory budget a command may have at most %zu arguments",
                       affordable > REQUEST_ARGS_FEW ? affordable : REQUEST_ARGS_FEW);
        request_refuse_unsubmitted(request, "TOOBIG", text);
        return false;
    }
    if (keyspace_is_leaderless(ctx, request->request.keyspace)) {
        request_refuse_unsubmitted(
            request, "TOOBIG",
            "in a leaderless keyspace a command may have at most 65536 arguments");
        return false;
    }
    return true;
}

bool admission_takes_arguments(struct node_context *ctx, struct node_request *request)
{
    const bool may_have_many =
        request->request.arg_count > REQUEST_ARGS_FEW || request->request.op == OP_EXEC;
    return !may_have_many || takes_many_arguments(ctx, request);
}

/* Whether the log has no memory left, or logged writes have used a third of their timeout, so that
 * a further write might time out with an unknown outcome. */
static bool is_overloaded(const struct router *router)
{
    if (router->ctx->log_awaits_flush && log_is_full(router->ctx)) {
        return true;
    }
    if (router->request_bytes < OVERLOAD_BYTES) {
        return false;
    }
    const uint64_t late_ms =
        router->ctx->now_ms + (uint64_t)router->ctx->options.request_timeout_ms / 3 * 2;
    const struct list *all = &router->deadlines;
    struct list *link = all->next;
    for (size_t i = 0; i < OVERLOAD_LOOK_MAX && link != all; i++, link = link->next) {
        const struct node_request *old = LIST_ITEM(link, struct node_request, deadline_link);
        if (old->deadline_ms < late_ms && request_is_write(old) &&
            (old->state == REQUEST_PROPOSED || old->state == REQUEST_COORDINATED)) {
            return true;
        }
    }
    return false;
}

/* Whether the request is the lock with which a backup pauses writes. */
static bool is_pause(const struct request *request)
{
    if (!op_has(request->op, COMMAND_LOCKS)) {
        return false;
    }
    struct reader head = reader_of(request->args[0]);
    return lock_head_read(&head).scope == LOCK_WRITES;
}

/* False for internal entries that only maintain the shard. */
static bool is_client_write(const struct node_request *request)
{
    return request->group != CLUSTER_GROUP_ROOT && !op_has(request->request.op, COMMAND_UPKEEP) &&
           !is_pause(&request->request);
}

/* Returns false after refusing the write. */
static bool has_space_in(struct router *router, struct node_request *request, group_id group)
{
    char why[DISK_REFUSAL_SIZE];
    disk_space_charge(router->groups, request->body_size);
    if (!disk_space_is_short(router->groups, group, request->body_size, why) ||
        !request_adds_data(&request->request, router->ctx->args, REQUEST_ARGS_MAX)) {
        return true;
    }
    disk_space_count_refusal(router->groups);
    request_refuse(router, request, "NOSPACE", why);
    return false;
}

struct space_search {
    const struct router *router;
    keyspace_id keyspace;
    group_id group; /* Group of the last key. */
};

static bool key_has_space(void *context, struct bytes key)
{
    struct space_search *search = context;
    char why[DISK_REFUSAL_SIZE];
    search->group = node_group_of_key(search->router->ctx, search->keyspace, key);
    return !disk_space_is_short(search->router->groups, search->group, 0, why);
}

bool admission_expects_space(struct router *router, struct node_request *request)
{
    const struct request *asked = &request->request;
    struct node_context *ctx = router->ctx;
    struct space_search search = {router, asked->keyspace, request->group};
    if (!request_is_write(request) || node_keyspace(ctx, asked->keyspace) == NULL ||
        !request_is_well_formed(asked, ctx->args)) {
        return true;
    }
    (void)request_all_keys(asked, ctx->args, REQUEST_ARGS_MAX, key_has_space, &search);
    return has_space_in(router, request, search.group);
}

bool admission_takes_write(struct router *router, struct node_request *request)
{
    if (router->ctx->has_split_brain && is_client_write(request)) {
        request_refuse(router, request, "CLUSTERDOWN",
                       "split brain: another cluster has the same nodes, so this one refuses "
                       "writes; nothing was done; see `quorate split-brain status`");
        return false;
    }
    if (!has_space_in(router, request, request->group)) {
        return false;
    }
    if (request->group != CLUSTER_GROUP_ROOT && op_adds_data(request->request.op) &&
        is_overloaded(router)) {
        request_refuse(router, request, "BUSY",
                       "writes arrive faster than they can be stored; nothing was done");
        return false;
    }
    return true;
}

/* Whether an earlier write of the request's connection may be in the log, and not yet applied. */
static bool follows_write(struct node_request *request)
{
    return request_is_remote(request)
               ? LIST_ITEM(request, struct remote_request, base)->follows_write
               : request->order.previous != NULL;
}

/* An ordered forward cannot wait at the leader, because later ones would pass it. */
static void delay_write(struct router *router, struct node_request *request)
{
    (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
}

static bool takes_write_out_of_memory(struct router *router,
                                      struct node_request *request,
                                      keyspace_id keyspace)
{
    if (!request_is_denied_out_of_memory(&request->request, router->ctx->args, REQUEST_ARGS_MAX)) {
        return true;
    }
    if (follows_write(request)) {
        delay_write(router, request); /* That write may be a deletion that makes room. */
    } else {
        write_gate_count_refusal(router->groups, keyspace);
        request_refuse(router, request, "OOM", OUT_OF_MEMORY_TEXT);
    }
    return false;
}

/* Whether the write may have to wait for evictions. The locks of a transaction across shards do not
 * show its size, so a large decision waits too, but only briefly, because it holds those locks. */
static bool needs_room(struct node_context *ctx, const struct node_request *request)
{
    if (request->request.op == OP_DECIDE) {
        return request->body_size >= DECISION_LARGE &&
               request_waited_ms(ctx, request) < DECISION_WAIT_MS;
    }
    return is_client_write(request) &&
           request_adds_data(&request->request, ctx->args, REQUEST_ARGS_MAX);
}

Q_NOINLINE static bool fits_quota(struct router *router,
                                  struct replica *replica,
                                  struct node_request *request)
{
    const struct cluster_shard *shard = cluster_map_shard(router->ctx->view.map, request->group);
    if (shard == NULL || !needs_room(router->ctx, request)) {
        return true;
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
    delay_write(router, request);
    return false;
}

bool admission_fits_quota(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    return machine_eviction_policy(&replica->machine) == EVICTION_NONE ||
           fits_quota(router, replica, request);
}

void admission_note_reply(struct router *router, keyspace_id keyspace, struct bytes reply)
{
    if (reply_is_error(reply, "OOM") && write_gate_is_out_of_memory(router->groups, keyspace)) {
        write_gate_count_refusal(router->groups, keyspace);
    }
}

void admission_trim_arguments(struct node_context *ctx)
{
    if (ctx->args[REQUEST_ARGS_FEW].data != NULL) {
        pages_discard(ctx->args, REQUEST_ARGS_FEW * sizeof *ctx->args,
                      (REQUEST_ARGS_MAX - REQUEST_ARGS_FEW) * sizeof *ctx->args);
    }
}
