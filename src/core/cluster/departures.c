#include "core/cluster/departures.h"

#include "base/array.h"
#include "base/hash.h"
#include "core/cluster/epoch.h"
#include "core/cluster/map.h"

const struct cluster_awaited *cluster_map_awaited(const struct cluster_map *map, uint64_t nonce)
{
    for (size_t i = 0; i < map->awaited_count; i++) {
        if (map->awaited[i].nonce == nonce) {
            return &map->awaited[i];
        }
    }
    return NULL;
}

bool cluster_node_may_have_writes(const struct cluster_map *map, node_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (cluster_shard_names(&map->shards[i], id) &&
            cluster_shard_is_leaderless(map, &map->shards[i])) {
            return true;
        }
    }
    return false;
}

void cluster_map_await(struct cluster_map *map, node_id id)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    if (map->cluster_version < CLUSTER_VERSION_8 || cluster_node_is_lost(node) ||
        node->nonce == cluster_vacant_nonce(id)) {
        return;
    }
    const struct cluster_awaited *known = cluster_map_awaited(map, node->nonce);
    if (known != NULL) {
        map->awaited[known - map->awaited].changed = map->version;
        return;
    }
    if (map->awaited_count == CLUSTER_NODES_MAX) {
        ARRAY_REMOVE(map->awaited, map->awaited_count, 0, 1);
    }
    map->awaited[map->awaited_count++] =
        (struct cluster_awaited){.nonce = node->nonce,
                                 .address_hash = hash_bytes(cluster_address_bytes(&node->peer)),
                                 .changed = map->version};
}
