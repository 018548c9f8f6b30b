/* Announces a group's leader to the nodes that have no replica of the group (PEER_LEADERS).
 *
 * Those nodes get no Raft messages of the group, but name its leader to operators, to cluster-aware
 * clients and to Redis Sentinel clients. A notice lists all such groups that its sender leads. It
 * is only a hint, so it is not acknowledged: it is sent in a few rounds after a change of the
 * leader, the cluster map or a connection, and an idle cluster sends none.
 */
#ifndef Q_NODE_RAFT_LEADER_NOTICES_H
#define Q_NODE_RAFT_LEADER_NOTICES_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

/* Starts the rounds again. */
void leader_notices_renew(struct groups *groups);
/* Call it when a local replica has become leader, or has stepped down. */
void leader_notices_role_changed(struct groups *groups, bool is_leader);
void leader_notices_tick(struct groups *groups);
uint64_t leader_notices_deadline(const struct groups *groups);
void leader_notices_receive(struct groups *groups, node_id from, struct reader *r);

#endif
