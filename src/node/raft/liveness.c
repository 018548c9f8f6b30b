#include "node/raft/liveness.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "core/raft/suspect.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/leadership.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* Signs of life sent per election timeout: as with heartbeats, one or two may be lost. */
#define SIGNS_PER_TIMEOUT 3
/* A group quiesces no sooner than this many heartbeats after an election timeout, which is more
 * than Raft demands. */
#define HEARTBEATS_SPARE 3

static struct peer *peer_of(struct list *link)
{
    return LIST_ITEM(link, struct raft_peer, life_link)->peer;
}

static uint64_t sign_every_ms(const struct node_context *ctx)
{
    return max_u64(ctx->options.election_min_ms / SIGNS_PER_TIMEOUT, 1);
}

void liveness_init(struct groups *groups)
{
    list_init(&groups->lives);
    groups->lives_at_ms = UINT64_MAX;
}

uint32_t liveness_quiet_after_ms(const struct node_context *ctx)
{
    const struct node_options *options = &ctx->options;
    const uint32_t least_ms = options->election_min_ms + HEARTBEATS_SPARE * options->heartbeat_ms;
    if (options->quiet_after_ms == 0) {
        return 0;
    }
    return options->quiet_after_ms > least_ms ? options->quiet_after_ms : least_ms;
}

/* ---- which replicas watch which peers ---- */

static void watch_peer(struct replica *replica, struct peer *peer)
{
    struct groups *groups = replica->groups;
    struct liveness_watch *watch = &replica->watches.of[replica->watches.count++];
    watch->replica = replica;
    if (list_is_empty(&peer->raft->watched)) {
        list_append(&groups->lives, &peer->raft->life_link);
        groups->lives_at_ms = groups->ctx->now_ms; /* The peer may be silent already. */
    }
    list_append(&peer->raft->watched, &watch->link);
}

/* A leader watches all its followers, including learners, which depend on its messages too. A
 * follower watches its leader. Returns false if one of these nodes is not a peer. */
static bool start_watching(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const struct groups *groups = replica->groups;
    replica->watches.leader = raft->leader;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const node_id id = raft->progress[i].id;
        struct peer *peer = links_peer(groups->links, id);
        if (id == groups->ctx->self || (raft->role != RAFT_LEADER && id != raft->leader)) {
            continue;
        }
        if (peer == NULL) {
            return false;
        }
        watch_peer(replica, peer);
    }
    Q_MARK_IF(NODE_QUIET_LEADER, raft->role == RAFT_LEADER);
    Q_MARK_IF(NODE_QUIET_FOLLOWER, raft->role != RAFT_LEADER);
    return raft->role == RAFT_LEADER || replica->watches.count > 0;
}

void liveness_leave(struct replica *replica)
{
    struct liveness_watches *watches = &replica->watches;
    for (uint32_t i = 0; i < watches->count; i++) {
        struct list *next = watches->of[i].link.next;
        list_remove(&watches->of[i].link);
        if (list_is_empty(next)) { /* Only the list's head is left: no replica watches the peer. */
            list_remove(&LIST_ITEM(next, struct raft_peer, watched)->life_link);
        }
    }
    watches->count = 0;
    watches->leader = NODE_NONE;
}

void liveness_follow(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const node_id leader = raft->quiet ? raft->leader : NODE_NONE;
    if (replica->watches.leader == leader) {
        return;
    }
    liveness_leave(replica);
    if (raft->quiet && !start_watching(replica)) {
        liveness_leave(replica);
        raft_wake(&replica->raft, replica->ctx->now_ms); /* No watch could wake it later. */
    }
}

/* ---- waking ---- */

void replica_wake(struct replica *replica)
{
    if (!replica->raft.quiet) {
        return;
    }
    Q_MARK(NODE_WOKEN_BY_REQUEST);
    raft_wake(&replica->raft, replica->ctx->now_ms);
    liveness_leave(replica);
    replica_touch(replica);
}

static struct replica *take_first(struct peer *peer)
{
    struct list *link = list_first(&peer->raft->watched);
    if (link == NULL) {
        return NULL;
    }
    struct replica *replica = LIST_ITEM(link, struct liveness_watch, link)->replica;
    liveness_leave(replica);
    replica_touch(replica);
    return replica;
}

