/* Events and commands that move the leadership of Raft groups. */
#ifndef Q_NODE_RAFT_LEADERSHIP_H
#define Q_NODE_RAFT_LEADERSHIP_H

#include "base/ids.h"
#include "node/parts.h"

/* A dial of that link was refused: no process listens at its address. */
void node_peer_refused(struct groups *groups, node_id id);
/* Its own connections to this node have closed, too: the groups that it led elect at once. */
void node_peer_exited(struct groups *groups, node_id id);
/* Hands leadership of every group over (orderly shutdown). */
void node_resign(struct groups *groups);
/* Hands that of a group to that node, if this one leads it and that one catches up soon; else
 * nothing happens. */
void node_transfer(struct groups *groups, group_id group, node_id to);

#endif
