/* --auto-join: keeps the empty nodes of a shared --cluster list from founding a second cluster.
 *
 * A disaster recovery or a removal takes listed addresses out of the cluster map, and members then
 * no longer dial them. If no listed node is a member, empty nodes there would hear of no cluster.
 * So members announce their cluster to those addresses, and a removed node remembers it.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_AUTO_JOIN_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_AUTO_JOIN_H

#include "node/parts.h"

#include <stdint.h>

struct files;
struct node_options;

void auto_join_tick(struct control *control);
uint64_t auto_join_deadline(const struct control *control);

/* Stores in the `empty` directory that the cluster of the `removed` one exists. No node may run on
 * either. Q_OK, or the storage error. */
int auto_join_remember_cluster(const struct node_options *options,
                               struct files *removed,
                               struct files *empty);

#endif
