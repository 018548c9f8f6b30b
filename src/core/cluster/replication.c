#include "core/cluster/replication.h"

#include "base/min_max.h"
#include "core/cluster/processes.h"
#include "core/cluster/zones.h"

uint8_t replication_wanted(const struct cluster_keyspace *keyspace)
{
    return keyspace->replication_goal != 0 ? keyspace->replication_goal : keyspace->replication;
}

void replication_ask(const struct cluster_map *map,
                     struct cluster_keyspace *keyspace,
                     uint8_t wanted)
{
    const size_t present = keyspace->replication <= CLUSTER_REPLICAS_MAX
                               ? keyspace->replication
                               : cluster_count_staying(map);
    const size_t possible = max_u64(cluster_map_normal_count(map), present);
    const bool lacks_nodes = wanted <= CLUSTER_REPLICAS_MAX && possible > 0 && possible < wanted;
    keyspace->replication = lacks_nodes ? (uint8_t)possible : wanted;
    keyspace->replication_goal =
        lacks_nodes && map->cluster_version >= CLUSTER_VERSION_8 ? wanted : 0;
}

bool replication_allows(const struct cluster_keyspace *keyspace, size_t processes)
{
    if (keyspace->replication > CLUSTER_REPLICAS_MAX || keyspace->replication <= processes) {
        return true;
    }
    return keyspace->replication_goal != 0 && !keyspace->must_span_zones && processes > 0 &&
           (processes >= CLUSTER_RF_DEFAULT || keyspace->replication < CLUSTER_RF_DEFAULT);
}

bool replication_fits(const struct cluster_map *map,
                      const struct cluster_keyspace *keyspace,
                      const bool *may_take)
{
    const size_t replicas = cluster_map_replication(map, keyspace);
    struct zone_sizes sizes;
    zone_sizes_count(map, may_take, &sizes);
    return keyspace->must_span_zones && !zones_rule_is_suspended(map, keyspace)
               ? zone_sizes_fit(&sizes, replicas)
               : cluster_count_processes(map, may_take) >= replicas;
}

bool replication_is_raised_by_finalize(const struct cluster_map *map,
                                       const struct cluster_keyspace *keyspace)
{
    return map->cluster_version < CLUSTER_VERSION_8 && keyspace->replication < CLUSTER_RF_DEFAULT;
}

/* The factor that the keyspace can grow to now. With --span-zones, two zones have no room for an
 * odd number of replicas, so the keyspace may get one more than its goal. */
static size_t find_possible_factor(const struct cluster_map *map,
                                   const struct cluster_keyspace *keyspace)
{
    const size_t normal = cluster_map_normal_count(map);
    size_t factor = min_u64(keyspace->replication_goal, normal);
    if (!keyspace->must_span_zones) {
        return factor;
    }
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    factor += !zone_sizes_fit(&sizes, factor) && factor < min_u64(normal, CLUSTER_REPLICAS_MAX);
    while (factor > 0 && !zone_sizes_fit(&sizes, factor)) {
        factor--;
    }
    return factor;
}

void replication_follow_nodes(struct cluster_map *map)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->replication_goal == 0) {
            continue;
        }
        /* A replacement that is still joining adds no replica, and its predecessor takes none
         * away. */
        const size_t staying = cluster_count_staying(map);
        size_t factor = max_u64(find_possible_factor(map, keyspace), keyspace->replication);
        if (staying < factor && replication_allows(keyspace, staying)) {
            factor = staying;
        }
        if (factor != keyspace->replication) {
            keyspace->replication = (uint8_t)factor;
            keyspace->changed = map->version;
        }
        if (factor >= keyspace->replication_goal) {
            keyspace->replication_goal = 0;
        }
    }
}
