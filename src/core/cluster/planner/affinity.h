/* Breaks ties between replica moves that balance a cluster equally well
 * (docs/decisions/0202).
 *
 * A node sends each peer one batch for all shards that they share, so nodes should share many
 * shards with few peers. Pure; 48 KiB.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_AFFINITY_H
#define Q_CORE_CLUSTER_PLANNER_AFFINITY_H

#include "core/cluster/planner/spread.h"

/* Counts of shards by node pair, and of replicas by keyspace and node. Indexes are positions in the
 * map's arrays. */
struct affinity {
    uint16_t shared[CLUSTER_NODES_MAX][CLUSTER_NODES_MAX]; /* Shards that both nodes have. */
    uint16_t of_keyspace[CLUSTER_KEYSPACES_MAX][CLUSTER_NODES_MAX];
};

/* One replica of a shard, which may move. */
struct affinity_replica {
    size_t keyspace;
    size_t node;
    size_t others[CLUSTER_REPLICAS_MAX]; /* The nodes of the shard's other replicas. */
    size_t other_count;
};

/* Counts the targets of all shards. */
void affinity_init(struct affinity *affinity, const struct spread *spread);
/* The replica on `node`, which must be in the shard's target. */
struct affinity_replica affinity_replica_of(const struct spread *spread,
                                            const struct cluster_shard *shard,
                                            size_t node);
/* How many more shards the other replicas' nodes share with `to` than with the replica's node. */
int32_t affinity_gain(const struct affinity *affinity,
                      const struct affinity_replica *replica,
                      size_t to);
/* How many more replicas of its keyspace the replica's node has than `to`. */
int32_t affinity_excess(const struct affinity *affinity,
                        const struct affinity_replica *replica,
                        size_t to);
void affinity_move(struct affinity *affinity, const struct affinity_replica *replica, size_t to);

#endif
