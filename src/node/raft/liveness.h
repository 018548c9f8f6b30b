/* Detects failed peers on behalf of quiesced ("quiet") Raft groups, which have neither heartbeats
 * nor timers (core/raft: quiet_after_ms).
 *
 * The leader's node and the followers' nodes monitor each other instead, once for all their groups.
 * A node that shares a quiesced group with a peer, and has sent it nothing else for a while, sends
 * PEER_ALIVE. Other messages from the peer's current process count as signs of life too. When a
 * peer has been silent for election_min_ms, or has restarted, the quiesced groups that watch it are
 * woken; then Raft's own timers decide. A follower that is woken by silence campaigns
 * election_min_ms to election_max_ms after the last sign of life, as if that had been a heartbeat,
 * each group at its own random time.
 *
 * The cost does not grow with the number of groups: each peer has a list of the quiesced groups
 * that watch it, and only peers with such groups are checked, a few times per election timeout.
 */
#ifndef Q_NODE_RAFT_LIVENESS_H
#define Q_NODE_RAFT_LIVENESS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/list.h"
#include "node/groups/replica_parts.h"
#include "node/parts.h"

#include <stdint.h>

struct peer;
struct replica;

void liveness_init(struct groups *groups);
/* Returns options.quiet_after_ms, raised to the minimum that Raft needs (see struct raft_config). 0
 * (never) stays 0. */
uint32_t liveness_quiet_after_ms(const struct node_context *ctx);
/* Updates the replica's watches after it may have quiesced or woken. */
void liveness_follow(struct replica *replica);
/* Removes all watches of the replica. */
void liveness_leave(struct replica *replica);
/* Wakes the groups that watch the peer, because it has restarted or left the cluster. */
void liveness_renewed(struct node_context *ctx, struct peer *peer);
/* Wakes a quiesced replica. Call it before raft_propose, raft_propose_configuration,
 * raft_read_index and raft_quarantine. */
void replica_wake(struct replica *replica);
/* Sends signs of life, and wakes the groups that watch a silent peer. */
void liveness_tick(struct groups *groups);
/* Both send the peer a sign of life; liveness_probe also asks for one in return. */
void liveness_send(struct groups *groups, node_id to);
void liveness_probe(struct groups *groups, node_id to);
/* Handles a PEER_ALIVE, and answers it if it is a probe. */
void liveness_heard(struct groups *groups, node_id from, struct reader *r);
/* When liveness_tick will have something to do; UINT64_MAX while no local group is quiesced. */
uint64_t liveness_deadline(const struct groups *groups);

#endif
