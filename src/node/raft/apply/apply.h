/* Reads between two log entries that cannot be put off. */
#ifndef Q_NODE_RAFT_APPLY_APPLY_H
#define Q_NODE_RAFT_APPLY_APPLY_H

#include "node/raft/replica.h"

/* As replica_read_before, for a caller that does not try again: the read never waits for memory.
 * False only when the node has failed. */
bool replica_capture_before(struct replica *replica,
                            const struct raft_entry *entry,
                            const struct request *read,
                            struct buf *reply);

#endif