void liveness_renewed(struct node_context *ctx, struct peer *peer)
{
    struct replica *replica = take_first(peer);
    while (replica != NULL) {
        Q_MARK(NODE_WOKEN_BY_RESTART);
        raft_wake(&replica->raft, ctx->now_ms);
        replica = take_first(peer);
    }
}

static void fell_silent(struct node_context *ctx, struct peer *peer)
{
    struct replica *replica = take_first(peer);
    while (replica != NULL) {
        Q_MARK_IF(NODE_LEADER_WOKEN_BY_SILENCE, replica->raft.role == RAFT_LEADER);
        Q_MARK_IF(NODE_FOLLOWER_WOKEN_BY_SILENCE, replica->raft.role != RAFT_LEADER);
        raft_wake_by_silence(&replica->raft, ctx->now_ms);
        replica = take_first(peer);
    }
}

/* Returns when the peer counts as silent. A stalled node cannot hear the peer, so a local stall
 * restarts the timeout. */
static uint64_t silent_at_ms(const struct groups *groups, const struct peer *peer)
{
    const uint64_t busy_ms =
        peer_was_silent_before_stall(groups, peer) ? 0 : groups->was_busy_at_ms;
    return max_u64(peer->heard_at_ms, busy_ms) + groups->ctx->options.election_min_ms;
}

/* ---- signs of life ---- */

static void send_sign_of_life(struct groups *groups, node_id to, bool asks)
{
    struct buf *out = links_send_begin(groups->links, to, PEER_ALIVE);
    if (out != NULL) {
        if (asks) {
            buf_append_uint(out, 1, 1);
        }
        links_send_end(groups->links, to);
    }
}

/* Sends a sign of life, unless another message served as one within half an interval. The gap is
 * thus at most one and a half intervals. */
static void give_sign(struct groups *groups, const struct peer *peer)
{
    if (groups->ctx->now_ms < peer->sent_at_ms + sign_every_ms(groups->ctx) / 2) {
        return;
    }
    send_sign_of_life(groups, peer->id, false);
}

void liveness_send(struct groups *groups, node_id to)
{
    send_sign_of_life(groups, to, false);
}

void liveness_probe(struct groups *groups, node_id to)
{
    send_sign_of_life(groups, to, true);
}

void liveness_heard(struct groups *groups, node_id from, struct reader *r)
{
    /* A node must give no sign of life before its startup rollback check, or peers would record
     * this start. */
    if (reader_left(r) > 0 && node_is_active(groups)) {
        send_sign_of_life(groups, from, false);
    }
}

void node_peer_refused(struct groups *groups, node_id id)
{
    struct peer *peer = links_peer(groups->links, id);
    groups->ctx->now_ms = groups->ctx->env->monotonic_ms(groups->ctx->env->context);
    if (peer != NULL) {
        peer->refused_at_ms = groups->ctx->now_ms;
        groups->resume_at_ms = groups->ctx->now_ms;
    }
}

void node_peer_exited(struct groups *groups, node_id id)
{
    groups->ctx->now_ms = groups->ctx->env->monotonic_ms(groups->ctx->env->context);
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        struct replica *replica = groups_replica_at(groups, i);
        if (replica->raft.leader == id) {
            raft_peer_exited(&replica->raft, groups->ctx->now_ms, id);
            replica_touch(replica);
        }
    }
}

void liveness_tick(struct groups *groups)
{
    if (groups->ctx->now_ms < groups->lives_at_ms) {
        return;
    }
    const uint64_t every_ms = sign_every_ms(groups->ctx);
    uint64_t next_ms = (groups->ctx->now_ms / every_ms + 1) * every_ms;
    struct list *link = groups->lives.next;
    while (link != &groups->lives) {
        struct peer *peer = peer_of(link);
        link = link->next;
        const uint64_t silent_ms = silent_at_ms(groups, peer);
        if (groups->ctx->now_ms >= silent_ms) {
            fell_silent(groups->ctx, peer);
            link = groups->lives.next; /* Other peers may have left the list too. */
            continue;
        }
        give_sign(groups, peer);
        next_ms = silent_ms < next_ms ? silent_ms : next_ms;
    }
    groups->lives_at_ms = next_ms;
}

uint64_t liveness_deadline(const struct groups *groups)
{
    return list_is_empty(&groups->lives) ? UINT64_MAX : groups->lives_at_ms;
}
