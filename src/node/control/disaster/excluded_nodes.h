/* Stops the nodes that a disaster recovery (recover.h) has left out.
 *
 * Those nodes may come back with intact disks. Ignoring them is not enough: a majority of them
 * would go on serving as the old cluster. So a recovered node remembers its former cluster, and
 * tells that cluster's nodes to stop when they connect. After `quorate recover zone` it tells them
 * to rejoin instead (rejoin_notice.h).
 */
#ifndef Q_NODE_CONTROL_DISASTER_EXCLUDED_NODES_H
#define Q_NODE_CONTROL_DISASTER_EXCLUDED_NODES_H

#include "base/cursor.h"
#include "base/ids.h"
#include "core/cluster/boot/known_cluster.h"
#include "node/control/disaster/recover.h"
#include "node/parts.h"

#define EXCLUDED_NODES_PATH "recovered"

struct excluded_nodes; /* Owned by the node; NULL = no disaster recovery has run here. */

/* Adds the nodes that the plan leaves out to the directory's list. The list is durable when this
 * returns Q_OK. */
int excluded_nodes_store(struct files *files, const struct recover_plan *plan);
/* Returns Q_OK if a disaster recovery has begun on this directory and not finished, Q_ENOTFOUND if
 * none has, or the disk's error. */
int recover_order_find(struct files *files);
/* Loads the list at startup. Returns Q_EINVAL if a disaster recovery has begun here and not
 * finished, and Q_EGONE if the directory was abandoned (node/control/disaster/abandoned.h), each
 * with a message in `error`. */
int excluded_nodes_load(struct control *control, char *error, size_t error_size);

/* Call when a message arrives from a node of another cluster. */
void excluded_nodes_on_message(struct control *control, node_id from, uint64_t cluster_id);
/* Tells the node with that nonce, a member of the cluster that this one was recovered from, that it
 * was given up. For nodes that are not in this directory's list. */
void excluded_nodes_dismiss(struct control *control,
                            node_id from,
                            uint64_t nonce,
                            const struct known_cluster *former,
                            bool rejoins);
/* Whether `quorate recover zone` has made this node's cluster from that one. */
bool excluded_nodes_rejoin(const struct control *control, uint64_t former_id);
/* After `quorate recover zone`, sends notices to the lost nodes' addresses until the zone has as
 * many nodes again. Nodes that were recovered too would never dial this cluster. */
void excluded_nodes_tick(struct control *control);
uint64_t excluded_nodes_deadline(const struct control *control);
/* Returns the former cluster of the excluded node at index `place`, or 0 past the last one. */
uint64_t excluded_nodes_cluster_at(const struct control *control, size_t place);
/* On the excluded node: handles a notice from another cluster, and stops if it names this node's
 * directory. */
void excluded_nodes_receive_notice(struct control *control, uint64_t cluster_id, struct reader *r);

#endif
