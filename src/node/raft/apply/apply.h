/* Applies a replica's log entries, and serves the reads that must run between two of them. */
#ifndef Q_NODE_RAFT_APPLY_APPLY_H
#define Q_NODE_RAFT_APPLY_APPLY_H

#include "node/groups/events.h"
#include "node/raft/replica.h"

/* Applies entries [first, last]; it may stop early, or wait for the engine. */
void replica_apply(struct replica *replica, raft_index first, raft_index last);
/* Whether the entry is applied on a fiber (db/machine/memory/long_entry.h). */
bool replica_entry_is_long(const struct replica *replica,
                           raft_index index,
                           const struct raft_entry *entry);
/* While entries are applied, serves a read between the last applied entry and `entry`, and appends
 * its reply. Returns Q_OK, or without a reply METER_WAITS, SLICE_INTERRUPTED or the error with
 * which the node has failed. */
int replica_read_before(struct replica *replica,
                        const struct raft_entry *entry,
                        const struct request *read,
                        struct buf *reply);
/* Like replica_read_before, for a caller that does not retry: the read never waits for memory.
 * Returns false only if the node has failed. */
bool replica_capture_before(struct replica *replica,
                            const struct raft_entry *entry,
                            const struct request *read,
                            struct buf *reply);

/* For tests. `observe` is called after each entry that a running replica has applied, before its
 * batch is committed. */
void apply_observe(struct groups *groups, observe_entry_fn observe, void *context);

#endif
