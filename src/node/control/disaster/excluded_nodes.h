/* Fences the nodes that a disaster recovery (recover.h) has left out.
 *
 * Those nodes may come back with intact disks. Ignoring them is not enough: a majority of them
 * would go on serving as the old cluster. So a recovered node remembers its former cluster, and
 * tells that cluster's nodes to stop when they connect.
 */
#ifndef Q_NODE_CONTROL_DISASTER_EXCLUDED_NODES_H
#define Q_NODE_CONTROL_DISASTER_EXCLUDED_NODES_H

#include "base/cursor.h"
#include "base/ids.h"
#include "core/cluster/boot/known_cluster.h"
#include "node/control/disaster/recover.h"
#include "node/parts.h"

#define EXCLUDED_NODES_PATH     "recovered"
#define EXCLUDED_NODES_PATH_NEW "recovered.new"

struct excluded_nodes; /* Owned by the node; NULL = its directory has never been recovered. */

/* Adds the nodes that the plan leaves behind to those that the directory knows. Durable when it
 * returns Q_OK. */
int excluded_nodes_store(struct files *files, const struct recover_plan *plan);
/* At a start: Q_EINVAL with a text when a recovery has begun here and not ended; Q_EGONE likewise
 * when the directory was abandoned (node/control/disaster/abandoned.h). */
int excluded_nodes_load(struct control *control, char *error, size_t error_size);
void excluded_nodes_free(struct control *control);

/* A message came from a node of another cluster. */
void excluded_nodes_on_message(struct control *control, node_id from, uint64_t cluster_id);
/* Tells the directory with that nonce, a member of a cluster that this one was recovered from, that
 * it was abandoned. For nodes that this directory has no record of. */
void excluded_nodes_dismiss(struct control *control,
                            node_id from,
                            uint64_t nonce,
                            const struct known_cluster *former);
/* The cluster of each node that was left behind, by place from 0; then 0. */
uint64_t excluded_nodes_cluster_at(const struct control *control, size_t place);
/* The other side: a node of another cluster says something to this one, which is a member. */
void excluded_nodes_receive_notice(struct node_context *ctx, uint64_t cluster_id, struct reader *r);

#endif
