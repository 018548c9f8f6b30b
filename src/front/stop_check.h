/* Checks whether every shard would still accept writes if a node stopped, and if not, whether
 * waiting would help. The HTTP route may-stop and the probe socket both give this answer. */
#ifndef Q_FRONT_STOP_CHECK_H
#define Q_FRONT_STOP_CHECK_H

#include "base/os/buf.h"
#include "node/node.h"

enum stop_check {
    STOP_ALLOWED,
    STOP_NOT_YET, /* At least one shard needs the node only until other replicas catch up. */
    STOP_NO_SPARE /* The node is needed only by shards that always need all of their replicas. */
};

/* `id` must be a member in the node's map. Unless it may stop, the reason is appended to
 * `reason`. */
enum stop_check stop_check_node(const struct node *node, node_id id, struct buf *reason);

#endif
