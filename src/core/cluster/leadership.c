#include "core/cluster/leadership.h"

static void move_forward(node_id *nodes, size_t from, size_t to)
{
    const node_id id = nodes[from];
    memmove(nodes + to + 1, nodes + to, (from - to) * sizeof id);
    nodes[to] = id;
}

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
        if (nodes[i] == shard->master) {
            move_forward(nodes, i, 0);
        }
    }
    for (size_t i = 0; i < out_order->count; i++) {
        if (cluster_is_in_leader_zone(map, keyspace, nodes[i])) {
            move_forward(nodes, i, in_zone++);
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
