#include "node/control/map/removal.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/planner/last_replica.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/map_group.h"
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

/* Whether a client has deleted the shard's keyspace. Only the `stored` map still has the shard. */
static bool was_deleted(const struct node_context *ctx,
                        const struct cluster_map *stored,
                        group_id group)
{
    const keyspace_id id = cluster_map_shard(stored, group)->keyspace;
    return cluster_map_keyspace(stored, id)->succeeds == KEYSPACE_NONE &&
           cluster_map_keyspace(ctx->view.map, id) == NULL;
}

/* `self` is NULL if the node has left the map. */
static bool loses_replica(const struct leaderless_replica *replica, const struct cluster_node *self)
{
    const struct node_context *ctx = replica->ctx;
    if ((self != NULL && groups_keeps_replica(ctx, replica->group)) ||
        !may_hold_unique_writes(replica, self == NULL)) {
        return false;
    }
    /* The removal that dropped the replica may have been cancelled since. */
    return self == NULL || self->state == CLUSTER_NODE_REMOVING ||
           cluster_map_shard(ctx->view.map, replica->group) != NULL ||
           cluster_map_awaited(ctx->view.map, self->nonce) != NULL;
}

/* Finds the replicas whose writes would be lost, and returns their number. Without the `stored`
 * map, it only counts, and includes those of deleted keyspaces. */
static size_t find_lost(const struct control *control,
                        const struct cluster_node *self,
                        const struct cluster_map *stored,
                        struct leaderless_replica **out_replicas)
{
    size_t count = 0;
    for (size_t i = 0; i < groups_route_count(control->groups); i++) {
        struct leaderless_replica *replica = groups_route_at(control->groups, i)->leaderless;
        if (replica == NULL || !loses_replica(replica, self)) {
            continue;
        }
        if (stored == NULL) {
            count++;
        } else if (!was_deleted(control->ctx, stored, replica->group)) {
            out_replicas[count++] = replica;
        }
    }
    return count;
}

/* Saves the replicas that `self` loses, or all if it is NULL. `cluster_id` has dropped them. The
 * file of an awaited node may be empty, and then only ends the wait. */
static int save_writes(struct control *control,
                       const struct cluster_node *self,
                       uint64_t cluster_id)
{
    struct node_context *ctx = control->ctx;
    const struct cluster_map *map = ctx->view.map;
    const bool has_map = cluster_id == map->cluster_id;
    const bool is_awaited = has_map ? cluster_map_awaited(map, ctx->identity.nonce) != NULL
                                    : node_has_version(ctx, CLUSTER_VERSION_8);
    struct handover_head head = {
        .source = {ctx->identity.nonce, cluster_id, has_map ? map->version : 0, self == NULL}};
    for (size_t i = 0; i < map->node_count && head.member_count < HANDOVER_MEMBERS_MAX; i++) {
        if (map->nodes[i].id != ctx->self && !cluster_node_is_lost(&map->nodes[i])) {
            head.members[head.member_count++] = map->nodes[i].peer;
        }
    }
    struct leaderless_replica **replicas =
        heap_alloc(groups_route_count(control->groups) * sizeof(void *) + 1);
    struct view stored;
    view_init(&stored);
    int err = view_load(&stored, ctx->files);
    const size_t count = err == Q_OK ? find_lost(control, self, stored.map, replicas) : 0;
    if (err == Q_OK && (count > 0 || (is_awaited && has_map))) {
        err = handover_file_store(ctx, &head, is_awaited, stored.map, replicas, count);
        handover_start(control);
    }
    view_deinit(&stored);
    heap_free(replicas);
    return err;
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

/* Goes back to the stored map, which fits the node's replicas, until removal_tick. */
static void begin_leaving(struct control *control)
{
    struct node_context *ctx = control->ctx;
    struct view stored;
    view_init(&stored);
    const int err = view_load(&stored, ctx->files);
    if (err == Q_OK && stored.map->version > 0) {
        control->metadata->last_map = map_new();
        cluster_map_copy(control->metadata->last_map, ctx->view.map);
        view_replace(&ctx->view, stored.map);
        ctx->is_leaving = true;
    } else {
        stop_for_good(ctx, true);
    }
    view_deinit(&stored);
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

int removal_start(struct control *control, char *error, size_t error_size)
{
    struct node_context *ctx = control->ctx;
    struct removal removal = {.awaits_invite = true}; /* Stands in for a damaged file. */
    const int err = ctx->options.is_in_jar ? Q_ENOTFOUND : removal_load(ctx->files, &removal);
    if (!ctx->options.is_in_jar) {
        handover_start(control);
    }
    if (ctx->failure != Q_OK) {
        (void)snprintf(error, error_size, "%s", ctx->failure_text);
        return ctx->failure;
    }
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
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_node *self = cluster_map_node(map, ctx->self);
    self = self != NULL && self->nonce == ctx->identity.nonce ? self : NULL;
    const bool is_saved = control->metadata->last_map != NULL;
    const bool loses_data = !is_saved && find_lost(control, self, NULL, NULL) > 0;
    /* A shard can drop a silent node long before it has left the map. The node then starts over
     * early, unless another shard needs it for its last replica. */
    const bool leaves = self == NULL || (loses_data && ctx->options.starts_over &&
                                         self->state == CLUSTER_NODE_REMOVING &&
                                         !last_replica_is_held_by(map, self, NULL));
    const bool ends_wait = leaves && !is_saved && !handover_is_pending(control) &&
                           cluster_map_awaited(map, ctx->identity.nonce) != NULL;
    const int err = loses_data || ends_wait
                        ? save_writes(control, leaves ? NULL : self, map->cluster_id)
                        : Q_OK;
    if (!leaves) {
        if (err != Q_OK) {
            node_fail(ctx, err, "saving the writes of a shard that has dropped this node failed");
        }
        return err != Q_OK;
    }
    if (err != Q_OK || ctx->options.starts_over) {
        stop_for_good(ctx, err != Q_OK);
    } else if (handover_is_pending(control)) {
        begin_leaving(control);
    } else if (handover_has_set_aside(control)) {
        stop_for_good(ctx, true);
    }
    return ctx->failure != Q_OK || ctx->is_leaving;
}

void removal_tick(struct control *control)
{
    if (removal_deadline(control) != UINT64_MAX && control->ctx->failure == Q_OK) {
        control->ctx->is_leaving = false;
        view_replace(&control->ctx->view, control->metadata->last_map);
        map_group_has_newer_map(control);
    }
}

uint64_t removal_deadline(const struct control *control)
{
    const struct node_context *ctx = control->ctx;
    return ctx->is_leaving && !handover_is_pending(control) ? ctx->now_ms : UINT64_MAX;
}

int removal_save_all(struct control *control, uint64_t cluster_id)
{
    return control->ctx->booted ? save_writes(control, NULL, cluster_id) : Q_OK;
}

int removal_note_expelled(struct node_context *ctx, bool keeps_data)
{
    return ctx->options.starts_over ? store_removal(ctx, ctx->view.map, keeps_data) : Q_OK;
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
