/* Serves a read between two log entries, when the read cannot be postponed. */
#ifndef Q_NODE_RAFT_APPLY_APPLY_H
#define Q_NODE_RAFT_APPLY_APPLY_H

#include "node/raft/replica.h"

/* Like replica_read_before (node/raft/replica.h), for a caller that does not retry: the read never
 * waits for memory. Returns false only if the node has failed. */
bool replica_capture_before(struct replica *replica,
                            const struct raft_entry *entry,
                            const struct request *read,
                            struct buf *reply);

#endif
