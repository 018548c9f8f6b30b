#include "node/router/request/admission.h"

#include "base/inline.h"
#include "base/os/pages.h"
#include "db/cross_shard/messages.h"
#include "db/out_of_memory.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_space.h"
#include "node/router/request/router_state.h"

#include <stdio.h>

/* With fewer bytes in flight, a slow write is no sign of overload, and refusing others would not
 * help. */
#define OVERLOAD_BYTES ((size_t)32 * 1024 * 1024)
/* How many of the oldest requests the overload check examines. */
#define OVERLOAD_LOOK_MAX 16

/* With a memory budget, the bytes that one argument counts for against the limit on requests in
 * flight. An argument takes many times its size while it is applied. */
#define BYTES_PER_ARGUMENT 56

Q_NOINLINE static bool takes_many_arguments(struct node_context *ctx, struct node_request *request)
{
    const size_t affordable = ctx->options.waiting_bytes_max / BYTES_PER_ARGUMENT;
    if (affordable > 0 && request->request.arg_count > affordable) {
        char text[100];
        (void)snprintf(text, sizeof text,
                       "within this node's memory budget a command may have at most %zu arguments",
                       affordable > REQUEST_ARGS_FEW ? affordable : REQUEST_ARGS_FEW);
        request_refuse_unsubmitted(request, ERROR_TOOBIG, text);
        return false;
    }
    if (keyspace_is_leaderless(ctx, request->request.keyspace)) {
        request_refuse_unsubmitted(
            request, ERROR_TOOBIG,
            "in a leaderless keyspace a command may have at most 65536 arguments");
        return false;
    }
    return true;
}

bool admission_takes_arguments(struct node_context *ctx, struct node_request *request)
{
    return request->request.arg_count <= REQUEST_ARGS_FEW || takes_many_arguments(ctx, request);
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

bool request_is_client_write(const struct node_request *request)
{
    return request->group != CLUSTER_GROUP_ROOT && !op_has(request->request.op, COMMAND_UPKEEP) &&
           !is_pause(&request->request);
}

/* Returns false after refusing the write, or passing it to `delay`, which may be NULL. */
static bool has_space_in(struct router *router,
                         struct node_request *request,
                         group_id group,
                         write_delay_fn delay)
{
    char why[DISK_REFUSAL_SIZE];
    disk_space_charge(router->groups, request->body_size);
    if (!disk_space_is_short(router->groups, group, request->body_size, why) ||
        !request_adds_data(&request->request, router->ctx->args, REQUEST_ARGS_MAX)) {
        return true;
    }
    if (delay != NULL && disk_space_may_return(router->groups, group)) {
        delay(router, request);
    } else {
        disk_space_count_refusal(router->groups);
        request_refuse(router, request, ERROR_NOSPACE, why);
    }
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
    return has_space_in(router, request, search.group, NULL);
}

bool admission_takes_write(struct router *router,
                           struct node_request *request,
                           write_delay_fn delay)
{
    if (router->ctx->has_split_brain && request_is_client_write(request)) {
        request_refuse(router, request, ERROR_CLUSTERDOWN,
                       "split brain: another cluster has the same nodes, so this one refuses "
                       "writes; nothing was done; see `quorate split-brain status`");
        return false;
    }
    if (!has_space_in(router, request, request->group, delay)) {
        return false;
    }
    if (request->group == CLUSTER_GROUP_ROOT || !op_adds_data(request->request.op) ||
        !is_overloaded(router)) {
        return true;
    }
    /* The last third of the timeout is too short to be sure of the write's outcome. */
    if (request->deadline_ms > router->ctx->now_ms + router->ctx->options.request_timeout_ms / 3) {
        delay(router, request);
    } else {
        request_refuse(router, request, ERROR_BUSY,
                       "writes arrive faster than they can be stored; nothing was done");
    }
    return false;
}

void admission_trim_arguments(struct node_context *ctx)
{
    if (ctx->args[REQUEST_ARGS_FEW].data != NULL) {
        pages_discard(ctx->args, REQUEST_ARGS_FEW * sizeof *ctx->args,
                      (REQUEST_ARGS_MAX - REQUEST_ARGS_FEW) * sizeof *ctx->args);
    }
}
