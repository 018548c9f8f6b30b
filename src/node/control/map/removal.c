#include "node/control/map/removal.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/planner/last_replica.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/map/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"

#include <stdio.h>

static void explain_removal(const struct node_context *ctx, bool keeps_data, char *out, size_t size)
{
    (void)snprintf(out, size,
                   "this node has left the cluster %016llx: it was node %u, and that number is "
                   "never used again; its data directory %s, and an empty one can join as a new "
                   "node (--join)",
                   (unsigned long long)ctx->identity.cluster_id, ctx->identity.self,
                   keeps_data ? "may hold leaderless writes that no other node has (see Data set "
                                "aside in docs/guide/recovery.md)"
                              : "may be deleted unless it has data set aside in removed-*");
}

static int store_removal(struct node_context *ctx, const struct cluster_map *map, bool keeps_data)
{
    struct removal removal = {
        .cluster_id = map->cluster_id,
        .nonce = ctx->identity.nonce,
        .keeps_data = keeps_data,
        /* A node that took part in its removal must not undo it by joining again. */
        .awaits_invite = ctx->options.invited_only || ctx->has_seen_removal,
    };
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (member->state == CLUSTER_NODE_NORMAL && removal.member_count < REMOVAL_MEMBERS_MAX &&
            strcmp(member->peer.text, ctx->options.self) != 0) {
            removal.members[removal.member_count++] = member->peer;
        }
    }
    return removal_store(ctx->files, &removal);
}

/* ---- what a new map would delete ---- */

/* Whether a leaderless reshard has ended whose seal (the map version that stopped writes) is in
 * [first, last]. */
static bool has_resharded(const struct cluster_map *map, uint64_t first, uint64_t last)
{
    for (size_t i = 0; i < map->keyspace_count && first != 0; i++) {
        if (map->keyspaces[i].filled >= first && map->keyspaces[i].filled <= last) {
            return true;
        }
    }
    return false;
}

static bool may_hold_unique_writes(const struct leaderless_replica *replica, bool counts_partial)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct replica_life *life = &replica->life;
    if (replica_life_is_retired(life) || has_resharded(map, life->sealed, life->sealed)) {
        return false;
    }
    return replica->last > 0 && (counts_partial || replica_life_has_state(life) ||
                                 has_resharded(map, life->filled, UINT64_MAX));
}

/* Whether a client has deleted the shard's keyspace. Only the stored map still has the shard. */
static bool was_deleted(const struct node_context *ctx, group_id group)
{
    struct view stored;
    view_init(&stored);
    const struct cluster_shard *shard =
        view_load(&stored, ctx->files) == Q_OK ? cluster_map_shard(stored.map, group) : NULL;
    const bool is_deleted =
        shard != NULL &&
        cluster_map_keyspace(stored.map, shard->keyspace)->succeeds == KEYSPACE_NONE &&
        cluster_map_keyspace(ctx->view.map, shard->keyspace) == NULL;
    view_deinit(&stored);
    return is_deleted;
}

/* `self` is NULL if the node has left the map. */
static bool loses_replica(const struct leaderless_replica *replica, const struct cluster_node *self)
{
    const struct node_context *ctx = replica->ctx;
    if ((self != NULL && groups_keeps_replica(ctx, replica->group)) ||
        !may_hold_unique_writes(replica, self == NULL)) {
        return false;
    }
    if (cluster_map_shard(ctx->view.map, replica->group) != NULL) {
        return true; /* The removal that dropped it may have been cancelled since. */
    }
    return (self == NULL || self->state == CLUSTER_NODE_REMOVING) &&
           !was_deleted(ctx, replica->group);
}

static bool loses_data(const struct control *control, const struct cluster_node *self)
{
    for (size_t i = 0; i < groups_route_count(control->groups); i++) {
        const struct leaderless_replica *replica = groups_route_at(control->groups, i)->leaderless;
        if (replica != NULL && loses_replica(replica, self)) {
            return true;
        }
    }
    return false;
}

static void stop_for_good(struct node_context *ctx, bool keeps_data)
{
    char text[512] = "storing the file " REMOVAL_PATH " failed";
    const int err = store_removal(ctx, ctx->view.map, keeps_data);
    if (err == Q_OK) {
        explain_removal(ctx, keeps_data, text, sizeof text);
    }
    node_fail(ctx, err == Q_OK ? Q_EGONE : err, "%s", text);
}

