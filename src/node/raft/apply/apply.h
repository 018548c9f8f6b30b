/* Runs code between two log entries: a read that cannot be postponed, or a test's checks. */
#ifndef Q_NODE_RAFT_APPLY_APPLY_H
#define Q_NODE_RAFT_APPLY_APPLY_H

#include "node/raft/replica.h"

/* Like replica_read_before (node/raft/replica.h), for a caller that does not retry: the read never
 * waits for memory. Returns false only if the node has failed. */
bool replica_capture_before(struct replica *replica,
                            const struct raft_entry *entry,
                            const struct request *read,
                            struct buf *reply);

typedef void (*observe_entry_fn)(void *context,
                                 const struct replica *replica,
                                 raft_index index,
                                 struct bytes reply);

/* For tests. `observe` is called after each entry that a running replica has applied, before its
 * batch is committed. */
void apply_observe(struct groups *groups, observe_entry_fn observe, void *context);

#endif
