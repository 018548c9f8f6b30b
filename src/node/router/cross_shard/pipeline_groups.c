#include "node/router/cross_shard/pipeline_groups.h"

#include "base/hash.h"
#include "db/cross_shard/shard_commands.h"
#include "db/cross_shard/workspace_group.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/cross_shard/grouping.h"
#include "node/router/request/keyspaces.h"
#include "node/router/request/pipeline_lanes.h"

/* A group pays if its members would take this many commits by themselves. */
#define COMMITS_TO_GROUP 4
/* These commits must be among the next so many requests. */
#define LOOK_AHEAD_MAX 64
/* This many reads in a row, or writes with short replies, are cheaper outside a group of rows. It
 * is also the limit on the single-shard writes that a group includes between two transactions. */
#define STREAK_MAX 16
/* A group enters a cache in one step, so it must stay below this fraction of the quota. */
#define QUOTA_PARTS 32

bool request_shows_version(const struct node_request *request)
{
    const struct pipeline *pipeline = request->pipeline;
    return (pipeline == NULL || pipeline->shows_versions || pipeline->keeps_writes) &&
           request_takes_version(&request->request);
}

/* A request with a short timeout would cut the time of the other members. Only a group of commands
 * keeps a version unique. */
bool request_may_be_member(const struct node_context *ctx,
                           const struct node_request *request,
                           enum pipeline_group kind)
{
    return !request->is_part && !request_crosses_keyspaces(request) &&
           (kind == PIPELINE_COMMANDS || !request_shows_version(request)) &&
           (request->timeout_ms == 0 || request->timeout_ms >= ctx->options.request_timeout_ms / 2);
}

/* A refusal in one shard could not stop the commands in another, so a pipeline that halts on errors
 * needs rows. */
static bool fits_commands(const struct node_context *ctx, const struct node_request *request)
{
    return request_has_short_reply(&request->request) && request->group != GROUP_SEVERAL &&
           request->pipeline->on_error == ON_ERROR_CONTINUE &&
           node_has_version(ctx, CLUSTER_VERSION_8);
}

static bool is_small_for_quota(const struct node_context *ctx, const struct node_request *request)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    return keyspace == NULL || keyspace->eviction == EVICTION_NONE ||
           keyspace->quota / QUOTA_PARTS >= GROUP_BYTES_MAX ||
           request->body_size <= keyspace->quota / QUOTA_PARTS / GROUP_MEMBERS_MAX;
}

static bool fits(const struct node_context *ctx,
                 const struct node_request *request,
                 enum pipeline_group kind)
{
    const struct request *asked = &request->request;
    if (!lanes_span_shards(request) || request->body_size > MEMBER_SIZE_MAX ||
        request->stamped != NULL || !request_may_be_member(ctx, request, kind) ||
        !is_small_for_quota(ctx, request)) {
        return false;
    }
    if (kind == PIPELINE_COMMANDS) {
        return fits_commands(ctx, request);
    }
    /* A script of one shard is cheaper there, and may be long. */
    const bool is_plain = asked->op == OP_EXEC || (transaction_takes(asked->op) &&
                                                   !op_has(asked->op, COMMAND_MAY_HAVE_SCRIPT));
    return (is_plain || request->group == GROUP_SEVERAL) &&
           (request_is_write(request) || asked->level == LEVEL_DEFAULT ||
            asked->level == LEVEL_LINEARIZABLE) &&
           request_is_well_formed(asked, ctx->args) && request_may_join_group(asked, ctx->args);
}

/* Returns the request that would join a group of that kind behind `last`, or NULL. */
static struct node_request *next_member(const struct node_context *ctx,
                                        const struct node_request *last,
                                        enum pipeline_group kind)
{
    struct node_request *next = lanes_successor(last);
    return next != NULL && !next->order.starts_alone &&
                   next->request.keyspace == last->request.keyspace && fits(ctx, next, kind)
               ? next
               : NULL;
}

/* Whether `next` would need a commit of its own behind `last`. */
static bool adds_commit(const struct node_request *last, const struct node_request *next)
{
    return request_is_write(next) && (!request_is_write(last) || next->group != last->group);
}

