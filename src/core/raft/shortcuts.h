/* Optimizations that a Raft leader's caller controls: batching appends, and serving reads without a
 * ReadIndex round. */
#ifndef Q_CORE_RAFT_SHORTCUTS_H
#define Q_CORE_RAFT_SHORTCUTS_H

#include "core/raft/raft.h"

/* With linger_ms, an append to a replicating follower waits until the caller releases it, and the
 * leader's save waits for the first such append. Returns true if an append to this member is
 * waiting. */
bool raft_append_delayed(const struct raft *raft, const struct raft_progress *progress);
/* Releases the next append to `follower`. It will carry all entries that exist by then. */
void raft_send_delayed(struct raft *raft, node_id follower);

/* Tries to confirm leadership for a read that `follower` has forwarded. The follower was still in
 * `term` after the read reached it, which proves as much as its reply to a ReadIndex round would.
 * Returns true if that follower and this leader are a quorum: the read then needs no round, and may
 * be served at *out_index. */
bool raft_read_confirmed_by(const struct raft *raft,
                            node_id follower,
                            raft_term term,
                            raft_index *out_index);

#endif
