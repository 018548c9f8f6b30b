#include "core/cluster/planner/last_replica.h"

size_t last_replica_survivors(const struct cluster_map *map,
                              const struct cluster_shard *shard,
                              const struct node_set *excluded)
{
    const struct cluster_members *filled = &shard->replicas;
    size_t count = 0;
    for (size_t i = 0; i < filled->count; i++) {
        const struct cluster_node *node = cluster_map_node(map, filled->nodes[i]);
        count += node->state != CLUSTER_NODE_REMOVING && !last_replica_is_given_up(map, node) &&
                 !node_set_has(excluded, node->id);
    }
    return count;
}

bool cluster_node_has_leaderless_replica(const struct cluster_map *map, node_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (cluster_members_have(&map->shards[i].replicas, id) &&
            cluster_shard_is_leaderless(map, &map->shards[i])) {
            return true;
        }
    }
    return false;
}

bool cluster_node_has_successor(const struct cluster_map *map, const struct cluster_node *node)
{
    return cluster_map_node_by_peer(map, cluster_address_bytes(&node->peer)) != node;
}

bool last_replica_is_given_up(const struct cluster_map *map, const struct cluster_node *node)
{
    const bool has_never_started = node->nonce == cluster_vacant_nonce(node->id);
    return node->is_given_up || has_never_started || cluster_node_is_lost(node) ||
           cluster_node_has_successor(map, node);
}

bool last_replica_is_held_by(const struct cluster_map *map,
                             const struct cluster_node *node,
                             const struct node_set *excluded)
{
    if (last_replica_is_given_up(map, node)) {
        return false;
    }
    struct node_set without = excluded != NULL ? *excluded : (struct node_set){0};
    (void)node_set_add(&without, node->id);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (cluster_members_have(&shard->replicas, node->id) &&
            cluster_shard_is_leaderless(map, shard) &&
            cluster_map_keyspace(map, shard->keyspace)->succeeds == KEYSPACE_NONE &&
            last_replica_survivors(map, shard, &without) == 0) {
            return true;
        }
    }
    return false;
}

bool last_replica_allows_empty_start(const struct cluster_map *map,
                                     const struct cluster_shard *shard,
                                     node_id asker)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (id != asker && !last_replica_is_given_up(map, cluster_map_node(map, id))) {
            return false;
        }
    }
    return true;
}
