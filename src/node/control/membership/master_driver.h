/* Keeps the cluster map's records of masters up to date (core/cluster/masters.h). A shard's master
 * is the node to which Sentinel and the Redis Cluster port send its clients. It is usually the
 * shard's leader, and otherwise forwards their requests.
 *
 * The driver runs on each node that has a Redis Cluster port or a record, or whose Sentinel has
 * been asked, and on all nodes while the Sentinel shard has a record. It watches which members are
 * up, and proposes what masters_plan finds, one command at a time.
 *
 * A node that is cut off sees all others as down, and must not take their shards when it is back.
 * So the driver acts only while it hears a majority of group 0. A member counts as down only if it
 * has failed during that time, or has stayed away for its first seconds. A member that only has
 * broken links does not: the nodes at both ends would take the same shards from each other.
 * Only a shard's leader may replace a Sentinel master that merely does not answer it.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_MASTER_DRIVER_H
#define Q_NODE_CONTROL_MEMBERSHIP_MASTER_DRIVER_H

#include "core/cluster/map_limits.h"
#include "node/parts.h"

/* A node gets shards back after it has been up for MASTER_RETURN_MS. If it fails again within
 * MASTER_FLAP_MS after that, the wait doubles, up to MASTER_RETURN_MS_MAX. */
#define MASTER_RETURN_MS     3000
#define MASTER_RETURN_MS_MAX 384000
#define MASTER_FLAP_MS       60000

/* Reports that this node shows the masters of a keyspace at the listener of that name. That holds
 * until the process ends. */
void node_shows_masters(struct control *control, const char *listener, keyspace_id keyspace);
/* Reports that a client has asked this node's Sentinel for the master. That too holds until the
 * process ends. */
void node_shows_sentinel_master(struct control *control);

void master_driver_turn(struct control *control);
uint64_t master_driver_deadline(const struct control *control);
/* Call after map_change_stop. */
void master_driver_stop(struct control *control);

#endif
