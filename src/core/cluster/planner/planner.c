/* Runs the steps of one plan (planner.h). A node's "place" is its index in map->nodes. A shard's
 * abandoned nodes are those that may still hold its data from a target that was given up. */
#include "core/cluster/planner/planner.h"

#include "base/check.h"
#include "core/cluster/abandoned.h"
#include "core/cluster/epoch.h"
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

bool planner_is_full(const struct planner *planner)
{
    return planner->plan->target_count == PLANNER_TARGETS_MAX;
}

bool planner_is_busy(const struct planner *planner, size_t place)
{
    return planner->moves[place] >= planner->view->moves_max;
}

bool planner_may_place(const struct planner *planner, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(planner->map, shard->keyspace);
    Q_CHECK(keyspace != NULL);
    return keyspace->replication != CLUSTER_RF_GIVEN;
}

size_t planner_replication(const struct planner *planner, const struct cluster_keyspace *keyspace)
{
    if (keyspace->replication != CLUSTER_RF_ALL) {
        return keyspace->replication;
    }
    return planner->size < CLUSTER_REPLICAS_MAX ? planner->size : CLUSTER_REPLICAS_MAX;
}

size_t planner_replicas(const struct planner *planner, const struct cluster_shard *shard)
{
    return planner_may_place(planner, shard)
               ? planner_replication(planner, cluster_map_keyspace(planner->map, shard->keyspace))
               : shard->replicas.count;
}

size_t planner_zone_limit(const struct planner *planner,
                          const struct cluster_shard *shard,
                          size_t wanted)
{
    const bool has_limit = zones_rule_is_required(planner->map, shard) &&
                           (zone_sizes_fit(&planner->zones, wanted) ||
                            zones_are_spanned(planner->map, &shard->replicas));
    return has_limit ? wanted / 2 : 0;
}

bool planner_breaks_span(const struct planner *planner,
                         const struct cluster_shard *shard,
                         const struct cluster_members *members)
{
    return zones_rule_binds(planner->map, shard) && !zones_are_spanned(planner->map, members);
}

/* Counts a move for each node that is in only one of the two sets. */
static void count_moves(struct planner *planner,
                        const struct cluster_members *a,
                        const struct cluster_members *b)
{
    for (size_t i = 0; i < a->count; i++) {
        if (!cluster_members_have(b, a->nodes[i])) {
            planner->moves[spread_place(&planner->spread, a->nodes[i])]++;
        }
    }
    for (size_t i = 0; i < b->count; i++) {
        if (!cluster_members_have(a, b->nodes[i])) {
            planner->moves[spread_place(&planner->spread, b->nodes[i])]++;
        }
    }
}

/* Whether the list of abandoned nodes has room for that target, whether it is later reached or
 * given up. */
static bool has_room_for(const struct cluster_shard *shard, const struct cluster_members *members)
{
    struct cluster_members abandoned;
    return abandoned_after_retarget(shard, members, &abandoned) &&
           abandoned_has_room(&abandoned, &shard->replicas, members) &&
           abandoned_has_room(&abandoned, members, &shard->replicas);
}

bool planner_must_go_back(const struct planner *planner,
                          const struct cluster_shard *shard,
                          const struct cluster_members *members)
{
    return !has_room_for(shard, members) && !planner_cannot_reach(planner, shard);
}

void planner_propose(struct planner *planner,
                     const struct cluster_shard *shard,
                     const struct cluster_members *members)
{
    Q_CHECK(!planner_is_full(planner) && members->count > 0);
    if (planner_must_go_back(planner, shard, members)) {
        if (cluster_members_same(&shard->target, &shard->replicas)) {
            return;
        }
        members = &shard->replicas;
    }
    planner->plan->targets[planner->plan->target_count++] =
        (struct planner_target){.group = shard->group,
                                .made_for = shard->changed,
                                .epoch = shard->epoch,
                                .members = *members};
    count_moves(planner, &shard->replicas, members);
    if (shard->group != CLUSTER_GROUP_ROOT) {
        planner->is_settled[shard - planner->map->shards] = false;
    }
}

static size_t count_staying(const struct cluster_map *map)
{
    const size_t count = cluster_count_staying(map);
    return count > 0 ? count : 1;
}

