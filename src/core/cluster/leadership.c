#include "core/cluster/leadership.h"

bool cluster_node_evicts_leaders(const struct cluster_map *map, node_id id)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    return node != NULL && node->evicts_leaders;
}

node_id cluster_pinned_leader(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const bool is_in_force = cluster_members_have(&shard->replicas, shard->pinned_leader) &&
                             !cluster_node_evicts_leaders(map, shard->pinned_leader);
    return is_in_force ? shard->pinned_leader : NODE_NONE;
}
