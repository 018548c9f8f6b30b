/* A checkpoint on request. A node also takes them by itself, whenever its log needs the room. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_CHECKPOINT_H
#define Q_NODE_CONTROL_LIFECYCLE_CHECKPOINT_H

#include "node/parts.h"

/* Begins to write what was applied to the engine's files, so that a restart replays less of the
 * log. Q_OK, Q_EBUSY while the last one is under way, or the storage error that stops the node. */
int node_checkpoint(struct control *control);

#endif
