#include "node/control/health/availability.h"

#include "node/control/health/reachability.h"
#include "node/node.h"

size_t shard_replicas_needed(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const size_t majority = (size_t)shard->replicas.count / 2 + 1;
    if (!cluster_shard_is_leaderless(map, shard)) {
        return majority;
    }
    const enum cluster_level level = cluster_map_keyspace(map, shard->keyspace)->level;
    if (level == CLUSTER_LEVEL_ALL) {
        return shard->replicas.count;
    }
    return level == CLUSTER_LEVEL_QUORUM ? majority : 1;
}

size_t shard_replicas_running(const struct node *node, const struct cluster_shard *shard)
{
    size_t count = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        count += node_is_up(node, id) || node_is_cut_off(node, id);
    }
    return count;
}

bool shard_is_available(const struct node *node, const struct cluster_shard *shard)
{
    return shard_replicas_running(node, shard) >= shard_replicas_needed(node_map(node), shard);
}

size_t keyspace_unavailable_count(const struct node *node, keyspace_id keyspace)
{
    const struct cluster_map *map = node_map(node);
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        count += map->shards[i].keyspace == keyspace && !shard_is_available(node, &map->shards[i]);
    }
    return count;
}
