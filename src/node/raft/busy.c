#include "node/raft/busy.h"

#include "core/raft/busy.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/private.h"

/* For so long after a node was busy, the work that has queued up behind it may still be under way.
 */
#define AFTERMATH_MS 2000

bool node_write_busy(const struct node *node, node_id to, struct buf *out)
{
    const struct peer *peer = node_peer(node, to);
    if (peer == NULL || !node_has_version(node, CLUSTER_VERSION_2) || !groups_take_part(node)) {
        return false;
    }
    node_write_header(node, out, PEER_BUSY, peer->incarnation);
    return true;
}

void busy_note_own(struct node *node)
{
    node->busy_until_ms = node->env->monotonic_ms(node->env->context) + AFTERMATH_MS;
}

bool peer_was_silent_before_busy(const struct node *node, const struct peer *peer)
{
    return node->groups->was_busy_before_ms >= peer->heard_at_ms + node->options.election_min_ms;
}

/* Whether the replica follows a leader whose silence this node's long work does not explain. */
static bool follows_silent_leader(const struct node *node, const struct raft *raft)
{
    const struct peer *leader = raft->role == RAFT_FOLLOWER ? node_peer(node, raft->leader) : NULL;
    return leader != NULL && peer_was_silent_before_busy(node, leader);
}

/* Its timer may wake a replica at its old deadline; it then finds nothing due. */
void node_was_busy(struct node *node)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    busy_note_own(node);
    node->groups->was_busy_before_ms = node->groups->was_busy_at_ms;
    node->groups->was_busy_at_ms = node->now_ms;
    for (size_t i = 0; i < node_replica_count(node); i++) {
        struct raft *raft = &node_replica_at(node, i)->raft;
        if (follows_silent_leader(node, raft)) {
            raft_expect_saves_at(raft, node->now_ms);
        } else {
            raft_was_busy(raft, node->now_ms);
        }
    }
}

void busy_receive(struct node *node, node_id from)
{
    struct peer *peer = node_peer(node, from);
    if (peer != NULL) {
        peer->busy_until_ms = node->now_ms + AFTERMATH_MS;
    }
    for (size_t i = 0; i < node_replica_count(node); i++) {
        raft_peer_is_busy(&node_replica_at(node, i)->raft, node->now_ms, from);
    }
}

bool busy_holds_up_group(const struct node *node, group_id group)
{
    const struct cluster_shard *shard =
        node->booted ? cluster_map_shard(node->view.map, group) : NULL;
    bool is_held_up = node->now_ms < node->busy_until_ms;
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        const struct peer *peer = node_peer(node, shard->replicas.nodes[i]);
        is_held_up |= peer != NULL && node->now_ms < peer->busy_until_ms;
    }
    return is_held_up;
}