static void stop_for_copy(struct node_context *ctx)
{
    const int err = removal_store_next_map(ctx->files, ctx->view.map);
    if (err != Q_OK) {
        node_fail(ctx, err, "storing the file " NEXT_MAP_PATH " failed");
        return;
    }
    node_fail(
        ctx, Q_EAGAIN,
        "a shard has dropped this node while it was away: the node restarts to set its data aside");
}

static void join_through_members(struct node_options *options, const struct removal *removal)
{
    options->await_invite = false;
    options->address_count = 0;
    options->contact_count = 0;
    for (size_t i = 0; i < removal->member_count; i++) {
        if (strcmp(removal->members[i].text, options->self) != 0) {
            (void)snprintf(options->contacts[options->contact_count++], NODE_ADDRESS_SIZE_MAX, "%s",
                           removal->members[i].text);
        }
    }
}

/* ---- the interface ---- */

void removal_enable_copies(struct control *control)
{
    control->metadata->can_copy_directory = true;
}

int removal_start(struct control *control, char *error, size_t error_size)
{
    struct node_context *ctx = control->ctx;
    struct removal removal = {.awaits_invite = true}; /* Stands in for a damaged file. */
    const int err = ctx->options.is_in_jar ? Q_ENOTFOUND : removal_load(ctx->files, &removal);
    if (err == Q_ENOTFOUND) {
        return Q_OK;
    }
    if (err != Q_OK && err != Q_ECORRUPT) {
        (void)snprintf(error, error_size,
                       "the file " REMOVAL_PATH " of the data directory cannot be read: %s",
                       err_text(err));
        return err;
    }
    if (removal_names(&removal, &ctx->identity)) {
        explain_removal(ctx, removal.keeps_data, error, error_size);
        return Q_EGONE;
    }
    if (ctx->identity.cluster_id != 0 || !(ctx->options.starts_over || removal.rejoins)) {
        return Q_OK;
    }
    control->removal = heap_alloc(sizeof removal);
    *control->removal = removal;
    ctx->options.never_founds = true;
    if (removal.rejoins) {
        join_through_members(&ctx->options, &removal);
    } else if (removal.awaits_invite) {
        ctx->options.await_invite = true;
        ctx->options.address_count = 0;
        ctx->options.contact_count = 0;
    }
    return Q_OK;
}

bool removal_follow_map(struct control *control)
{
    struct node_context *ctx = control->ctx;
    const struct cluster_node *self = cluster_map_node(ctx->view.map, ctx->self);
    const bool is_member = self != NULL && self->nonce == ctx->identity.nonce;
    const bool keeps_data = loses_data(control, is_member ? self : NULL);
    if (!keeps_data && (is_member || !ctx->options.starts_over)) {
        return false;
    }
    /* A shard can drop a silent node long before it has left the map. The node then starts over
     * early, unless another shard needs it for its last replica. */
    if (!is_member || (ctx->options.starts_over && self->state == CLUSTER_NODE_REMOVING &&
                       !last_replica_is_held_by(ctx->view.map, self, NULL))) {
        stop_for_good(ctx, keeps_data);
        return true;
    }
    if (!control->metadata->can_copy_directory) {
        return false;
    }
    stop_for_copy(ctx);
    return true;
}

int removal_note_expelled(struct node_context *ctx)
{
    return ctx->options.starts_over ? store_removal(ctx, ctx->view.map, true) : Q_OK;
}

void removal_receive_map(struct node_context *ctx, struct bytes encoded)
{
    if (!ctx->options.starts_over || ctx->identity.cluster_id != 0) {
        return;
    }
    struct cluster_map *map = map_new();
    if (map_merge(map, encoded) == Q_OK &&
        cluster_node_left_with(map, ctx->identity.nonce) != NODE_NONE) {
        const int err = store_removal(ctx, map, false);
        node_fail(ctx, err == Q_OK ? Q_EGONE : err, "%s",
                  err == Q_OK ? "this node has left the cluster before its invitation arrived"
                              : "storing the file " REMOVAL_PATH " failed");
    }
    heap_free(map);
}

void removal_end(struct control *control)
{
    if (control->removal != NULL) {
        (void)whole_file_remove(control->ctx->files, REMOVAL_PATH); /* A member ignores the file. */
        heap_free(control->removal);
        control->removal = NULL;
    }
}

bool node_awaits_invite(const struct node_context *ctx)
{
    return ctx->options.await_invite;
}
