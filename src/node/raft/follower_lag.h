/* A leader's measure of how far each follower has applied the log, and the definition of "ready to
 * lead". A new leader answers nothing until it has applied its backlog, so holding the log is not
 * enough.
 *
 * Followers report their applied index in heartbeat replies. The leader times them in rounds: a
 * round ends when the follower has stored what was committed, and applied what the leader had
 * applied, at its start. Before cluster version 5 nothing is reported, and only the log counts.
 * No safety property depends on any of this.
 */
#ifndef Q_NODE_RAFT_FOLLOWER_LAG_H
#define Q_NODE_RAFT_FOLLOWER_LAG_H

#include "core/raft/message.h"

struct replica;

/* A ready follower's round takes at most this long, plus a round trip and a heartbeat interval. */
#define READY_LAG_MS 100

/* Call it after Raft has received a heartbeat reply. */
void follower_lag_note_reply(struct replica *replica, const struct raft_message *reply);
/* Call it before raft_tick. */
void follower_lag_tick(struct replica *replica);

/* The follower replicates, and is level with the leader or ends its rounds in time. False for the
 * leader itself and for nonmembers. The caller must check that the node is alive. */
bool follower_is_ready(const struct replica *leader, node_id id);
/* Whether the follower has no data and lacks the last change of members, as after a drop. */
bool follower_is_empty(const struct replica *leader, node_id id);
/* The index to show for a member: its applied index while that keeps it from being ready, and
 * otherwise the end of its log. */
raft_index follower_position(const struct replica *leader, node_id id);
/* The voter that could serve soonest, ready or not, for a leader that cannot wait. NODE_NONE if
 * none has answered lately. */
node_id follower_best(const struct replica *leader);
node_id follower_best_except(const struct replica *leader, node_id excluded);

#endif
