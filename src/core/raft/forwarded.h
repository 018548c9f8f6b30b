/* What a leader does for requests that a follower has forwarded. */
#ifndef Q_CORE_RAFT_FORWARDED_H
#define Q_CORE_RAFT_FORWARDED_H

#include "core/raft/raft.h"

/* That follower waits for its entries and the commit index: the next append does not linger. */
void raft_stop_lingering(struct raft *raft, node_id follower);

#endif
