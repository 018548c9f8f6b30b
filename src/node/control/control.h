/* The node's control plane: the cluster map, membership, rebalancing, backup, startup and disaster
 * recovery. These are periodic tasks, outside the path of client requests. */
#ifndef Q_NODE_CONTROL_CONTROL_H
#define Q_NODE_CONTROL_CONTROL_H

#include "node/parts.h"

#include <stddef.h>

struct control *control_new(struct node_context *ctx,
                            struct links *links,
                            struct groups *groups,
                            struct router *router,
                            struct leaderless_shards *leaderless);
/* Loads the data directory and starts its replicas. Returns the same results as node_start. */
int control_start(struct control *control, char *error, size_t error_size);
/* Also removes the Raft replicas. All tasks and requests must have been stopped. */
void control_free(struct control *control);
/* Allocate and free the control plane's state for a peer. */
void control_peer_added(struct peer *peer);
void control_peer_freed(struct peer *peer);

#endif