static void begin_plan(struct planner *planner)
{
    const struct cluster_map *map = planner->map;
    const struct planner_view *view = planner->view;
    bool is_given_up[CLUSTER_NODES_MAX];
    for (size_t i = 0; i < map->node_count; i++) {
        planner->is_dead[i] =
            view->silent_ms[i] >= view->dead_after_ms || cluster_node_is_lost(&map->nodes[i]);
        planner->is_silent[i] = planner->is_dead[i] || view->is_unresponsive[i];
        is_given_up[i] = view->replace_after_ms > 0 && view->silent_ms[i] >= view->replace_after_ms;
    }
    planner->size = count_staying(map);
    zone_sizes_count_staying(map, &planner->zones);
    spread_init(&planner->spread, map, planner->is_silent, is_given_up);
    spread_count(&planner->spread, KEYSPACE_NONE);
    planner->has_suspect = false;
    for (size_t i = 0; i < map->node_count; i++) {
        planner->has_suspect |=
            planner->spread.nodes[i].may_keep && planner->is_silent[i] && !planner->is_dead[i];
    }
    memset(planner->moves, 0, sizeof planner->moves);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        planner->is_settled[i] = !cluster_shard_is_moving(shard);
        /* A move that waits for a silent node must not hold up the others. */
        if (!planner->is_settled[i] && !planner_is_stalled(planner, shard) &&
            !planner_cannot_reach(planner, shard)) {
            count_moves(planner, &shard->replicas, &shard->target);
        }
    }
}

static size_t count_misplaced(const struct planner *planner, const struct cluster_shard *shard)
{
    size_t count = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const size_t place = spread_place(&planner->spread, shard->replicas.nodes[i]);
        count += !planner->spread.nodes[place].may_keep;
    }
    return count;
}

static void count_progress(struct planner *planner)
{
    const struct cluster_map *map = planner->map;
    size_t misplaced = count_misplaced(planner, &map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const size_t wanted = planner_replicas(planner, shard);
        misplaced += count_misplaced(planner, shard);
        misplaced += wanted > shard->replicas.count ? wanted - shard->replicas.count : 0;
    }
    planner->plan->misplaced = misplaced;
}

/* The map records a replacement only as a link from the new node to the old node (`replaces`). The
 * old node stays while that link is needed: until the new node is normal and, in a chain of
 * replacements, until the node that it replaced has left. */
static bool is_link_needed(const struct cluster_map *map, const struct cluster_node *old)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replaces == old->id) {
            return map->nodes[i].state == CLUSTER_NODE_JOINING || old->replaces != NODE_NONE;
        }
    }
    return false;
}

static void let_leave(struct planner *planner)
{
    const struct cluster_map *map = planner->map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        if (node->state == CLUSTER_NODE_REMOVING && cluster_next_cell(map, node, NULL) == NULL &&
            !is_link_needed(map, node) && cluster_map_node_load(map, node->id) == 0) {
            planner->plan->leaves[planner->plan->leave_count++] = node->id;
        }
    }
}

void planner_plan(const struct cluster_map *map,
                  const struct planner_view *view,
                  struct planner_plan *out_plan)
{
    Q_CHECK(map->version > 0 && view->dead_after_ms > 0 && view->moves_max > 0);
    struct planner planner;
    planner.map = map;
    planner.view = view;
    planner.plan = out_plan;
    out_plan->target_count = 0;
    out_plan->leave_count = 0;
    begin_plan(&planner);
    planner_label_nodes(&planner);
    planner_share_out(&planner);
    planner_vote(&planner);
    planner_repair(&planner);
    if (!planner.has_suspect) {
        planner_follow_ranks(&planner);
        planner_balance(&planner);
        planner_turn_leads(&planner);
    }
    count_progress(&planner);
    let_leave(&planner);
}

void planner_target_command(const struct planner_plan *plan,
                            size_t at,
                            struct cluster_command *out_command)
{
    Q_CHECK(at < plan->target_count);
    const struct planner_target *target = &plan->targets[at];
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_TARGET,
                                            .made_for = target->made_for,
                                            .group = target->group,
                                            .epoch = target->epoch,
                                            .members = target->members};
}

void planner_leave_command(const struct planner_plan *plan,
                           const struct cluster_map *map,
                           size_t at,
                           struct cluster_command *out_command)
{
    Q_CHECK(at < plan->leave_count);
    const struct cluster_node *node = cluster_map_node(map, plan->leaves[at]);
    Q_CHECK(node != NULL);
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                            .made_for = node->changed,
                                            .node = {.id = node->id, .state = CLUSTER_NODE_LEFT}};
}
