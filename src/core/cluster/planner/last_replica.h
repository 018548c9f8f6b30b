/* The rule that protects the last complete replica of a leaderless shard (decision 0209).
 *
 * A replica is complete once it has been filled, even if it lacks writes that never reached it. The
 * last complete replica is given up only if a client asked to remove its node while the node was
 * dead, or if an empty node has answered at that node's address. The rule is checked before a node
 * is evicted, and before a shard restarts empty.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_LAST_REPLICA_H
#define Q_CORE_CLUSTER_PLANNER_LAST_REPLICA_H

#include "core/cluster/epoch.h"

/* Counts the complete replicas whose nodes stay in the cluster and are not in `excluded`. A node
 * that was absent at the founding is listed as a replica while it is still being filled, so the
 * caller must exclude such nodes. */
size_t last_replica_survivors(const struct cluster_map *map,
                              const struct cluster_shard *shard,
                              const struct node_set *excluded);
/* Whether the node has a replica, last or not, of any leaderless shard. */
bool cluster_node_has_leaderless_replica(const struct cluster_map *map, node_id id);
/* Whether a later member has the node's address. */
bool cluster_node_has_successor(const struct cluster_map *map, const struct cluster_node *node);
/* Whether a shard may do without the node's replica even if it is the last one. */
bool last_replica_is_given_up(const struct cluster_map *map, const struct cluster_node *node);
/* Whether the node is not given up, and has a replica of a leaderless shard that has no other
 * survivor outside `excluded`, which may be NULL. */
bool last_replica_is_held_by(const struct cluster_map *map,
                             const struct cluster_node *node,
                             const struct node_set *excluded);
/* Whether all replicas of the shard are given up, apart from one on the node `asker`. */
bool last_replica_allows_empty_start(const struct cluster_map *map,
                                     const struct cluster_shard *shard,
                                     node_id asker);

#endif
