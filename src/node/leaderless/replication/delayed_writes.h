/* Stores the writes of a peer that has just reconnected, and shows them later. The clients of the
 * dialect `sharded` expect such a replica to be behind (node_options.resume_delay_ms).
 *
 * Each write is logged at once as a LEADERLESS_ENTRY_DELAYED, which changes neither its key nor the
 * version vector, and is not acknowledged. So it holds up no other entry. When it is due, it joins
 * its origin's stream as if it had just arrived, unless the origin has sent it again by then. It is
 * due at once after a restart, and when the shard's replicas change, since the origin may be gone.
 */
#ifndef Q_NODE_LEADERLESS_REPLICATION_DELAYED_WRITES_H
#define Q_NODE_LEADERLESS_REPLICATION_DELAYED_WRITES_H

#include "core/leaderless/origin_stream.h"
#include "core/raft/log.h"

struct leaderless_replica;
struct peer;

/* Per replica; all zero at first. */
struct delayed_writes {
    raft_index first;     /* The oldest entry that waits, which the log must keep; 0 = none. */
    struct vector logged; /* How far each origin's stream is logged here without a gap. */
};

/* Delays what the peer sends before `at_ms` until that time. */
void delayed_writes_hide_until(struct peer *peer, uint64_t at_ms);
/* Takes a range that node `from` has sent, and returns true, if that node's writes are delayed. */
bool delayed_writes_take(struct leaderless_replica *replica,
                         node_id from,
                         const struct origin_range *range,
                         const struct origin_operation *operations);
/* Shows the writes that are due by `until_ms`. */
void delayed_writes_show(struct leaderless_replica *replica, uint64_t until_ms);

#endif
