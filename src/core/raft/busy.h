/* Silence that has a known, passing cause: a node that is busy with one long piece of work.
 *
 * These calls only put off a time-out. That can delay an election, and never affects safety.
 */
#ifndef Q_CORE_RAFT_BUSY_H
#define Q_CORE_RAFT_BUSY_H

#include "core/raft/raft.h"

/* `peer` runs, but cannot speak now: it stays the leader, or counts for CheckQuorum. */
void raft_peer_is_busy(struct raft *raft, uint64_t now_ms, node_id peer);
/* This node could not listen or speak until now: the silence of the others says nothing. */
void raft_was_busy(struct raft *raft, uint64_t now_ms);
/* The log device has so much to write that no save is expected to complete before `at_ms`. */
void raft_expect_saves_at(struct raft *raft, uint64_t at_ms);

#endif
