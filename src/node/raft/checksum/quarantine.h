/* Quarantines a replica whose state was found to differ from the other replicas', and rebuilds it
 * from a snapshot.
 *
 * DESIGN (docs/internals/checksums.md) The replica's log is sound, but its state is not. In
 * quarantine it answers no reads, applies nothing and never leads. It still votes and acknowledges
 * entries, so that the group loses no voter. It asks the leader for a snapshot of an entry after
 * its applied index. The snapshot replaces the state, and keeps the log if the log holds that
 * entry; the replica then applies what follows.
 *
 * The quarantine is stored in the group's STATE record, as the index at which applying stopped. A
 * replica is quarantined as long as its state has not passed that index, which only a snapshot
 * makes it do. So lifting the quarantine needs no write, and a crash at any moment leaves either
 * the old state in quarantine or the new state outside it.
 *
 * A replica also detects a wrong state by itself, if a copy of the state has a different number of
 * keys than the replica has counted (db/machine/key_tally.h). No majority confirms that, and all
 * replicas may have the same fault. So the replica first transfers its leadership, and enters
 * quarantine only while another node leads. That way the group's newest leader is never quarantined
 * for this reason, and the group keeps serving. If the replica knows of a quarantined peer, it only
 * transfers leadership, so that a third replica can rebuild that peer.
 */
#ifndef Q_NODE_RAFT_CHECKSUM_QUARANTINE_H
#define Q_NODE_RAFT_CHECKSUM_QUARANTINE_H

#include "base/list.h"
#include "core/raft/log.h"
#include "node/groups/replica_parts.h"
#include "node/parts.h"
#include "store/wal/wal.h"

struct key_tally;
struct replica;

void quarantine_init(struct quarantine *quarantine);
/* Quarantines a replica whose state differs from the other replicas'. */
void quarantine_raise(struct replica *replica);
/* Reports that a background job, named by `job`, has read the state as of `index` and found a
 * different number of keys than the replica has counted. */
void quarantine_report_miscount(struct replica *replica,
                                raft_index index,
                                const struct key_tally *tally,
                                const char *job);
/* Restores the quarantine at startup. `at` is from the STATE record; 0 = none. */
void quarantine_recover(struct replica *replica, raft_index at);
/* Ends the quarantine, after the state has been replaced. */
void quarantine_lift(struct replica *replica);
/* Whether the quarantine would survive a crash, so that the old state may be deleted. */
bool quarantine_is_durable(const struct replica *replica);
/* Asks the leader for a snapshot, even if the replica is not quarantined. Returns false if the
 * request cannot be sent now. */
bool quarantine_ask_for_snapshot(struct replica *replica);
/* Repeats the snapshot requests of the quarantined replicas, and handles replicas whose key count
 * is wrong. */
void quarantine_turn(struct groups *groups);
uint64_t quarantine_deadline(const struct groups *groups);

#endif
