/* The latest changes of a replica's role, term or leader, for the timeline of elections. */
#ifndef Q_NODE_RAFT_INSPECT_ROLE_HISTORY_H
#define Q_NODE_RAFT_INSPECT_ROLE_HISTORY_H

#include "core/raft/raft.h"
#include "node/groups/replica_parts.h"

size_t role_history_count(const struct role_history *history);
/* Oldest first; `place` is below role_history_count. */
const struct role_change *role_history_at(const struct role_history *history, size_t place);
/* Adds the present state of `raft`, unless it is that of the last change. */
void role_history_note(struct role_history *history, const struct raft *raft, uint64_t now_ms);

#endif
