#include "core/cluster/planner/affinity.h"

#include "base/check.h"

_Static_assert(CLUSTER_SHARDS_MAX <= UINT16_MAX, "counts of shards have 16 bits");

void affinity_init(struct affinity *affinity, const struct spread *spread)
{
    memset(affinity, 0, sizeof *affinity);
    for (size_t i = 0; i < spread->map->shard_count; i++) {
        const struct cluster_shard *shard = &spread->map->shards[i];
        for (size_t j = 0; j < shard->target.count; j++) {
            const struct affinity_replica replica =
                affinity_replica_of(spread, shard, spread_place(spread, shard->target.nodes[j]));
            affinity->of_keyspace[replica.keyspace][replica.node]++;
            for (size_t k = 0; k < replica.other_count; k++) {
                affinity->shared[replica.node][replica.others[k]]++;
            }
        }
    }
}

struct affinity_replica affinity_replica_of(const struct spread *spread,
                                            const struct cluster_shard *shard,
                                            size_t node)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(spread->map, shard->keyspace);
    Q_CHECK(keyspace != NULL);
    struct affinity_replica replica = {.keyspace = (size_t)(keyspace - spread->map->keyspaces),
                                       .node = node};
    for (size_t i = 0; i < shard->target.count; i++) {
        const size_t place = spread_place(spread, shard->target.nodes[i]);
        if (place != node) {
            replica.others[replica.other_count++] = place;
        }
    }
    Q_CHECK(replica.other_count + 1 == shard->target.count);
    return replica;
}

int32_t affinity_gain(const struct affinity *affinity,
                      const struct affinity_replica *replica,
                      size_t to)
{
    int32_t gain = 0;
    for (size_t i = 0; i < replica->other_count; i++) {
        const uint16_t *shared = affinity->shared[replica->others[i]];
        gain += shared[to] - shared[replica->node];
    }
    return gain;
}

int32_t affinity_excess(const struct affinity *affinity,
                        const struct affinity_replica *replica,
                        size_t to)
{
    const uint16_t *counts = affinity->of_keyspace[replica->keyspace];
    return counts[replica->node] - counts[to];
}

void affinity_move(struct affinity *affinity, const struct affinity_replica *replica, size_t to)
{
    affinity->of_keyspace[replica->keyspace][replica->node]--;
    affinity->of_keyspace[replica->keyspace][to]++;
    for (size_t i = 0; i < replica->other_count; i++) {
        const size_t other = replica->others[i];
        affinity->shared[other][replica->node]--;
        affinity->shared[replica->node][other]--;
        affinity->shared[other][to]++;
        affinity->shared[to][other]++;
    }
}
