/* Keeps Raft's timeouts from firing while a node is silent only because it is busy with one long
 * piece of work.
 *
 * These calls only postpone a timeout. That can delay an election, but never affects safety.
 * A few stalls in a row explain a silence, and further ones do not: otherwise a node that no longer
 * leads, or has lost its majority, could prevent an election for as long as it is overloaded.
 */
#ifndef Q_CORE_RAFT_BUSY_H
#define Q_CORE_RAFT_BUSY_H

#include "core/raft/raft.h"

/* Reports that `peer` is running but cannot send Raft messages now. It stays the leader, or counts
 * for CheckQuorum. `is_new_stall`: its loop has run since the previous report. */
void raft_peer_is_busy(struct raft *raft, uint64_t now_ms, node_id peer, bool is_new_stall);
/* Reports that this node could not receive or send until now, so its peers' silence proves
 * nothing. */
void raft_was_busy(struct raft *raft, uint64_t now_ms);
/* Reports that the log device has so much to write that no save is expected to complete before
 * `at_ms`. */
void raft_expect_saves_at(struct raft *raft, uint64_t at_ms);

#endif
