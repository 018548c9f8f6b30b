/* What cluster-aware clients are told: which node leads which slots, and where to reach it.
 *
 * Every node takes every command, so a client needs none of this; one that asks saves a hop. It is
 * answered with the addresses of the listener it came in by: whoever reached this node by its name
 * "public" is told the others' "public" ones, never an inside address. A node without that listener
 * is shown by its default one, and left out while no address of it is known. Slots whose leader
 * cannot be shown are shown as this node's, which sends requests on or parks them: no slot is ever
 * without a node, no node without host and port.
 *
 * With mode=redis-cluster, front/resp/cluster/topology.h chooses the masters instead.
 *
 * MOVED is answered instead of sending a request on, only before anything was done with it, and
 * only to who is sure to understand (call_redirects).
 */
#ifndef Q_FRONT_RESP_CLUSTER_CLUSTER_H
#define Q_FRONT_RESP_CLUSTER_CLUSTER_H

#include "front/resp/session.h"

/* 40 hex digits and a terminator. */
#define CLUSTER_NODE_ID_SIZE 41

/* The name of a node for cluster clients: its number and the cluster's id, so that no two nodes of
 * any two clusters share one. */
void cluster_node_id(uint64_t cluster_id, node_id id, char out[CLUSTER_NODE_ID_SIZE]);

/* Where clients of this listener reach a node. False: not known. */
bool cluster_address(const struct front *front,
                     const struct front_listener *listener,
                     node_id id,
                     struct client_address *out_address);

/* redis-benchmark --cluster refuses a cluster with one master. So CLUSTER NODES shows one follower
 * of a one-shard keyspace as the master from this slot on, and any node serves these without MOVED.
 */
#define CLUSTER_LENT_SLOT (SLOT_COUNT - 2)
bool cluster_lends_slot(const struct call *call);

/* A request about to be handed to the node, arguments in place: true after printing MOVED, or
 * CROSSSLOT, to call->out instead. */
bool call_redirects(struct call *call);
/* Whether call_redirects applies to the connection and its keyspace, whatever the command. */
bool call_may_redirect(const struct call *call);

#endif
