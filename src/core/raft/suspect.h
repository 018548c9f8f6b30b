/* Evidence from the network that a leader has failed, which is faster than its silence.
 *
 * DESIGN (docs/decisions/0083-failover-on-process-exit.md)
 *
 * These calls only bring a pre-vote forward, or let one be granted. Wrong evidence therefore never
 * affects safety or leases, and deposes a leader only if a majority has it. Any message from the
 * leader cancels it.
 */
#ifndef Q_CORE_RAFT_SUSPECT_H
#define Q_CORE_RAFT_SUSPECT_H

#include "core/raft/raft.h"

/* The connection to `peer` was lost. Its follower still waits for election_min_ms, but for less of
 * the random share beyond it. */
void raft_suspect(struct raft *raft, uint64_t now_ms, node_id peer);
/* The process of `peer` has exited. Its follower grants votes from now on, and asks for them within
 * half a heartbeat interval. Repeated calls change nothing. */
void raft_peer_exited(struct raft *raft, uint64_t now_ms, node_id peer);

#endif
