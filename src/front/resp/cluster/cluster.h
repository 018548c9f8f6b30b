/* Tells cluster-aware Redis clients which node leads which hash slots, and where to reach it.
 *
 * Every node accepts every command, so clients need none of this; it only saves them a hop.
 * Addresses are those of the listener that the client used: a client of the listener "public" is
 * told the other nodes' "public" addresses, never internal ones. A node without that listener is
 * shown with its default listener, or omitted while no address is known. Slots whose leader cannot
 * be shown are attributed to a live replica or to this node, which forwards or holds their
 * requests. So every slot has a node, and every node has a host and port.
 *
 * With mode=redis-cluster, front/resp/cluster/topology.h chooses the masters instead.
 *
 * MOVED is answered instead of forwarding only if nothing has been done with the request yet, and
 * only to clients that are known to understand it (call_redirects).
 */
#ifndef Q_FRONT_RESP_CLUSTER_CLUSTER_H
#define Q_FRONT_RESP_CLUSTER_CLUSTER_H

#include "front/resp/session.h"

/* 40 hex digits and a terminator. */
#define CLUSTER_NODE_ID_SIZE 41

/* Writes a node's id for cluster clients. It contains the node's number and the cluster's id, so it
 * is unique across clusters. */
void cluster_node_id(uint64_t cluster_id, node_id id, char out[CLUSTER_NODE_ID_SIZE]);

/* Gets the address at which clients of this listener reach a node. Returns false if it is
 * unknown. */
bool cluster_address(const struct front *front,
                     const struct front_listener *listener,
                     node_id id,
                     struct client_address *out_address);

/* redis-benchmark --cluster refuses a cluster with one master. So CLUSTER NODES can show one
 * follower of a one-shard keyspace as the master of the slots from this one on. Any node serves
 * these slots without MOVED. */
#define CLUSTER_LENT_SLOT (SLOT_COUNT - 2)
bool cluster_lends_slot(const struct call *call);

/* Call just before a prepared request is submitted. Returns true if it has printed MOVED or
 * CROSSSLOT to call->out instead. */
bool call_redirects(struct call *call);
/* Whether call_redirects applies to the connection and its keyspace, whatever the command. */
bool call_may_redirect(const struct call *call);

#endif
