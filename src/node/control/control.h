/* The control plane: the cluster map, membership, rebalancing, backup and recovery. These are
 * periodic tasks, which no request of a client passes. */
#ifndef Q_NODE_CONTROL_CONTROL_H
#define Q_NODE_CONTROL_CONTROL_H

#include "node/parts.h"

#include <stddef.h>

struct control *control_new(struct node_context *ctx,
                            struct links *links,
                            struct groups *groups,
                            struct router *router,
                            struct leaderless_shards *leaderless);
/* Recovers the data directory and starts its replicas. Returns what node_start does. */
int control_start(struct control *control, char *error, size_t error_size);
/* Also removes the Raft replicas. All tasks and requests must have been stopped. */
void control_free(struct control *control);
/* Allocate and free this part's state of a peer. */
void control_peer_added(struct peer *peer);
void control_peer_freed(struct peer *peer);

#endif
