/* Who watches whom: nodes listen for each other on behalf of the groups that are quiet.
 *
 * A quiet group (core/raft: quiet_after_ms) has neither heartbeats nor timers. Its leader's node
 * and its followers' nodes listen for each other instead, once for all their groups: whoever shares
 * a quiet group with a peer and has said nothing else to it for a while sends PEER_ALIVE, and any
 * message of the peer's present process is a sign of its life. When a peer has been silent for
 * election_min_ms, or is a new process, the quiet groups that rest on it are woken; then Raft's own
 * timers decide. A follower that is woken by silence campaigns election_min_ms to election_max_ms
 * after the last sign of life, as if it had been a heartbeat, each group at a time of its own.
 *
 * What it costs does not grow with the number of groups: a peer has a list of the quiet groups that
 * rest on it, and only peers with such groups are looked at, some times per election timeout. */
#ifndef Q_NODE_RAFT_LIVENESS_H
#define Q_NODE_RAFT_LIVENESS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/list.h"
#include "node/parts.h"

#include <stdint.h>

struct peer;
struct replica;

/* That a quiet replica rests on a peer's life. */
struct liveness_watch {
    struct list link; /* In the peer's `watched`. */
    struct replica *replica;
};

/* A replica's part: empty while it is not quiet. */
struct liveness_watches {
    struct liveness_watch of[REPLICAS_MAX];
    uint32_t count;
    node_id leader; /* Who led when it went quiet. */
};

void liveness_init(struct groups *groups);
/* The least quiet_after_ms that is proof enough: see struct raft_config. 0 stays 0: never. */
uint32_t liveness_quiet_after_ms(const struct node_context *ctx);
/* The replica may have gone quiet, or may be so no more. */
void liveness_follow(struct replica *replica);
/* The replica goes. */
void liveness_leave(struct replica *replica);
/* The peer is a new process, or is no peer any more: wakes the groups that rest on it. */
void liveness_renewed(struct node_context *ctx, struct peer *peer);
/* Ends the quiet of a replica because something is asked of it: before raft_propose,
 * raft_propose_configuration, raft_read_index and raft_quarantine. */
void replica_wake(struct replica *replica);
/* Sends signs of life, and wakes the groups that rest on a peer that gives none. */
void liveness_tick(struct groups *groups);
/* Gives a peer a sign of life, and asks it for one. */
void liveness_send(struct groups *groups, node_id to);
void liveness_probe(struct groups *groups, node_id to);
/* A sign of life came, which may ask for one. */
void liveness_heard(struct groups *groups, node_id from, struct reader *r);
/* When liveness_tick will have something to do; UINT64_MAX while no group here is quiet. */
uint64_t liveness_deadline(const struct groups *groups);

#endif