/* A group of commands ends where it would write a key again whose version a client may see. The
 * filter errs only toward shorter groups. */
static bool pays_as_commands(const struct node_context *ctx, const struct node_request *head)
{
    uint64_t shown[128] = {0};
    size_t commits = 1;
    const struct node_request *last = head;
    for (size_t i = 0; i < (commits < COMMITS_TO_GROUP ? LOOK_AHEAD_MAX : GROUP_MEMBERS_MAX); i++) {
        const bool is_shown = request_shows_version(last);
        struct node_request *next = next_member(ctx, last, PIPELINE_COMMANDS);
        if (next == NULL || (commits >= COMMITS_TO_GROUP && !is_shown)) {
            break;
        }
        const uint64_t bit = hash_bytes(last->request.args[0]) % (8 * sizeof shown);
        const uint64_t wanted = hash_bytes(next->request.args[0]) % (8 * sizeof shown);
        shown[bit / 64] |= (uint64_t)is_shown << bit % 64;
        if ((shown[wanted / 64] >> wanted % 64 & 1) != 0) {
            next->order.starts_alone = true;
            break;
        }
        commits += adds_commit(last, next);
        last = next;
    }
    return commits >= COMMITS_TO_GROUP;
}

/* A group of rows ends before a streak of requests that are cheaper without it. */
static bool pays_as_rows(const struct node_context *ctx, const struct node_request *head)
{
    size_t commits = request_is_write(head);
    size_t commits_before = 0;
    size_t length = 0;
    struct node_request *streak = NULL;
    const struct node_request *last = head;
    for (size_t i = 0; i < (commits < COMMITS_TO_GROUP ? LOOK_AHEAD_MAX : GROUP_MEMBERS_MAX); i++) {
        struct node_request *next = next_member(ctx, last, PIPELINE_ROWS);
        if (next == NULL) {
            break;
        }
        const bool is_cheap =
            request_is_write(next) ? fits_commands(ctx, next) : next->group != GROUP_SEVERAL;
        if (!is_cheap || streak == NULL || request_is_write(next) != request_is_write(last)) {
            streak = is_cheap ? next : NULL;
            commits_before = commits;
            length = 0;
        }
        if (streak != NULL && ++length == STREAK_MAX) {
            streak->order.starts_alone = commits_before >= COMMITS_TO_GROUP;
            return streak->order.starts_alone;
        }
        commits += adds_commit(last, next);
        last = next;
    }
    return commits >= COMMITS_TO_GROUP;
}

enum pipeline_group pipeline_group_plan(const struct node_context *ctx,
                                        const struct node_request *head)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, head->request.keyspace);
    if (!keyspace_has_several_shards(keyspace) || !keyspace_crosses_shards(keyspace) ||
        head->turned_away > 0 || head->maybe_executed) {
        return PIPELINE_NO_GROUP;
    }
    if (fits(ctx, head, PIPELINE_COMMANDS) && pays_as_commands(ctx, head)) {
        return PIPELINE_COMMANDS;
    }
    return fits(ctx, head, PIPELINE_ROWS) && pays_as_rows(ctx, head) ? PIPELINE_ROWS
                                                                     : PIPELINE_NO_GROUP;
}

/* Whether a transaction follows soon in the pipeline. A write to one shard is cheaper outside its
 * group, unless it stands between two transactions. A script behind a transaction is likely to
 * cross shards too. */
static bool leads_to_transaction(const struct node_request *request)
{
    for (size_t i = 0; i <= STREAK_MAX && request != NULL; i++) {
        if (request->group == GROUP_SEVERAL || request->request.op == OP_SCRIPT) {
            return true;
        }
        request = request_is_write(request) ? lanes_successor(request) : NULL;
    }
    return false;
}

bool pipeline_group_takes(const struct node_context *ctx,
                          const struct node_request *member,
                          const struct node_request *next)
{
    const enum pipeline_group kind = member->order.group;
    if (next->order.starts_alone || next->request.keyspace != member->request.keyspace) {
        return false;
    }
    return (kind != PIPELINE_NO_GROUP && fits(ctx, next, kind)) ||
           (kind != PIPELINE_COMMANDS && leads_to_transaction(next) &&
            request_may_be_member(ctx, next, kind));
}
