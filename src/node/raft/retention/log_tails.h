/* Keeps a replica's log entries (its *tail*) for archives, after the replica has moved away or its
 * shard was removed.
 *
 * Such a replica is retired as usual, but its entries stay in the retained log until the archives
 * have them. So no drop, reshard or move waits for an archiver. The replica's last STATE record has
 * `members` and `committed`, by which startup finds the tail again.
 *
 * If the replica returns, its tail's committed entries pass to raft/log/kept_log.h.
 *
 * A node that never had an entry of a removed shard keeps an empty tail without members as proof of
 * that. Without it, an archiver would have to assume that the node has discarded entries.
 */
#ifndef Q_NODE_RAFT_RETENTION_LOG_TAILS_H
#define Q_NODE_RAFT_RETENTION_LOG_TAILS_H

#include "node/raft/replica.h"

/* Together with the groups of the largest cluster, this stays below WAL_STREAMS_MAX. */
#define LOG_TAILS_MAX 4000

struct log_tail {
    group_id group;
    struct group_state state; /* Its promised term and index are those of the last entry. */
    uint64_t offset_ms;       /* Offset of shard time; 0 after a restart. */
};

static inline bool group_state_has_tail(const struct group_state *state)
{
    return state->is_retired && state->members.voter_count > 0;
}

/* Whether a replica of the group should leave a tail when it is removed. */
bool log_tails_want(const struct groups *groups, group_id group);
size_t log_tails_count(const struct groups *groups);
void log_tails_add(struct groups *groups, const struct log_tail *tail);
/* NULL if there is none. Borrowed until the next change. */
const struct log_tail *log_tails_find(const struct groups *groups, group_id group);
/* Discards the group's entries, and its tail if it is listed. */
void log_tails_discard(struct groups *groups, group_id group);
/* Discards the tails that no archive needs. Returns the retained bytes that the others take. */
uint64_t log_tails_update(struct groups *groups);

#endif
