/* Makes a shard's replicated eviction policy follow the cluster map.
 *
 * The entry carries the version of its leader's map, which the shard stores. So a later leader
 * with an older map cannot bring back a policy that was removed.
 */
#ifndef Q_NODE_RAFT_EVICTION_SHARD_POLICY_H
#define Q_NODE_RAFT_EVICTION_SHARD_POLICY_H

struct replica;

/* Proposes the map's policy if the replica leads, and its shard has another. If that is not
 * possible now, a later call does it. */
void shard_policy_follow_map(struct replica *replica);

#endif
