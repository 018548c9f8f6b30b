#include "node/router/request/keyspaces.h"

#include "base/check.h"
#include "base/inline.h"
#include "db/keys/same_point.h"
#include "db/reply.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/request/requests.h"
#include "node/router/request/restore_guard.h"
#include "node/router/request/router_state.h"

#include <stdio.h>

const struct cluster_keyspace *node_keyspace(const struct node_context *ctx, keyspace_id id)
{
    const struct cluster_map *map = ctx->view.map;
    return id == KEYSPACE_NONE ? cluster_map_keyspace_by_number(map, 0)
                               : cluster_map_keyspace(map, id);
}

/* Hides all keyspaces but the default one until the node has booted. A joining node has the
 * cluster's map one turn before node_map returns it, and callers that find another keyspace rely on
 * node_map. */
static const struct cluster_keyspace *if_shown(const struct node_context *ctx,
                                               const struct cluster_keyspace *keyspace)
{
    return keyspace != NULL && (ctx->booted || keyspace->number == 0) ? keyspace : NULL;
}

const struct cluster_keyspace *node_keyspace_by_number(const struct node_context *ctx,
                                                       uint16_t number)
{
    return number == CLUSTER_NUMBER_NONE
               ? NULL
               : if_shown(ctx, cluster_map_keyspace_by_number(ctx->view.map, number));
}

const struct cluster_keyspace *node_keyspace_by_name(const struct node_context *ctx,
                                                     struct bytes name)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_name(ctx->view.map, name);
    return keyspace != NULL && !keyspace->is_provisional ? if_shown(ctx, keyspace) : NULL;
}

size_t node_keyspace_count(const struct node_context *ctx)
{
    const struct cluster_map *map = ctx->view.map;
    size_t count = 0;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        count += map->keyspaces[i].succeeds == KEYSPACE_NONE;
    }
    return count;
}

const struct cluster_keyspace *node_keyspace_at(const struct node_context *ctx, size_t place)
{
    const struct cluster_map *map = ctx->view.map;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].succeeds == KEYSPACE_NONE && place-- == 0) {
            return &map->keyspaces[i];
        }
    }
    Q_CHECK(false);
    return NULL;
}

const char *node_keyspace_missing(const struct node_context *ctx,
                                  keyspace_id id,
                                  enum error_code *out_error)
{
    if (!ctx->booted && ctx->view.map->keyspace_count == 0) {
        *out_error = ERROR_CLUSTERDOWN;
        return "this node is not a member of a cluster yet; see /status";
    }
    *out_error = ERROR_ERR;
    return id == KEYSPACE_NONE
               ? "there is no keyspace of number 0; SELECT another one: `quorate keyspace list` "
                 "shows them"
               : "the keyspace was dropped; nothing was done. SELECT another one: `quorate "
                 "keyspace list` shows them";
}

static const struct placement *placement_of(const struct node_context *ctx, keyspace_id keyspace)
{
    const struct placement *placement = view_placement(&ctx->view, keyspace);
    Q_CHECK(placement != NULL);
    return placement;
}

group_id node_group_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    return view_group_of_key(&ctx->view, keyspace, key);
}

group_id node_group_of_slot(const struct node_context *ctx, keyspace_id keyspace, uint16_t slot)
{
    return view_group_of_slot(&ctx->view, keyspace, slot);
}

bool keyspace_crosses_shards(const struct cluster_keyspace *keyspace)
{
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           !keyspace->refuses_cross_shard;
}

bool keyspace_has_slot_rule(const struct cluster_keyspace *keyspace)
{
    return keyspace_has_several_shards(keyspace) && !keyspace_crosses_shards(keyspace);
}

uint64_t node_point_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    return keyspace_has_several_shards(node_keyspace(ctx, keyspace))
               ? placement_point_of_key(placement_of(ctx, keyspace), key)
               : 0;
}

void keyspace_note_cross_slot(struct router *router, keyspace_id id)
{
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, id);
    if (keyspace != NULL && !keyspace->has_cross_slot) {
        router->cross_slot = keyspace->id;
    }
}

keyspace_id keyspace_take_cross_slot(struct router *router)
{
    const keyspace_id id = router->cross_slot;
    router->cross_slot = KEYSPACE_NONE;
    return id;
}

static void watch_for_cross_slot(struct router *router,
                                 const struct cluster_keyspace *keyspace,
                                 const struct node_request *whole)
{
    const struct request *request = &whole->request;
    const bool has_many = request->op == OP_EXEC || key_spec_has_many(&op_infos[request->op].keys);
    if (!has_many || keyspace->has_cross_slot || request_splits(request) ||
        whole->destination != KEYSPACE_NONE) {
        return;
    }
    struct same_point keys = {.placement = placement_of(router->ctx, keyspace->id)};
    if (keys.placement->shard_count <= 1 &&
        !request_all_keys(request, router->ctx->args, REQUEST_ARGS_MAX, same_point_visit, &keys)) {
        keyspace_note_cross_slot(router, request->keyspace);
    }
}

