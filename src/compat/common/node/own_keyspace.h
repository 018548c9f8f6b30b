/* Creates the keyspace that a dialect keeps its keys in (node_options.own).
 *
 * DESIGN
 *
 * All founding nodes start with the same description of the keyspace. Once the cluster has formed,
 * and while its map has no keyspace of that name, each of them proposes the ordinary CREATE
 * command. The first proposal takes effect, and the others find that the keyspace exists. So no
 * coordinator is needed, and a crash leaves nothing half done: one command creates the keyspace
 * with explicitly placed replicas (CLUSTER_RF_GIVEN), which the planner does not move.
 *
 * Afterwards it is an ordinary keyspace, and TARGET commands move its replicas. If it is dropped,
 * it is created again, empty.
 */
#ifndef Q_COMPAT_COMMON_NODE_OWN_KEYSPACE_H
#define Q_COMPAT_COMMON_NODE_OWN_KEYSPACE_H

#include "node/context/options.h"
#include "node/parts.h"

/* policy.c calls these: once per turn, to get the next wake-up time, and at shutdown. */
void own_keyspace_turn(struct control *control);
uint64_t own_keyspace_deadline(const struct control *control);
void own_keyspace_stop(struct control *control);

#endif
