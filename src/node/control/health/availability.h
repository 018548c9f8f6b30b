/* Whether a shard has enough running replicas, as far as this node can tell.
 *
 * A replica runs if its node is up, or is cut off from some nodes but still heard
 * (node/control/health/reachability.h).
 */
#ifndef Q_NODE_CONTROL_HEALTH_AVAILABILITY_H
#define Q_NODE_CONTROL_HEALTH_AVAILABILITY_H

#include "core/cluster/map.h"
#include "node/parts.h"

/* The number of replicas that a request at the keyspace's default level needs. For a Raft group,
 * including group 0, that is a majority. */
size_t shard_replicas_needed(const struct cluster_map *map, const struct cluster_shard *shard);
size_t shard_replicas_running(const struct control *control, const struct cluster_shard *shard);
/* Counts the running replicas, except leaderless ones that report that they cannot serve yet. */
size_t shard_replicas_serving(const struct control *control, const struct cluster_shard *shard);
/* Whether at least shard_replicas_needed replicas are running. */
bool shard_is_available(const struct control *control, const struct cluster_shard *shard);
/* Counts the keyspace's shards that are not available. */
size_t keyspace_unavailable_count(const struct control *control, keyspace_id keyspace);

#endif
