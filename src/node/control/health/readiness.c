#include "node/control/health/readiness.h"

#include "core/cluster/processes.h"
#include "core/cluster/zones.h"
#include "node/context/context.h"
#include "node/control/health/availability.h"
#include "node/control/health/local_status.h"
#include "node/control/health/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/shards.h"
#include "node/raft/replica.h"

#include <stdio.h>

/* Returns group 0 for `place` 0, and then the shards up to `place` map->shard_count. */
static const struct cluster_shard *group_at(const struct cluster_map *map, size_t place)
{
    return place == 0 ? &map->root : &map->shards[place - 1];
}

/* Whether too few of the shard's replicas run to elect a leader, or to fill another replica. */
static bool is_stalled(const struct control *control, const struct cluster_shard *shard)
{
    return cluster_shard_is_leaderless(control->ctx->view.map, shard)
               ? shard_replicas_running(control, shard) == 0
               : shard->group != CLUSTER_GROUP_ROOT && !shard_is_available(control, shard);
}

/* ---- replacement ---- */

/* Whether one of the shard's replicas is on `old`, or on another node of its process that leaves
 * with it. */
static bool relies_on(const struct cluster_map *map, const struct cluster_shard *shard, node_id old)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (cluster_same_process(map, id, old) &&
            cluster_map_node(map, id)->state == CLUSTER_NODE_REMOVING) {
            return true;
        }
    }
    return false;
}

static bool has_taken_over(const struct control *control,
                           const struct cluster_node *cell,
                           char *out_reason)
{
    const struct cluster_map *map = control->ctx->view.map;
    if (cell->state == CLUSTER_NODE_JOINING) {
        (void)snprintf(out_reason, READINESS_TEXT_SIZE, "node %u is still joining", cell->id);
        return false;
    }
    /* Follow the chain of replacements: the predecessor may have died before it had taken over
     * itself. Ids decrease along the chain, so the loop ends. */
    size_t left = 0;
    node_id old = cell->replaces;
    while (old != NODE_NONE) {
        for (size_t i = 0; i <= map->shard_count; i++) {
            left += relies_on(map, group_at(map, i), old) && !is_stalled(control, group_at(map, i));
        }
        const struct cluster_node *before = cluster_map_node(map, old);
        old = before != NULL && before->replaces < old ? before->replaces : NODE_NONE;
    }
    if (left > 0) {
        (void)snprintf(out_reason, READINESS_TEXT_SIZE,
                       "node %u replaces node %u, whose replicas of %zu groups have not moved yet; "
                       "stop no other node until they have",
                       cell->id, cell->replaces, left);
    }
    return left == 0;
}

static bool process_has_taken_over(const struct control *control, char *out_reason)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *self = cluster_map_node(map, control->ctx->self);
    const struct cluster_node *first =
        self != NULL ? cluster_map_node_by_nonce(map, cluster_node_process(self)) : NULL;
    return (self == NULL || has_taken_over(control, self, out_reason)) &&
           (first == NULL || first == self || has_taken_over(control, first, out_reason));
}

/* ---- full strength ---- */

static bool all_normal_nodes_answer(const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].state == CLUSTER_NODE_NORMAL &&
            !node_may_answer(control, map->nodes[i].id)) {
            return false;
        }
    }
    return true;
}

/* Whether the group has too few replicas. Group 0 and keyspaces on all nodes are sized by the
 * number of normal nodes, so they shrink while a replacement joins. */
static bool is_short(const struct cluster_map *map,
                     const struct cluster_shard *shard,
                     size_t normal)
{
    if (shard->group == CLUSTER_GROUP_ROOT) {
        const size_t wanted = zones_voters_wanted(map, normal);
        return shard->replicas.count < wanted || shard->target.count < wanted;
    }
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    const size_t wanted = normal < CLUSTER_REPLICAS_MAX ? normal : CLUSTER_REPLICAS_MAX;
    return keyspace->replication == CLUSTER_RF_ALL && keyspace->succeeds == KEYSPACE_NONE &&
           (shard->replicas.count < wanted || shard->target.count < wanted);
}

