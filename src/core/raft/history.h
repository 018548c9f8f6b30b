/* Replication of entries that are no longer in memory, but still on the caller's disk.
 *
 * Raft cannot build such an append, because it does no I/O. It only keeps the follower's progress:
 * the caller asks what the follower needs, reads it, and gets the message's header from here. The
 * follower receives ordinary appends.
 */
#ifndef Q_CORE_RAFT_HISTORY_H
#define Q_CORE_RAFT_HISTORY_H

#include "core/raft/raft.h"

/* Declares that the caller's disk has the term of entry `index` and all entries after it. 0 = no
 * history. */
void raft_set_history_start(struct raft *raft, raft_index index);
/* The lowest index after which a leader can send all entries, from disk or from memory. */
raft_index raft_history_start(const struct raft *raft);
/* Leader: whether the follower's next append must come from the history. */
bool raft_needs_history(const struct raft *raft, const struct raft_progress *progress);

/* The remaining history functions are for a follower for which raft_needs_history is true. */

/* Whether the follower is due an append, even an empty one, to find out what it holds. */
bool raft_history_probe_is_due(const struct raft_progress *progress);
bool raft_history_has_room(const struct raft *raft, const struct raft_progress *progress);
/* Records that `count` entries from the follower's next_index on are being sent, and returns their
 * message. `bytes` is the sum of their raft_entry_size. */
struct raft_message raft_history_append(
    struct raft *raft, node_id to, raft_term prev_term, uint32_t count, size_t bytes);

/* An index up to which no member is known to lack entries, so their history is not needed. The
 * leader computes it, and followers have it from its heartbeats. It never decreases. */
raft_index raft_replicated_index(struct raft *raft);

#endif
