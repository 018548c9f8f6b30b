/* Estimates the bytes that moves of replicas have copied, and have left, in the whole cluster.
 *
 * Any node can tell, from the replicas' reports (replica_health.h). A shard's size is that of its
 * snapshot once one is sent. Until then it is the size of this node's replica, or without one, the
 * mean of this node's replicas.
 */
#ifndef Q_NODE_CONTROL_HEALTH_MOVE_PROGRESS_H
#define Q_NODE_CONTROL_HEALTH_MOVE_PROGRESS_H

#include "base/os/buf.h"
#include "node/parts.h"

/* All zero at first. */
struct move_progress {
    struct buf copies;    /* Owned: the new replicas that are being filled, by group and node. */
    uint64_t began_at_ms; /* Start of the current series of moves. */
    uint64_t seen_at_ms;  /* When a new replica was last seen; 0 = there is no series. */
    uint64_t mean_size;   /* Mean size of this node's replicas when the series began. */
    uint64_t copied;      /* Bytes. */
    uint64_t left;        /* Bytes that `copies` still lack. */
};

struct moved_bytes {
    uint64_t copied;
    uint64_t rate;      /* Bytes a second since the series began; 0 = unknown. */
    uint64_t left;      /* Bytes that the moves in progress have yet to copy. */
    uint64_t mean_size; /* Estimated size of a shard whose move has not begun. */
};
struct moved_bytes node_moved_bytes(const struct control *control);

/* Call it periodically. */
void move_progress_update(struct move_progress *progress, const struct control *control);

#endif
