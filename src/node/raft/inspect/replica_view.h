/* A read-only view of one Raft replica, for operators. */
#ifndef Q_NODE_RAFT_INSPECT_REPLICA_VIEW_H
#define Q_NODE_RAFT_INSPECT_REPLICA_VIEW_H

#include "node/parts.h"
#include "node/raft/inspect/role_history.h"

/* Borrowed until the node's next turn. */
struct replica_view {
    const struct raft *raft;
    const struct role_history *history;
    uint64_t now_ms; /* By the monotonic clock, like the times in `history`. */
};

/* False: this node has no Raft replica of the group. */
bool node_replica_view(const struct groups *groups, group_id group, struct replica_view *out_view);

#endif
