#include "node/raft/inspect/replica_view.h"

#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

bool node_replica_view(const struct groups *groups, group_id group, struct replica_view *out_view)
{
    const struct replica *replica = groups_replica(groups, group);
    if (replica == NULL) {
        return false;
    }
    *out_view = (struct replica_view){
        .raft = &replica->raft, .history = &replica->role_history, .now_ms = groups->ctx->now_ms};
    return true;
}