static bool has_full_strength(const struct control *control, char *out_reason)
{
    const struct cluster_map *map = control->ctx->view.map;
    if (!all_normal_nodes_answer(control) || !node_sees_majority(control)) {
        return true; /* Growing may need a node that is down. */
    }
    const size_t normal = cluster_map_normal_count(map);
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = group_at(map, i);
        if (is_short(map, shard, normal)) {
            (void)snprintf(out_reason, READINESS_TEXT_SIZE,
                           "group %u%s does not have all its replicas yet", shard->group,
                           i == 0 ? " (the cluster map)" : "");
            return false;
        }
    }
    return true;
}

/* ---- catching up ---- */

static bool is_behind(const struct control *control, const struct cluster_shard *shard)
{
    if (!cluster_members_have(&shard->replicas, control->ctx->self) || is_stalled(control, shard)) {
        return false;
    }
    if (shard->group == CLUSTER_GROUP_ROOT && !node_sees_majority(control)) {
        return false; /* Keys are served without the map's group. */
    }
    if (cluster_shard_is_leaderless(control->ctx->view.map, shard)) {
        const struct leaderless_replica *leaderless =
            groups_leaderless(control->groups, shard->group);
        const bool is_used =
            cluster_map_keyspace(control->ctx->view.map, shard->keyspace)->succeeds ==
            KEYSPACE_NONE;
        return is_used && (leaderless == NULL || !leaderless_has_state(leaderless));
    }
    const struct replica *replica = groups_replica(control->groups, shard->group);
    return replica == NULL || !replica_is_usable(replica) || replica_age_ms(replica) == UINT64_MAX;
}

static bool has_caught_up(const struct control *control, char *out_reason)
{
    const struct cluster_map *map = control->ctx->view.map;
    size_t behind = 0;
    group_id first = 0;
    for (size_t i = 0; i <= map->shard_count; i++) {
        if (is_behind(control, group_at(map, i))) {
            first = behind == 0 ? group_at(map, i)->group : first;
            behind++;
        }
    }
    if (behind > 0) {
        (void)snprintf(out_reason, READINESS_TEXT_SIZE,
                       "%zu replicas on this node have not caught up since its start, the first is "
                       "of group %u",
                       behind, first);
    }
    return behind == 0;
}

bool node_is_ready(struct control *control, bool is_local, char out_reason[READINESS_TEXT_SIZE])
{
    out_reason[0] = '\0';
    struct readiness *latched = &control->health->readiness;
    if (!process_has_taken_over(control, out_reason)) {
        *latched = (struct readiness){0};
        return false;
    }
    latched->has_full_strength =
        latched->has_full_strength || has_full_strength(control, out_reason);
    if (!latched->has_full_strength || is_local) {
        return latched->has_full_strength;
    }
    latched->has_caught_up = latched->has_caught_up || has_caught_up(control, out_reason);
    return latched->has_caught_up;
}

bool node_awaits_keys(const struct control *control, const struct cluster_shard *shard)
{
    const struct node_context *ctx = control->ctx;
    bool is_placed_here = false;
    bool can_finish_move = node_sees_majority(control);
    for (size_t i = 0; i < shard->target.count; i++) {
        const struct cluster_node *member = cluster_map_node(ctx->view.map, shard->target.nodes[i]);
        const bool is_here = strcmp(member->peer.text, ctx->options.self) == 0;
        is_placed_here = is_placed_here || is_here;
        can_finish_move = can_finish_move && (is_here || node_may_answer(control, member->id));
    }
    const struct leaderless_replica *replica = groups_leaderless(control->groups, shard->group);
    return is_placed_here &&
           (replica == NULL || (!leaderless_has_state(replica) && !successor_is(replica)) ||
            (can_finish_move && !cluster_members_have(&shard->replicas, ctx->self)));
}
