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

size_t cluster_leader_order(const struct cluster_map *map,
                            const struct cluster_shard *shard,
                            struct cluster_members *out_order)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    node_id *nodes = out_order->nodes;
    size_t in_zone = 0;
    *out_order = shard->replicas;
    for (size_t i = 0; i < out_order->count; i++) {
        const node_id id = nodes[i];
        if (cluster_is_in_leader_zone(map, keyspace, id)) {
            memmove(nodes + in_zone + 1, nodes + in_zone, (i - in_zone) * sizeof id);
            nodes[in_zone++] = id;
        }
    }
    return in_zone;
}

bool cluster_is_in_leader_zone(const struct cluster_map *map,
                               const struct cluster_keyspace *keyspace,
                               node_id id)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    return keyspace != NULL && keyspace->leader_zone.text[0] != '\0' && node != NULL &&
           memcmp(&node->zone, &keyspace->leader_zone, sizeof node->zone) == 0;
}