/* Answers OP_NOTHING in a cluster without shards. */
Q_NOINLINE static bool answer_nothing(const struct node_context *ctx, struct node_request *request)
{
    if (!ctx->booted) {
        enum error_code error = ERROR_NONE;
        const char *text = node_keyspace_missing(ctx, KEYSPACE_NONE, &error);
        request_refuse_unsubmitted(request, error, text);
        return false;
    }
    struct buf reply = {0};
    reply_status(&reply, "OK");
    request_move(request, REQUEST_DONE);
    request_answer(request, ERROR_NONE, buf_bytes(&reply));
    buf_deinit(&reply);
    return false;
}

bool keyspace_is_leaderless(const struct node_context *ctx, keyspace_id id)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, id);
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
}

/* In the log of a leaderless shard, a record without a key is not a write. */
static bool writes_empty_key(const struct request *request)
{
    const struct key_spec *keys = &op_infos[request->op].keys;
    const bool has_several = key_spec_has_many(keys);
    const size_t step = keys->step > 1 ? (size_t)keys->step : 1;
    for (size_t i = 0; i < request->arg_count && (i == 0 || has_several); i += step) {
        if (request->args[i].size == 0) {
            return op_writes(request->op);
        }
    }
    return false;
}

/* Why the keyspace does not support the command; NULL if it does. */
static const char *why_not(const struct cluster_keyspace *keyspace, const struct request *request)
{
    if (request_is_about_siblings(request->op) && !keyspace->keeps_siblings) {
        return "this keyspace keeps no siblings: make one with quorate keyspace create NAME "
               "--conflicts siblings";
    }
    if (request->op == OP_RESTORE && keyspace->engine != CLUSTER_ENGINE_LEADERLESS) {
        return "Q.RESTORE is for leaderless keyspaces";
    }
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        const char *why = request_needs_order(request);
        return why == NULL && writes_empty_key(request)
                   ? "a key in a leaderless keyspace cannot be empty; nothing was done"
                   : why;
    }
    return NULL;
}

Q_NOINLINE static void refuse_version(const struct node_context *ctx,
                                      struct node_request *request,
                                      enum op op,
                                      uint16_t version)
{
    if (!ctx->booted) {
        request_refuse_unsubmitted(request, ERROR_CLUSTERDOWN,
                                   "the cluster has not formed yet; see /status");
        return;
    }
    char text[128];
    (void)snprintf(text, sizeof text,
                   "%s needs cluster version %u: run `quorate upgrade finalize` first",
                   op_infos[op].name, (unsigned)version);
    request_refuse_unsubmitted(request, ERROR_ERR, text);
}

/* The version gate: the previous release could neither read the request nor apply it. */
static bool is_understood(const struct node_context *ctx, struct node_request *request)
{
    enum op op = OP_NOTHING;
    const uint16_t version = request_cluster_version(&request->request, &op);
    if (version > CLUSTER_VERSION_MIN && !node_has_version(ctx, version)) {
        refuse_version(ctx, request, op, version);
        return false;
    }
    return true;
}

bool keyspace_admits(struct router *router, struct node_request *request)
{
    const enum op op = request->request.op;
    if (op == OP_NOTHING) {
        return router->ctx->view.map->shard_count > 0 || request->request.b != 0 ||
               answer_nothing(router->ctx, request);
    }
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, request->request.keyspace);
    if (keyspace == NULL) {
        enum error_code error = ERROR_NONE;
        const char *text = node_keyspace_missing(router->ctx, request->request.keyspace, &error);
        request_refuse_unsubmitted(request, error, text);
        return false;
    }
    request->is_guarded = !request->is_of_restore;
    if (restore_guard_is_needed(router) && restore_guard_refuses(router, request)) {
        return false;
    }
    const char *why = why_not(keyspace, &request->request);
    if (why != NULL) {
        request_refuse_unsubmitted(request, ERROR_ERR, why);
        return false;
    }
    if (op_has(op, COMMAND_OF_SLOT) && !placement_has_whole_slots(keyspace)) {
        request_refuse_unsubmitted(
            request, ERROR_ERR,
            placement_has_prefixes(keyspace)
                ? SLOTS_ARE_SPLIT
                : "this keyspace is not placed by hash slots: ask for a keyspace "
                  "that is, or use SCAN");
        return false;
    }
    watch_for_cross_slot(router, keyspace, request);
    return is_understood(router->ctx, request);
}

group_id keyspace_group_of(const struct node_context *ctx, const struct request *request)
{
    if (request->op == OP_NOTHING && request->b != 0) {
        return CLUSTER_GROUP_ROOT; /* It confirms a change of users (front/acl/revocation.h). */
    }
    if (request->op == OP_NOTHING) {
        Q_CHECK(ctx->view.map->shard_count > 0);
        return ctx->view.map->shards[0].group;
    }
    if (op_has(request->op, COMMAND_OF_SLOT)) {
        return node_group_of_slot(ctx, request->keyspace, (uint16_t)request->a);
    }
    if (request->arg_count > 0 && request->op != OP_SCAN) {
        return node_group_of_key(ctx, request->keyspace, request_first_key(request));
    }
    return placement_of(ctx, request->keyspace)->points[0].group;
}
