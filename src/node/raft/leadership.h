/* Events and commands that move the leadership of Raft groups. */
#ifndef Q_NODE_RAFT_LEADERSHIP_H
#define Q_NODE_RAFT_LEADERSHIP_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

/* Reports that a connection to the peer was refused: no process listens at its address. */
void node_peer_refused(struct groups *groups, node_id id);
/* Reports that the peer's process has exited: the groups that it led hold elections at once. */
void node_peer_exited(struct groups *groups, node_id id);
/* Transfers the leadership of every group that this node leads. */
void node_resign(struct groups *groups);
/* For an orderly stop: resigns, and stands for no election from now on. Call it repeatedly, because
 * a leader that has not heard of the stop may still hand over. Refusing that would hold the group's
 * writes until the transfer has timed out, so such a leadership is passed on. */
void node_abstain(struct groups *groups);
/* Whether a transfer of node_resign is under way: it has neither timed out nor given its group a
 * new leader. */
bool node_is_resigning(const struct groups *groups);
/* Transfers the leadership of `group` to node `to`. Does nothing unless this node leads the group
 * and `to` catches up soon and is not stopping. */
void node_transfer(struct groups *groups, group_id group, node_id to);

#endif
