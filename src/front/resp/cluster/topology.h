/* The masters and replicas that a listener with mode=redis-cluster presents, and the slots that
 * this node answers for there (docs/decisions/0183).
 *
 * A shard's master is its preferred leader among the nodes that are up and have the listener
 * (core/cluster/masters.h). An election therefore moves no slot. Every other node is a replica of
 * one master, and answers for that master's slots. The front keeps a topology for each listener and
 * selected keyspace.
 */
#ifndef Q_FRONT_RESP_CLUSTER_TOPOLOGY_H
#define Q_FRONT_RESP_CLUSTER_TOPOLOGY_H

#include "front/resp/session.h"

struct slot_set;
struct topology;

/* For this long after a master's slots have changed, a SCAN on an older connection also covers its
 * former slots. The client may have scanned their new master already, or may not know it yet. */
#define TOPOLOGY_FORMER_SLOTS_MS 60000

/* The connection's topology, valid until the node's next event. NULL on other listeners, for
 * Quorate's own tools, and while the selected keyspace is unknown. */
struct topology *topology_of(const struct resp_session *resp);

/* Returns the master of the slot range with index `place` (node_shard_view_at). */
node_id topology_master_at(const struct topology *topology, size_t place);
/* Returns the node itself if it is a master, else the master that it follows; NODE_NONE if it lacks
 * the listener. */
node_id topology_master_of(const struct topology *topology, node_id id);
bool topology_is_up(const struct topology *topology, node_id id);
/* Rises when a slot gets another master. */
uint64_t topology_epoch(const struct topology *topology);

/* True if the connection sees this node as a replica. */
bool topology_is_replica(const struct resp_session *resp, struct client_address *out_master);
/* The node that MOVED should name for a slot. NODE_NONE: serve the command here. */
node_id topology_redirect(const struct resp_session *resp, uint16_t slot, bool may_use_replica);

/* The slots that the connection's node answers for; NULL = all. The set lives until
 * topologies_stop, and changes with the topology. */
const struct slot_set *topology_slots(const struct resp_session *resp);
/* Limits a request to the slots of topology_slots, just before it is submitted. A SCAN keeps the
 * slots with which it began. */
void topology_limit_request(const struct resp_session *resp, struct node_request *request);

/* Call it after each turn of the node. */
void topologies_turn(struct front *front, uint64_t now_ms);
void topologies_stop(struct front *front);

#endif
