/* What a leader's caller knows of its requests, and uses to save messages or time. */
#ifndef Q_CORE_RAFT_SHORTCUTS_H
#define Q_CORE_RAFT_SHORTCUTS_H

#include "core/raft/raft.h"

/* With linger_ms, an append to a replicating follower waits until the caller releases it, and the
 * leader's save waits for the first such append. True if one waits for this member. */
bool raft_append_delayed(const struct raft *raft, const struct raft_progress *progress);
/* Releases the next append to that follower, with all entries that there are then. */
void raft_send_delayed(struct raft *raft, node_id follower);

/* The follower was in `term` after a read had arrived there, which is all that its answer to a
 * ReadIndex round would say. True if it and this leader are a quorum: the read needs no round, and
 * may be served at *out_index. */
bool raft_read_confirmed_by(const struct raft *raft,
                            node_id follower,
                            raft_term term,
                            raft_index *out_index);

#endif
