/* Detects replicas whose data has diverged, by comparing rolling checksums
 * (docs/internals/checksums.md).
 *
 * The leader of a group that was written to periodically proposes a checksum entry, a *step*. The
 * entry names the key to begin at and how many bytes to hash. Each replica ends its engine batch at
 * that entry, so all of them hash the same state, in the background. The next step begins where the
 * last one ended, and a *round* of steps covers the whole group. After a round with no new writes,
 * steps stop until the next write. Results go to the leader, which compares them
 * (checksum_compare.h).
 *
 *   checksum.c         proposing, applying and hashing
 *   checksum_report.c  sending the results, and acting on the comparison
 */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "node/groups/replica_parts.h"
#include "node/links/peer_message.h"
#include "node/parts.h"
#include "node/raft/checksum/checksum_compare.h"

struct replica;
struct raft_entry;

void checksum_init(struct replica_checksums *checks);
/* Cancels the checksum work of a replica that is being removed. */
void checksum_leave(struct replica *replica);

/* checksum.c */
bool checksum_is_entry(const struct raft_entry *entry);
/* Records that an entry which may have changed the state was applied. */
void checksum_written(struct replica *replica, raft_index index);
/* Starts hashing. Call it when a checksum entry, and no later entry, has been committed to the
 * engine. */
void checksum_applied(struct replica *replica, raft_index index, const struct raft_entry *entry);
/* Schedules the next step if one is needed. Call it after the replica's role has changed or it has
 * applied entries. */
void checksum_schedule(struct replica *replica);
/* Proposes the next step at once, even if nothing was written. Does nothing unless the replica
 * leads. */
void checksum_propose(struct replica *replica);
void checksum_turn(struct groups *groups);
/* Returns the time at which checksum_turn next has work. */
uint64_t checksum_deadline(const struct groups *groups);
void checksum_stop(struct groups *groups);

/* checksum_report.c */
/* Delivers the replica's own result: a leader compares it, a follower sends it to the leader. */
void checksum_deliver(struct replica *replica);
/* Resends the results that got no answer. */
void checksum_reports_turn(struct groups *groups);
uint64_t checksum_reports_deadline(const struct groups *groups);
void checksum_report_receive(struct replica *replica,
                             node_id from,
                             const struct checksum_report *report);
void checksum_verdict_receive(struct replica *replica,
                              node_id from,
                              const struct checksum_verdict *verdict);
/* Returns the number of steps that are being hashed or are queued. */
size_t checksums_pending(const struct groups *groups);

#endif
