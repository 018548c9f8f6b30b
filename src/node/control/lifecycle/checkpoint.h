/* Takes a checkpoint on request. A node also takes checkpoints by itself, whenever its log needs
 * the room. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_CHECKPOINT_H
#define Q_NODE_CONTROL_LIFECYCLE_CHECKPOINT_H

#include "node/parts.h"

/* Starts flushing the applied state to the engine's files, so that a restart replays less of the
 * log. Returns Q_OK, Q_EBUSY while the last flush is running, or the storage error that stops the
 * node. */
int node_checkpoint(struct control *control);

#endif
