#include "node/control/health/tolerance.h"

#include "core/cluster/processes.h"
#include "node/context/facts.h"
#include "node/control/health/availability.h"
#include "node/control/state.h"

static size_t count_needed(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const size_t majority = (size_t)shard->replicas.count / 2 + 1;
    const size_t by_level = shard_replicas_needed(map, shard);
    return by_level > majority ? by_level : majority;
}

/* Uses the replication factor if there is one, because the target may be too small while the
 * planner has no free node. */
static size_t count_wanted(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    const bool has_factor = shard->group != CLUSTER_GROUP_ROOT &&
                            keyspace->replication != CLUSTER_RF_ALL &&
                            keyspace->replication != CLUSTER_RF_GIVEN;
    return has_factor ? keyspace->replication : shard->target.count;
}

bool shard_is_in_use(const struct cluster_map *map, const struct cluster_shard *shard)
{
    return shard->group == CLUSTER_GROUP_ROOT ||
           cluster_map_keyspace(map, shard->keyspace)->succeeds == KEYSPACE_NONE;
}

bool node_replica_is_current(const struct control *control,
                             const struct cluster_shard *shard,
                             node_id id)
{
    return node_replica_health(control, shard, id).state == REPLICA_CURRENT;
}

struct fault_tolerance node_fault_tolerance(const struct control *control)
{
    const struct cluster_map *map = node_map(control->ctx);
    struct fault_tolerance tolerance = {.may_fail = CLUSTER_REPLICAS_MAX};
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        if (!shard_is_in_use(map, shard)) {
            continue;
        }
        size_t current = 0;
        for (size_t j = 0; j < shard->replicas.count; j++) {
            const enum replica_state state =
                node_replica_health(control, shard, shard->replicas.nodes[j]).state;
            /* A node without peers makes no reports. */
            current +=
                state == REPLICA_CURRENT || (state == REPLICA_UNREPORTED && map->node_count == 1);
            tolerance.behind += state != REPLICA_CURRENT && state < REPLICA_UNREPORTED;
        }
        tolerance.degraded += current < count_wanted(map, shard);
        const int spare = (int)current - (int)count_needed(map, shard);
        if (spare < tolerance.may_fail) {
            tolerance.may_fail = spare > 0 ? spare : 0;
        }
    }
    return tolerance;
}

bool nodes_stop_together(const struct control *control, node_id a, node_id b)
{
    return cluster_same_process(node_map(control->ctx), a, b);
}

bool shard_needs_node(const struct control *control,
                      const struct cluster_shard *shard,
                      node_id id,
                      struct shard_margin *out_margin)
{
    const struct cluster_map *map = node_map(control->ctx);
    /* A node in the target may already be a voter before the map says so. */
    if (!shard_is_in_use(map, shard) || (!cluster_members_have_process(map, &shard->replicas, id) &&
                                         !cluster_members_have_process(map, &shard->target, id))) {
        return false;
    }
    *out_margin = (struct shard_margin){.needed = count_needed(map, shard)};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id other = shard->replicas.nodes[i];
        out_margin->current +=
            !cluster_same_process(map, other, id) && node_replica_is_current(control, shard, other);
    }
    return out_margin->current < out_margin->needed;
}
