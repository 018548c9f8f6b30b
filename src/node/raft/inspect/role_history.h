/* The latest changes of a replica's role, term or leader, for the timeline of elections. */
#ifndef Q_NODE_RAFT_INSPECT_ROLE_HISTORY_H
#define Q_NODE_RAFT_INSPECT_ROLE_HISTORY_H

#include "core/raft/raft.h"

#define ROLE_HISTORY_MAX 16

struct role_change {
    uint64_t at_ms; /* Monotonic. */
    raft_term term;
    node_id leader;
    enum raft_role role;
};

/* All zero: empty. */
struct role_history {
    struct role_change changes[ROLE_HISTORY_MAX]; /* A ring. */
    uint64_t total;
};

size_t role_history_count(const struct role_history *history);
/* Oldest first; `place` is below role_history_count. */
const struct role_change *role_history_at(const struct role_history *history, size_t place);
/* Adds the present state of `raft`, unless it is that of the last change. */
void role_history_note(struct role_history *history, const struct raft *raft, uint64_t now_ms);

#endif
