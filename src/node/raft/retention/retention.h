/* Decides how much of the log a node retains on disk for replicas that lag (decision 0113).
 *
 * Entries that every member has are not retained, so a healthy cluster pays nothing. Followers
 * retain the same entries as their leader, because any of them may lead when the lagging member
 * returns. For a member that is down, the retained log may grow to the size of the data; beyond
 * that, sending a snapshot is cheaper. For a member that is catching up, the limit is only the free
 * space: dropping its log would waste all that was sent. The log never takes the disk's reserve, so
 * a stalled catch-up cannot stop writes. Archives (archive_holds.h) may take half of the free
 * space.
 */
#ifndef Q_NODE_RAFT_RETENTION_RETENTION_H
#define Q_NODE_RAFT_RETENTION_RETENTION_H

#include "node/raft/log/archive_holds.h"

#include <stdint.h>

struct replica;

/* The size to which the retained log is trimmed. Starts zeroed. */
struct retention_limit {
    uint64_t size;
    uint64_t updated_at_ms;
};

/* The limit rises to `needed` at once, falls to it gradually, and never exceeds `room`. */
void retention_limit_update(struct retention_limit *limit,
                            uint64_t needed,
                            uint64_t room,
                            uint64_t now_ms);
/* Tells the log which of the replica's entries to retain. Call it before they leave memory. */
void retention_update(struct replica *replica);
/* Drops retained segments that are no longer needed or have no room, and gives up the snapshots
 * that needed them. */
void retention_enforce(struct groups *groups, struct retention_limit *limit);

/* ---- changing the holds of archives, and with them what the log retains ---- */

/* Q_OK; Q_EINVAL: the positions are of another cluster; Q_ETOOBIG: there are too many archives. */
int node_archive_report(struct groups *groups,
                        const struct cluster_name *name,
                        const struct log_report *report);
/* Stops keeping the log for an archive. Returns false if there is no such archive. */
bool node_archive_retire(struct groups *groups, const struct cluster_name *name);
void retention_receive_holds(struct groups *groups, node_id from, struct reader *r);

#endif
