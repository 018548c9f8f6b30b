/* What a leader's caller knows of its requests, and uses to save messages or time. */
#ifndef Q_CORE_RAFT_SHORTCUTS_H
#define Q_CORE_RAFT_SHORTCUTS_H

#include "core/raft/raft.h"

/* More proposals are expected: appends to replicating followers, and with them the leader's save,
 * linger until raft_release_appends. False: it does not lead, has no follower, or holds already. */
bool raft_hold_appends(struct raft *raft);
void raft_release_appends(struct raft *raft);

/* That follower waits for its entries and the commit index: the next append does not linger. */
void raft_stop_lingering(struct raft *raft, node_id follower);

/* The follower was in `term` after a read had arrived there, which is all that its answer to a
 * ReadIndex round would say. True if it and this leader are a quorum: the read needs no round, and
 * may be served at *out_index. */
bool raft_read_confirmed_by(const struct raft *raft,
                            node_id follower,
                            raft_term term,
                            raft_index *out_index);

#endif
