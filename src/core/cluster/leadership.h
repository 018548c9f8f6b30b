/* Tells where the cluster map wants the leader of a Raft group (docs/decisions/0083).
 *
 * By default that is the group's first replica, or the first replica in its keyspace's leader zone.
 * A recorded master (masters.h) counts as the first replica. An operator can pin a group to another
 * replica, and evict leaders from a node; an eviction wins over a pin. Neither restricts elections:
 * a leader in the wrong place transfers leadership when it can
 * (node/control/rebalance/leader_transfer.h).
 */
#ifndef Q_CORE_CLUSTER_LEADERSHIP_H
#define Q_CORE_CLUSTER_LEADERSHIP_H

#include "core/cluster/map.h"

/* Returns false for a node that is not a member. */
bool cluster_node_evicts_leaders(const struct cluster_map *map, node_id id);
/* Returns the node that the group is pinned to. Returns NODE_NONE if there is no pin, or while that
 * node evicts leaders or is not a replica of the group. */
node_id cluster_pinned_leader(const struct cluster_map *map, const struct cluster_shard *shard);
/* The replicas, with those in the keyspace's leader zone first, and the recorded master first in
 * its part of the list. Returns how many are in that zone. */
size_t cluster_leader_order(const struct cluster_map *map,
                            const struct cluster_shard *shard,
                            struct cluster_members *out_order);
/* Returns false if the keyspace is NULL or has no leader zone. */
bool cluster_is_in_leader_zone(const struct cluster_map *map,
                               const struct cluster_keyspace *keyspace,
                               node_id id);

#endif
