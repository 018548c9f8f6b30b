/* Measures, at a leader, how far each follower has applied the log, and defines when a follower is
 * "ready to lead". A new leader answers nothing until it has applied its backlog, so holding the
 * log is not enough.
 *
 * Followers report their applied index in heartbeat replies. The leader times them in rounds. At
 * the start of a round it notes its commit index and its applied index; the round ends when the
 * follower has stored the first and applied the second.
 *
 * No safety property depends on any of this.
 */
#ifndef Q_NODE_GROUPS_FOLLOWER_LAG_H
#define Q_NODE_GROUPS_FOLLOWER_LAG_H

#include "core/raft/message.h"

struct replica;

/* A ready follower's round takes at most this long, plus a round trip and a heartbeat interval. */
#define READY_LAG_MS 100

/* Call it after Raft has received a heartbeat reply. */
void follower_lag_note_reply(struct replica *replica, const struct raft_message *reply);
/* Call it before raft_tick. */
void follower_lag_tick(struct replica *replica);

/* Whether the follower is being replicated to, and has caught up with the leader or ends its rounds
 * in time. False for the leader itself and for nonmembers. The caller must check that the node is
 * alive. */
bool follower_is_ready(const struct replica *leader, node_id id);
/* Whether the follower has no data and lacks the last membership change, as after it has dropped
 * its replica. */
bool follower_is_empty(const struct replica *leader, node_id id);
/* The index to show for a member: its applied index while that keeps it from being ready, and
 * otherwise the end of its log. */
raft_index follower_position(const struct replica *leader, node_id id);
/* The voter that could serve soonest, ready or not, for a leader that cannot wait. NODE_NONE if
 * none has answered lately, except those that are stopping. */
node_id follower_best(const struct replica *leader);
node_id follower_best_except(const struct replica *leader, node_id excluded);

#endif
