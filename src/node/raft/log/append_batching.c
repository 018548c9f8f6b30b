#include "node/raft/log/append_batching.h"

#include "base/inline.h"
#include "core/raft/shortcuts.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/log/group_commit.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* A spare follower (one that the last commit did not need) waits at most this many times
 * linger_ms. */
#define SPARE_LINGERS 4

static struct append_batching_peer *peer_at(struct list *link)
{
    return LIST_ITEM(link, struct append_batching_peer, link);
}

static struct replica *replica_at(struct list *link)
{
    return LIST_ITEM(link, struct replica, linger_link);
}

/* NULL if the cluster map does not have that node. */
static struct append_batching_peer *find_peer(const struct replica *replica, node_id id)
{
    const struct peer *peer = links_peer(replica->groups->links, id);
    return peer != NULL ? &peer->raft->linger : NULL;
}

static bool lacks_entries(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->next_index <= raft->log.last_index;
}

/* Returns when the peer's wait began. Each commit restarts the wait of a spare peer, so that it
 * gets its entries soon after commits stall. */
static uint64_t waits_since_ms(const struct groups *groups, const struct append_batching_peer *peer)
{
    const uint64_t committed_ms = groups->linger.committed_at_ms;
    const uint64_t latest_ms =
        peer->sent_at_ms + (uint64_t)(SPARE_LINGERS - 1) * groups->ctx->options.linger_ms;
    if (!peer->is_spare || committed_ms < peer->sent_at_ms) {
        return peer->sent_at_ms;
    }
    return committed_ms < latest_ms ? committed_ms : latest_ms;
}

/* Like Nagle's algorithm: under load, entries leave at once only for an idle peer that a commit
 * needs. A peer that owes an acknowledgement is syncing, and could not start on more. A spare peer
 * holds up no commit. A new commit index alone can probably travel with later entries. */
static uint64_t due_ms(const struct groups *groups, const struct append_batching_peer *peer)
{
    if (!peer->is_busy || (peer->is_needed && !peer->owes_ack)) {
        return 0;
    }
    return waits_since_ms(groups, peer) + groups->ctx->options.linger_ms;
}

/* Releases the replica's appends to the peers that are due. */
static void release_replica(struct replica *replica)
{
    struct raft *raft = &replica->raft;
    bool still_waits = false;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        struct append_batching_peer *peer =
            raft_append_delayed(raft, progress) ? find_peer(replica, progress->id) : NULL;
        if (peer != NULL && peer->is_due) {
            peer->gets_entries |= lacks_entries(raft, progress);
            raft_send_delayed(raft, progress->id);
            replica_touch(replica);
        } else if (peer != NULL) {
            still_waits = true;
        }
    }
    if (!still_waits) {
        list_remove(&replica->linger_link);
    }
}

/* A peer is not busy after a lone write, so that write's commit is announced at once. */
static void end_wait(const struct groups *groups, struct append_batching_peer *peer)
{
    const uint64_t now_ms = groups->ctx->now_ms;
    const uint64_t close_ms = 2 * (uint64_t)groups->ctx->options.linger_ms;
    peer->is_busy = peer->gets_entries && now_ms < waits_since_ms(groups, peer) + close_ms;
    if (peer->gets_entries) {
        peer->sent_at_ms = now_ms;
        peer->owes_ack = true;
    }
    peer->is_due = false;
    peer->gets_entries = false;
    list_remove(&peer->link);
}

static void note_append(struct replica *replica, const struct raft_progress *progress)
{
    struct append_batching *linger = &replica->groups->linger;
    struct append_batching_peer *peer = find_peer(replica, progress->id);
    if (peer == NULL) {
        /* The peer is unknown, so the message is dropped; the leader's save must not wait for
         * it. */
        raft_send_delayed(&replica->raft, progress->id);
        replica_touch(replica);
        return;
    }
    if (list_is_empty(&peer->link)) {
        list_append(&linger->peers, &peer->link);
        peer->is_needed = false;
        peer->is_spare = true;
    }
    peer->is_needed |= lacks_entries(&replica->raft, progress) && progress->inflight_count == 0 &&
                       !progress->is_spare;
    peer->is_spare &= progress->is_spare;
    if (list_is_empty(&replica->linger_link)) {
        list_append(&linger->replicas, &replica->linger_link);
    }
}

Q_FLATTEN void append_batching_note(struct replica *replica)
{
    struct append_batching *linger = &replica->groups->linger;
    const struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER) {
        return;
    }
    if (raft->committed_at_ms > linger->committed_at_ms) {
        linger->committed_at_ms = raft->committed_at_ms;
    }
    for (size_t i = 0; i < raft->progress_count; i++) {
        if (raft_append_delayed(raft, &raft->progress[i])) {
            note_append(replica, &raft->progress[i]);
        }
    }
}

void append_batching_note_touched(struct groups *groups)
{
    for (struct list *link = groups->dirty.next; link != &groups->dirty; link = link->next) {
        append_batching_note(LIST_ITEM(link, struct replica, dirty_link));
    }
}

void append_batching_note_reply(struct replica *replica, node_id from)
{
    const struct raft_progress *progress = raft_progress_of(&replica->raft, from);
    struct append_batching_peer *peer = find_peer(replica, from);
    /* The peer stores the appends of all shards that were released together in one sync of its log.
     * So once it has acknowledged those of one shard, it counts as having acknowledged them all. */
    if (progress != NULL && progress->inflight_count == 0 && peer != NULL) {
        peer->owes_ack = false;
    }
}

void append_batching_release(struct groups *groups)
{
    struct append_batching *linger = &groups->linger;
    if (group_commit_is_on(groups) || append_batching_deadline(groups) > groups->ctx->now_ms) {
        return;
    }
    for (struct list *link = linger->peers.next; link != &linger->peers; link = link->next) {
        peer_at(link)->is_due = due_ms(groups, peer_at(link)) <= groups->ctx->now_ms;
    }
    for (struct list *link = linger->replicas.next; link != &linger->replicas;) {
        struct replica *replica = replica_at(link);
        link = link->next;
        release_replica(replica);
    }
    for (struct list *link = linger->peers.next; link != &linger->peers;) {
        struct append_batching_peer *peer = peer_at(link);
        link = link->next;
        if (peer->is_due) {
            end_wait(groups, peer);
        }
    }
}

uint64_t append_batching_deadline(const struct groups *groups)
{
    const struct list *peers = &groups->linger.peers;
    uint64_t at_ms = UINT64_MAX;
    for (struct list *link = peers->next; link != peers; link = link->next) {
        const uint64_t peer_ms = due_ms(groups, peer_at(link));
        at_ms = peer_ms < at_ms ? peer_ms : at_ms;
    }
    return at_ms > groups->ctx->now_ms ? at_ms : groups->ctx->now_ms;
}

uint64_t append_batching_entry_count(const struct groups *groups)
{
    const struct list *replicas = &groups->linger.replicas;
    uint64_t count = 0;
    for (struct list *link = replicas->next; link != replicas; link = link->next) {
        const struct raft *raft = &replica_at(link)->raft;
        count += raft->log.last_index - raft->saving_index;
    }
    return count;
}
