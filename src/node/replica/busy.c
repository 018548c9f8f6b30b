#include "node/replica/busy.h"

#include "core/raft/busy.h"
#include "node/context/context.h"
#include "node/peer/peers.h"
#include "node/replica/groups.h"

bool node_write_busy(const struct node *node, node_id to, struct buf *out)
{
    const struct peer *peer = node_peer(node, to);
    if (peer == NULL || !node_has_version(node, CLUSTER_VERSION_2) || !groups_take_part(node)) {
        return false;
    }
    node_write_header(node, out, PEER_BUSY, peer->incarnation);
    return true;
}

/* The agenda may wake a replica at its old deadline; it then finds nothing due. */
void node_was_busy(struct node *node)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    for (size_t i = 0; i < node_replica_count(node); i++) {
        raft_was_busy(&node_replica_at(node, i)->raft, node->now_ms);
    }
}

void busy_receive(struct node *node, node_id from)
{
    for (size_t i = 0; i < node_replica_count(node); i++) {
        raft_peer_is_busy(&node_replica_at(node, i)->raft, node->now_ms, from);
    }
}
