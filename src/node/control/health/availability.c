#include "node/control/health/availability.h"

#include "node/context/facts.h"
#include "node/control/health/reachability.h"
#include "node/control/health/replica_health.h"
#include "node/control/state.h"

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

static bool is_running(const struct control *control, node_id id)
{
    return node_is_up(control, id) || node_is_cut_off(control, id);
}

size_t shard_replicas_running(const struct control *control, const struct cluster_shard *shard)
{
    size_t count = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        count += is_running(control, shard->replicas.nodes[i]);
    }
    return count;
}

size_t shard_replicas_serving(const struct control *control, const struct cluster_shard *shard)
{
    if (!cluster_shard_is_leaderless(node_map(control->ctx), shard)) {
        return shard_replicas_running(control, shard);
    }
    size_t count = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        const enum replica_state state = node_replica_health(control, shard, id).state;
        count += is_running(control, id) && state != REPLICA_WAITING && state != REPLICA_TRANSFER;
    }
    return count;
}

bool shard_is_available(const struct control *control, const struct cluster_shard *shard)
{
    return shard_replicas_running(control, shard) >=
           shard_replicas_needed(node_map(control->ctx), shard);
}

size_t keyspace_unavailable_count(const struct control *control, keyspace_id keyspace)
{
    const struct cluster_map *map = node_map(control->ctx);
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        count +=
            map->shards[i].keyspace == keyspace && !shard_is_available(control, &map->shards[i]);
    }
    return count;
}
