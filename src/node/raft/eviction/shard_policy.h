/* Makes a shard's replicated eviction policy follow the cluster map.
 *
 * The entry carries the version of its leader's map, which the shard stores. So a later leader
 * with an older map cannot bring back a policy that was removed.
 */
#ifndef Q_NODE_RAFT_EVICTION_SHARD_POLICY_H
#define Q_NODE_RAFT_EVICTION_SHARD_POLICY_H

#include "core/cluster/eviction_policy.h"

struct replica;

/* Whether the shard needs an entry: it has another policy, or has yet to count moved bytes. */
bool shard_policy_differs(const struct replica *replica, enum eviction_policy policy);
/* Proposes the map's policy if the replica leads, and its shard needs that. If it is not possible
 * now, a later call does it. */
void shard_policy_follow_map(struct replica *replica);

#endif
