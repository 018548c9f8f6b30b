/* The planner's queries about a group's members: which are alive, and which node replaces which. */
#include "core/cluster/epoch.h"
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

size_t planner_place(const struct planner *planner,
                     const struct cluster_members *members,
                     size_t at)
{
    return spread_place(&planner->spread, members->nodes[at]);
}

void planner_drop_member(struct cluster_members *members, size_t at)
{
    members->count--;
    memmove(&members->nodes[at], &members->nodes[at + 1],
            (members->count - at) * sizeof members->nodes[0]);
    members->nodes[members->count] = NODE_NONE;
}

/* The number of members that are up beyond a majority. Negative without a majority. */
static int count_spare(const struct planner *planner,
                       const struct cluster_members *members,
                       const bool *is_down)
{
    int up = 0;
    for (size_t i = 0; i < members->count; i++) {
        up += !is_down[planner_place(planner, members, i)];
    }
    return up - (members->count / 2 + 1);
}

bool planner_has_majority(const struct planner *planner,
                          const struct cluster_members *members,
                          const bool *is_down)
{
    return count_spare(planner, members, is_down) >= 0;
}

bool planner_weakens(const struct planner *planner,
                     const struct cluster_members *from,
                     const struct cluster_members *to)
{
    const int spare = count_spare(planner, to, planner->is_silent);
    return spare < count_spare(planner, from, planner->is_silent) && spare < (to->count - 1) / 2;
}

size_t planner_replacer(const struct planner *planner, node_id old)
{
    const struct cluster_map *map = planner->map;
    const struct cluster_node *lost = cluster_map_node(map, old);
    if (cluster_node_is_lost(lost)) {
        /* Intermediate replacements were lost before they took over, and may have left the map, so
         * search by address. */
        const struct cluster_node *last =
            cluster_map_node_by_peer(map, cluster_address_bytes(&lost->peer));
        if (last->state != CLUSTER_NODE_REMOVING && last != lost) {
            return (size_t)(last - map->nodes);
        }
    }
    /* A chain has fewer links than there are nodes. */
    for (size_t links = 0; links < map->node_count; links++) {
        size_t place = 0;
        while (place < map->node_count && map->nodes[place].replaces != old) {
            place++;
        }
        if (place == map->node_count) {
            break;
        }
        if (map->nodes[place].state != CLUSTER_NODE_REMOVING) {
            return place;
        }
        old = map->nodes[place].id;
    }
    return SPREAD_NOBODY;
}

bool planner_may_join(const struct planner *planner,
                      const struct cluster_members *others,
                      size_t place)
{
    const struct spread *spread = &planner->spread;
    return !cluster_members_have_process(planner->map, others, planner->map->nodes[place].id) &&
           spread_has_room(spread, place,
                           spread_in_zone(spread, others, spread->nodes[place].zone));
}

bool planner_is_stalled(const struct planner *planner, const struct cluster_shard *shard)
{
    const struct cluster_members *replicas = &shard->replicas;
    if (planner_has_majority(planner, replicas, planner->is_silent)) {
        return false;
    }
    if (!cluster_shard_is_leaderless(planner->map, shard)) {
        return true;
    }
    /* A leaderless move needs half of the replicas, or all that are not being removed. */
    size_t live = 0;
    bool awaits_one = false;
    for (size_t i = 0; i < replicas->count; i++) {
        const size_t place = planner_place(planner, replicas, i);
        const struct cluster_node *node = &planner->map->nodes[place];
        live += !planner->is_silent[place];
        awaits_one |= planner->is_silent[place] && node->state != CLUSTER_NODE_REMOVING &&
                      !cluster_node_is_lost(node);
    }
    return 2 * live < replicas->count && (awaits_one || live == 0);
}

static bool may_resume_refill(const struct planner *planner,
                              const struct cluster_shard *shard,
                              size_t place)
{
    return shard->group != CLUSTER_GROUP_ROOT &&
           planner->view->silent_ms[place] < planner->view->refill_grace_ms[place] &&
           !cluster_node_is_lost(&planner->map->nodes[place]);
}

bool planner_target_is_lost(const struct planner *planner, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->target.count; i++) {
        const size_t place = planner_place(planner, &shard->target, i);
        const bool is_gone = planner->is_dead[place] && !may_resume_refill(planner, shard, place);
        if ((is_gone || !planner->spread.nodes[place].may_keep) &&
            !cluster_members_have(&shard->replicas, shard->target.nodes[i])) {
            return true;
        }
    }
    return !planner_has_majority(planner, &shard->target, planner->is_dead) &&
           planner_has_majority(planner, &shard->replicas, planner->is_dead) &&
           !cluster_shard_is_leaderless(planner->map, shard);
}

bool planner_has_dead_leaver(const struct planner *planner, const struct cluster_members *members)
{
    bool has = false;
    for (size_t i = 0; i < members->count; i++) {
        const size_t place = planner_place(planner, members, i);
        has |= planner->is_dead[place] && !planner->spread.nodes[place].may_keep;
    }
    return has;
}

bool planner_cannot_reach(const struct planner *planner, const struct cluster_shard *shard)
{
    return cluster_shard_is_moving(shard) && !cluster_shard_is_leaderless(planner->map, shard) &&
           planner_has_dead_leaver(planner, &shard->target);
}
