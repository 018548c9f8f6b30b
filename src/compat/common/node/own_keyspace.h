/* A keyspace of its own, that whoever starts the nodes wants the cluster to have.
 *
 * DESIGN
 *
 * All first nodes are started with the same wish (node_options.own). When the cluster has formed,
 * and as long as its map has no keyspace of that name, each of them asks for it with the ordinary
 * command. The first one is carried out; the others find that it is so already. So nobody has to be
 * chosen for it, and a node that dies in between leaves nothing half done: one command makes the
 * keyspace with all replicas where they are to be (CLUSTER_RF_GIVEN), and the planner leaves them
 * there.
 *
 * From then on it is a keyspace as any other, and a TARGET command moves its replicas. Once dropped
 * it is made anew, empty.
 */
#ifndef Q_COMPAT_COMMON_NODE_OWN_KEYSPACE_H
#define Q_COMPAT_COMMON_NODE_OWN_KEYSPACE_H

#include "node/context/options.h"
#include "node/parts.h"

/* policy.c calls these: once per turn; the next time something is to be done; at the end. */
void own_keyspace_turn(struct control *control);
uint64_t own_keyspace_deadline(const struct control *control);
void own_keyspace_stop(struct control *control);

#endif
