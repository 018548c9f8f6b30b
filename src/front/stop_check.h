/* Whether every shard would still take writes without a node's process, and whether waiting helps.
 * The HTTP route may-stop and the probe socket both give this answer. */
#ifndef Q_FRONT_STOP_CHECK_H
#define Q_FRONT_STOP_CHECK_H

#include "base/os/buf.h"
#include "node/node.h"

enum stop_check {
    STOP_ALLOWED,
    STOP_NOT_YET, /* At least one objection ends when other replicas are back and current. */
    STOP_NO_SPARE /* The only objections are of shards that always need all of their replicas. */
};

/* `id` is a member in the node's map. Unless it may stop, the reason is appended to `reason`. */
enum stop_check stop_check_node(const struct node *node, node_id id, struct buf *reason);

#endif
