/* Speeds up elections with evidence from the network that a leader has failed, which arrives sooner
 * than a timeout.
 *
 * DESIGN (docs/decisions/0083)
 *
 * These calls only start a pre-vote earlier, or allow one to be granted. Wrong evidence therefore
 * never affects safety or leases, and deposes a leader only if a majority has it. Any message from
 * the leader cancels the evidence.
 */
#ifndef Q_CORE_RAFT_SUSPECT_H
#define Q_CORE_RAFT_SUSPECT_H

#include "core/raft/raft.h"

/* Reports that the connection to `peer` was lost. If `peer` is the leader, this follower still
 * waits for election_min_ms, but the random part of its timeout is shortened. */
void raft_suspect(struct raft *raft, uint64_t now_ms, node_id peer);
/* Reports that the process of `peer` has exited. If `peer` is the leader, this follower grants
 * votes from now on, and campaigns within half a heartbeat interval. Repeated calls change
 * nothing. */
void raft_peer_exited(struct raft *raft, uint64_t now_ms, node_id peer);

#endif
