#include "sim/fault/budget.h"

#include "base/os/heap.h"
#include "core/cluster/planner/planner.h"
#include "sim/fault/silent_corruption.h"
#include "sim/world/world.h"

size_t budget_damaged_count(const struct world *world)
{
    size_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        count += world->hosts[id].is_damaged;
    }
    return count;
}

static size_t present_count(const struct world *world)
{
    size_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        count += !world->hosts[id].is_absent;
    }
    return count;
}

static bool keeps_majority(const struct cluster_members *members, uint32_t lost)
{
    size_t left = 0;
    for (size_t i = 0; i < members->count; i++) {
        left += (node_bit(members->nodes[i]) & lost) == 0;
    }
    return left > members->count / 2u;
}

/* Whether the group keeps a quorum without the `lost` nodes: in its committed configuration, in
 * newer configurations in the replicas' logs, and in its target. */
static bool group_may_lose(const struct world *world, group_id group, uint32_t lost)
{
    const struct oracle *oracle = &world->oracles[group];
    const uint32_t rest = NODES_ALL & ~lost;
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, group);
    bool may = set_is_quorum(&oracle->configuration, rest) &&
               (shard == NULL || keeps_majority(&shard->target, lost));
    for (node_id id = 1; id <= world->options.node_count && may; id++) {
        const struct mirror *mirror = &oracle->mirrors[id];
        may = mirror->configuration_index <= oracle->configuration_index ||
              set_is_quorum(&mirror->configuration, rest);
    }
    return may;
}

/* Whether a majority of the nodes, and a quorum of each group, remain without the `lost` nodes. */
static bool may_lose(const struct world *world, uint32_t lost)
{
    const size_t count = present_count(world);
    if ((size_t)__builtin_popcount(lost) > (count - 1) / 2) {
        return false;
    }
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        const struct cluster_shard *shard =
            world_is_leaderless(world, group) ? cluster_map_shard(world->maps.map, group) : NULL;
        if ((world_has_group(world, group) && !group_may_lose(world, group, lost)) ||
            (shard != NULL && !keeps_majority(&shard->replicas, lost))) {
            return false;
        }
    }
    return true;
}

bool budget_is_sound(const struct world *world)
{
    bool found = false;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        found = found || host->is_damaged || host->is_condemned || host->is_outside ||
                host->damage.next != DAMAGE_NONE || host->damage.done != DAMAGE_NONE;
    }
    return !found;
}

/* Whether group 0 has no uncommitted entry and the planner has nothing left to do. Otherwise
 * replicas could be moved to a machine that is about to be lost, beyond the budget. */
static bool is_settled(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    const struct oracle *root = &world->oracles[CLUSTER_GROUP_ROOT];
    if (world->options.steward_every_us == 0) {
        return true;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].state == CLUSTER_NODE_JOINING ||
            map->nodes[i].state == CLUSTER_NODE_REMOVING) {
            return false;
        }
    }
    bool is_settled = map->version > 0 && admin_client_is_idle(world) && final_is_placed(world);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        is_settled = is_settled && root->mirrors[id].last_index <= root->committed_last;
    }
    if (!is_settled) {
        return false;
    }
    struct planner_plan *plan = heap_alloc(sizeof *plan);
    struct planner_view *view = heap_alloc(sizeof *view);
    view->dead_after_ms = 1;
    view->moves_max = PLANNER_MOVES_DEFAULT;
    planner_plan(map, view, plan);
    is_settled = plan->target_count == 0 && plan->leave_count == 0 && plan->misplaced == 0;
    heap_free(plan);
    heap_free(view);
    return is_settled;
}

/* Whether one of the host's replicas is quarantined. Its peers cannot count on it until its state
 * is replaced. */
static bool is_quarantined_anywhere(const struct world *world, const struct host *host)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        const uint64_t since_us = host->groups[group].fenced_since_us;
        if (since_us != FOREVER && since_us != 0) {
            return true;
        }
    }
    return false;
}

bool budget_may_damage(const struct world *world, const struct host *host)
{
    uint32_t lost = node_bit(host->id);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *other = &world->hosts[id];
        lost |= other->is_damaged || is_quarantined_anywhere(world, other) ? node_bit(id) : 0;
    }
    /* Only founding nodes are damaged: a node that joined later must join anew after losing its
     * disk, which is not checked. A sole founder is exempt too, because on an empty disk it would
     * found another cluster. */
    const bool is_founder =
        world->founder_count == 0 || (host->id <= world->founder_count && world->founder_count > 1);
    return is_founder && !host->is_absent && !corruption_is_in_copy(world) &&
           may_lose(world, lost) && is_settled(world);
}

void budget_damaged(struct host *host)
{
    host->is_damaged = true;
}

void budget_repaired(struct host *host)
{
    host->is_damaged = false;
}

bool budget_may_stay_broken(const struct world *world, const struct host *host)
{
    uint32_t lost = node_bit(host->id);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *other = &world->hosts[id];
        const bool is_lost =
            other->is_damaged || other->is_outside || is_quarantined_anywhere(world, other);
        lost |= is_lost ? node_bit(id) : 0;
    }
    return !host->is_absent && !corruption_is_in_copy(world) && may_lose(world, lost) &&
           is_settled(world);
}

bool budget_is_in_core(const struct world *world, node_id id)
{
    const struct host *host = &world->hosts[id];
    return !host->is_outside && !host->is_condemned && !host->is_absent;
}

node_id budget_choose_host(const struct world *world, struct prng *prng)
{
    node_id up[SIM_NODES_MAX];
    size_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const bool is_fit = world->phase == PHASE_FIRE || budget_is_in_core(world, id);
        if (world->hosts[id].node != NULL && is_fit) {
            up[count++] = id;
        }
    }
    return count == 0 ? NODE_NONE : up[prng_below(prng, count)];
}
