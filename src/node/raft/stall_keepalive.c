#include "node/raft/stall_keepalive.h"

#include "core/raft/busy.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/private.h"

/* For this long after a stall, the node may still be handling the work that queued up during it. */
#define AFTERMATH_MS      2000
#define ANNOUNCE_EVERY_MS 500
/* The sender still sends its Raft messages, so only requests get more time. */
#define FLAG_LOOP_RUNS 1

bool stall_write_keepalive(const struct groups *groups, node_id to, struct buf *out)
{
    const struct peer *peer = links_peer(groups->links, to);
    if (peer == NULL || !groups->ctx->has_real_map || !groups_are_active(groups)) {
        return false;
    }
    links_write_header(groups->links, out, PEER_BUSY, peer->incarnation);
    return true;
}

void stall_note_long_work(struct node_context *ctx)
{
    ctx->busy_until_ms = ctx->env->monotonic_ms(ctx->env->context) + AFTERMATH_MS;
}

void stall_announce(struct groups *groups)
{
    struct node_context *ctx = groups->ctx;
    if (ctx->now_ms < groups->announce_at_ms) {
        return;
    }
    groups->announce_at_ms = ctx->now_ms + ANNOUNCE_EVERY_MS;
    stall_note_long_work(ctx);
    if (groups_are_active(groups)) {
        const uint8_t flags = FLAG_LOOP_RUNS;
        links_send_to_all(groups->links, PEER_BUSY, bytes_of(&flags, sizeof flags));
    }
}

bool peer_was_silent_before_stall(const struct groups *groups, const struct peer *peer)
{
    return groups->was_busy_before_ms >= peer->heard_at_ms + groups->ctx->options.election_min_ms;
}

/* Whether the replica follows a leader whose silence this node's long work does not explain. */
static bool follows_silent_leader(const struct groups *groups, const struct raft *raft)
{
    const struct peer *leader =
        raft->role == RAFT_FOLLOWER ? links_peer(groups->links, raft->leader) : NULL;
    return leader != NULL && peer_was_silent_before_stall(groups, leader);
}

/* Extends Raft's timeouts. A replica's timer may still fire at the old deadline, and then finds
 * nothing due. */
void stall_extend_timeouts(struct groups *groups)
{
    groups->ctx->now_ms = groups->ctx->env->monotonic_ms(groups->ctx->env->context);
    stall_note_long_work(groups->ctx);
    groups->was_busy_before_ms = groups->was_busy_at_ms;
    groups->was_busy_at_ms = groups->ctx->now_ms;
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        struct raft *raft = &groups_replica_at(groups, i)->raft;
        if (follows_silent_leader(groups, raft)) {
            raft_expect_saves_at(raft, groups->ctx->now_ms);
        } else {
            raft_was_busy(raft, groups->ctx->now_ms);
        }
    }
}

void stall_receive(struct groups *groups, node_id from, struct reader *r)
{
    struct peer *peer = links_peer(groups->links, from);
    if (peer == NULL) {
        return;
    }
    const bool is_new_stall = !peer->is_stalled;
    peer->busy_until_ms = groups->ctx->now_ms + AFTERMATH_MS;
    peer->is_stalled = reader_left(r) == 0 || (read_u8(r) & FLAG_LOOP_RUNS) == 0;
    for (size_t i = 0; peer->is_stalled && i < groups_replica_count(groups); i++) {
        raft_peer_is_busy(&groups_replica_at(groups, i)->raft, groups->ctx->now_ms, from,
                          is_new_stall);
    }
}

bool stall_holds_up_group(const struct groups *groups, group_id group)
{
    const struct cluster_shard *shard =
        groups->ctx->booted ? cluster_map_shard(groups->ctx->view.map, group) : NULL;
    bool is_held_up = groups->ctx->now_ms < groups->ctx->busy_until_ms;
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        const struct peer *peer = links_peer(groups->links, shard->replicas.nodes[i]);
        is_held_up |= peer != NULL && groups->ctx->now_ms < peer->busy_until_ms;
    }
    return is_held_up;
}

bool stall_holds_up_leader(const struct groups *groups, group_id group)
{
    const struct node_context *ctx = groups->ctx;
    const struct route *route = groups_route(groups, group);
    if (route == NULL || route->is_leaderless) {
        return false;
    }
    const node_id reported = route->hint != NODE_NONE ? route->hint : route->announced;
    const node_id leader = route->replica != NULL ? route->replica->raft.leader : reported;
    if (leader == NODE_NONE) {
        return false;
    }
    const struct peer *peer = links_peer(groups->links, leader);
    return leader == ctx->self ? ctx->now_ms < ctx->busy_until_ms
                               : peer != NULL && ctx->now_ms < peer->busy_until_ms;
}

bool stall_holds_up_any_node(const struct groups *groups)
{
    bool is_held_up = groups->ctx->now_ms < groups->ctx->busy_until_ms;
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        is_held_up |= groups->ctx->now_ms < links_peer_at(groups->links, i)->busy_until_ms;
    }
    return is_held_up;
}
