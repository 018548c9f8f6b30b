/* What a leader does for requests that a follower has forwarded. */
#ifndef Q_CORE_RAFT_FORWARDED_H
#define Q_CORE_RAFT_FORWARDED_H

#include "core/raft/raft.h"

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
