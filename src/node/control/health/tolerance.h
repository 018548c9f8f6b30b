/* Computes how many nodes may fail, and whether a given node may stop. Only current replicas
 * (replica_health.h) count.
 *
 * A shard needs a majority of its replicas, or all of them if its keyspace's default consistency
 * level is `all`. A weaker default level does not reduce the number needed, because any client may
 * ask for a quorum.
 */
#ifndef Q_NODE_CONTROL_HEALTH_TOLERANCE_H
#define Q_NODE_CONTROL_HEALTH_TOLERANCE_H

#include "node/control/health/replica_health.h"

/* A replica that falls behind, or fails silently, may still be counted for this long. */
#define TOLERANCE_STALE_MS HEALTH_REPORT_VALID_MS

struct fault_tolerance {
    int may_fail;    /* Any this many processes may fail; never negative. */
    size_t behind;   /* Replicas that run, but are known not to be current. */
    size_t degraded; /* Groups with fewer current replicas than they should have. */
};

/* The replica counts of one shard if a given process stopped. */
struct shard_margin {
    size_t needed;
    size_t current; /* Current replicas on the other processes. */
};

/* False for the shards that a leaderless reshard is still filling. */
bool shard_is_in_use(const struct cluster_map *map, const struct cluster_shard *shard);
bool node_replica_is_current(const struct control *control,
                             const struct cluster_shard *shard,
                             node_id id);
/* The node must belong to a cluster. O(shards). */
struct fault_tolerance node_fault_tolerance(const struct control *control);
/* Whether `a` and `b` are the same node, or run in the same process. */
bool nodes_stop_together(const struct control *control, node_id a, node_id b);
/* True when the process of node `id` has a replica of the shard, and too few current ones would be
 * left without it. */
bool shard_needs_node(const struct control *control,
                      const struct cluster_shard *shard,
                      node_id id,
                      struct shard_margin *out_margin);

#endif
