/* Leader's side of a snapshot: streams a group's state from an engine snapshot in chunks.
 *
 * One stream at a time to each node, so that one that takes long to install what it got (its disk
 * is slow, it hardly gets to run) keeps nobody else behind, and a few in all. A few chunks are in
 * flight; the receiver acknowledges the next sequence number it wants, and whatever got lost is
 * sent again from there. The engine snapshot is taken when the stream starts, at the applied index
 * of that moment.
 */
#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/context/throttle.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/resend.h"
#include "node/raft/groups.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"
#include "node/raft/snapshot_status.h"

#define CHUNK_SIZE       ((size_t)256 * 1024)
#define CHUNKS_IN_FLIGHT 4
/* Each holds as many chunks in memory, and reads the disk. */
#define STREAMS_MAX 4
#define RESEND_MS   300
/* No acknowledgement for so long: the follower is gone; the leader will start anew when it is back.
 */
#define GIVE_UP_MS 10000
/* So long another follower goes first after that: each one asks ten times meanwhile, at least. */
#define OTHERS_FIRST_MS 2000
/* One that receives another group's snapshot is not asked again for so long. */
#define BUSY_MS 500
/* A leader that wants a snapshot for a follower asks with each heartbeat. */
#define PATIENCE_HEARTBEATS 10

struct chunk {
    struct buf data; /* Owned. */
    uint64_t checksum;
    uint64_t sent_at_ms;
    bool last;
};

struct snapshot_sender {
    struct list link;        /* In groups->streams. */
    struct replica *replica; /* Borrowed: whose state it is. */
    node_id to;
    raft_term term;
    uint64_t id;
    raft_index index;
    raft_term index_term;
    struct engine_snapshot *snapshot;      /* Owned. */
    struct engine_iterator *iterator;      /* Owned. */
    struct chunk chunks[CHUNKS_IN_FLIGHT]; /* By sequence modulo. */
    uint32_t acked;                        /* First sequence not acknowledged. */
    uint32_t made;                         /* First sequence not made yet. */
    uint64_t checksum;
    bool complete;   /* The last chunk was made. */
    bool is_rebuild; /* Raft did not ask for it. */
    struct throttle throttle;
    uint64_t resend_at_ms;
    uint64_t heard_at_ms;
    uint64_t began_at_ms;
};

static struct snapshot_sender *sender_at(struct list *link)
{
    return LIST_ITEM(link, struct snapshot_sender, link);
}

/* NULL when nothing is being sent to that node. */
static struct snapshot_sender *sender_to(const struct groups *groups, node_id to)
{
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        if (sender_at(at)->to == to) {
            return sender_at(at);
        }
    }
    return NULL;
}

static void stop(struct snapshot_sender *sender)
{
    struct node_context *ctx = sender->replica->ctx;
    ctx->engine->ops->iterator_free(sender->iterator);
    ctx->engine->ops->snapshot_free(ctx->engine, sender->snapshot);
    for (size_t i = 0; i < CHUNKS_IN_FLIGHT; i++) {
        buf_deinit(&sender->chunks[i].data);
    }
    list_remove(&sender->link);
    heap_free(sender);
}

void snapshot_send_stop(struct groups *groups)
{
    while (!list_is_empty(&groups->streams)) {
        stop(sender_at(list_first(&groups->streams)));
    }
}

static bool is_free(const struct groups *groups, node_id to)
{
    size_t count = 0;
    for (const struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        count++;
    }
    return count < STREAMS_MAX && sender_to(groups, to) == NULL;
}

/* Of the replicas that want a stream to that node, or, with NODE_NONE, to any that may have one
 * now. NULL = none. They wait in the order in which they asked first; one that asks no more has
 * lost its place. */
static struct replica *first_waiting(struct groups *groups, node_id to)
{
    const uint64_t patience_ms = (uint64_t)groups->ctx->options.heartbeat_ms * PATIENCE_HEARTBEATS;
    struct list *next = NULL;
    for (struct list *at = groups->streams_wanted.next; at != &groups->streams_wanted; at = next) {
        struct replica *replica = LIST_ITEM(at, struct replica, stream_link);
        next = at->next;
        if (replica->stream_asked_ms + patience_ms < groups->ctx->now_ms) {
            list_remove(at);
        } else if (to != NODE_NONE ? replica->stream_to == to
                                   : is_free(groups, replica->stream_to)) {
            return replica;
        }
    }
    return NULL;
}

/* A stream is free: whose turn it is is made to ask again, at once instead of at its next
 * heartbeat. With hundreds of groups to be sent that is most of the time it takes. */
static void call_next(struct groups *groups)
{
    struct replica *first = first_waiting(groups, NODE_NONE);
    if (first == NULL) {
        return;
    }
    struct raft *raft = &first->raft;
    const struct raft_progress *progress = raft_progress_of(raft, first->stream_to);
    if (raft->role == RAFT_LEADER && progress != NULL && progress->state == RAFT_PROBE) {
        raft_peer_unreachable(raft, first->stream_to); /* Its probe counts as lost. */
        replica_touch(first);
    }
}

static void finish(struct snapshot_sender *sender, bool ok)
{
    struct replica *replica = sender->replica;
    const node_id to = sender->to;
    const raft_index index = sender->index;
    log_event(LOG_INFO, "snapshot_sent", "group=%u to=%u index=%llu ok=%d", replica->group, to,
              (unsigned long long)index, (int)ok);
    const bool is_rebuild = sender->is_rebuild;
    stop(sender);
    if (!is_rebuild) {
        raft_snapshot_done(&replica->raft, to, ok, index);
        replica_touch(replica);
    }
    call_next(replica->groups);
}

/* Fills the next chunk with whole records: key size u32, value size u32, key (group cut off),
 * value. False when the engine failed. */
static bool make_chunk(struct snapshot_sender *sender)
{
    struct node_context *ctx = sender->replica->ctx;
    const struct engine_ops *ops = ctx->engine->ops;
    struct chunk *chunk = &sender->chunks[sender->made % CHUNKS_IN_FLIGHT];
    buf_clear(&chunk->data);
    chunk->last = true;
    while (ops->iterator_next(sender->iterator)) {
        const struct bytes key = ops->iterator_key(sender->iterator);
        struct bytes value = ops->iterator_value(sender->iterator);
        Q_CHECK(key.size > 4);
        buf_append_uint(&chunk->data, key.size - 4, 4);
        buf_append_uint(&chunk->data, value.size, 4);
        buf_append(&chunk->data, bytes_of(key.data + 4, key.size - 4));
        buf_append(&chunk->data, value);
        if (buf_size(&chunk->data) >= CHUNK_SIZE) {
            chunk->last = false;
            break;
        }
    }
    const int err = ops->iterator_error(sender->iterator);
    if (err != Q_OK) {
        node_judge_read(ctx, err);
        return false;
    }
    sender->checksum = hash_bytes_seeded(buf_bytes(&chunk->data), sender->checksum);
    chunk->checksum = sender->checksum;
    sender->complete = chunk->last;
    sender->made++;
    /* A stream that the log runs away from would have to be sent again and again: it hurries. */
    if (sender->replica->raft.log.bytes <= ctx->options.log_keep_bytes) {
        throttle_spend(&sender->throttle, ctx->options.background_rate, ctx->now_ms,
                       buf_size(&chunk->data));
    }
    return true;
}

static void send_chunk(struct snapshot_sender *sender, uint32_t sequence)
{
    struct groups *groups = sender->replica->groups;
    struct chunk *chunk = &sender->chunks[sequence % CHUNKS_IN_FLIGHT];
    chunk->sent_at_ms = groups->ctx->now_ms;
    const struct snapshot_chunk header = {
        .group = sender->replica->group,
        .term = sender->term,
        .id = sender->id,
        .index = sender->index,
        .index_term = sender->index_term,
        .sequence = sequence,
        .last = chunk->last,
        .checksum = chunk->checksum,
    };
    struct buf *out = links_send_begin(groups->links, sender->to, PEER_SNAPSHOT_CHUNK);
    if (out == NULL) {
        return;
    }
    struct writer w =
        writer_of(buf_reserve(out, SNAPSHOT_CHUNK_HEADER_SIZE), SNAPSHOT_CHUNK_HEADER_SIZE);
    snapshot_chunk_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    buf_append(out, buf_bytes(&chunk->data));
    links_send_end(groups->links, sender->to);
}

/* When another chunk is to be made; UINT64_MAX: none before an acknowledgement. */
static uint64_t chunk_due_ms(const struct snapshot_sender *sender)
{
    const struct node_context *ctx = sender->replica->ctx;
    if (sender->complete || sender->made - sender->acked == CHUNKS_IN_FLIGHT) {
        return UINT64_MAX;
    }
    return throttle_due_ms(&sender->throttle, ctx->now_ms);
}

static void fill_window(struct snapshot_sender *sender)
{
    while (chunk_due_ms(sender) == sender->replica->ctx->now_ms) {
        if (!make_chunk(sender)) {
            finish(sender, false);
            return;
        }
        send_chunk(sender, sender->made - 1);
    }
}

static bool is_its_turn(struct replica *replica, node_id to)
{
    struct groups *groups = replica->groups;
    replica->stream_asked_ms = groups->ctx->now_ms;
    replica->stream_to = to;
    if (list_is_empty(&replica->stream_link)) {
        list_append(&groups->streams_wanted, &replica->stream_link);
    }
    const bool is_way_free = is_free(groups, to);
    const bool is_first = first_waiting(groups, to) == replica;
    Q_MARK_IF(SNAPSHOT_SEND_BUSY, !is_way_free);
    Q_MARK_IF(SNAPSHOT_SEND_QUEUED, is_way_free && !is_first);
    return is_way_free && is_first;
}

/* One that takes nothing (its disk hangs) must not keep a stream from the others; and what is wrong
 * or being replaced here is not for others. */
static bool may_begin(struct replica *replica, node_id to)
{
    struct groups *groups = replica->groups;
    const struct peer *peer = links_peer(groups->links, to);
    return peer != NULL && groups->ctx->now_ms >= peer->raft->stream_after_ms &&
           !snapshot_is_installing(replica) && !replica->fence.is_up && is_its_turn(replica, to);
}

/* False when it cannot begin now. */
static bool begin(struct replica *replica, node_id to, bool is_rebuild)
{
    struct groups *groups = replica->groups;
    const raft_index index = replica->raft.applied_index;
    raft_term term = 0;
    if (index == 0 || !raft_log_term(&replica->raft.log, index, &term) || !may_begin(replica, to)) {
        return false;
    }
    list_remove(&replica->stream_link);
    Q_CHECK(replica->machine.meta.applied_index == index);
    struct snapshot_sender *sender = heap_alloc(sizeof *sender);
    sender->replica = replica;
    sender->to = to;
    sender->term = replica->raft.hard.term;
    sender->id = ++groups->last_stream_id;
    sender->index = index;
    sender->index_term = term;
    sender->began_at_ms = groups->ctx->now_ms;
    sender->is_rebuild = is_rebuild;
    sender->snapshot = groups->ctx->engine->ops->snapshot_new(groups->ctx->engine);
    struct storage_key from;
    struct storage_key end;
    storage_key_space(&from, replica->group, SPACE_META);
    storage_key_space(&end, replica->group, SPACE_END);
    sender->iterator = groups->ctx->engine->ops->iterator_new(
        groups->ctx->engine, sender->snapshot, storage_key_bytes(&from), storage_key_bytes(&end));
    sender->heard_at_ms = groups->ctx->now_ms;
    sender->resend_at_ms = groups->ctx->now_ms + RESEND_MS;
    Q_MARK_IF(SNAPSHOT_SEND_BESIDE, !list_is_empty(&groups->streams));
    list_append(&groups->streams, &sender->link);
    log_event(LOG_INFO, "snapshot_send", "group=%u to=%u index=%llu", replica->group, to,
              (unsigned long long)index);
    fill_window(sender);
    return true;
}

void snapshot_send_start(struct replica *replica, node_id to)
{
    if (!begin(replica, to, false)) {
        /* The leader asks again at a later heartbeat. */
        raft_snapshot_done(&replica->raft, to, false, 0);
    }
}

void snapshot_send_rebuild(struct replica *replica, node_id to)
{
    const struct snapshot_sender *sender = sender_to(replica->groups, to);
    const bool is_under_way = sender != NULL && sender->replica == replica;
    if (!is_under_way) {
        (void)begin(replica, to, true); /* Else it asks again. */
    }
}

void snapshot_send_ack(struct groups *groups, node_id from, const struct snapshot_ack *ack)
{
    struct snapshot_sender *sender = sender_to(groups, from);
    if (sender == NULL || sender->id != ack->id) {
        Q_MARK(SNAPSHOT_ACK_STALE);
        return;
    }
    sender->heard_at_ms = groups->ctx->now_ms;
    switch (ack->status) {
    case SNAPSHOT_INSTALLED: finish(sender, true); return;
    case SNAPSHOT_REFUSED:
        Q_MARK(SNAPSHOT_SEND_REFUSED);
        finish(sender, false);
        return;
    case SNAPSHOT_BUSY:
        links_peer(groups->links, from)->raft->stream_after_ms = groups->ctx->now_ms + BUSY_MS;
        finish(sender, false);
        return;
    case SNAPSHOT_CONTINUE: break;
    }
    if (ack->next_sequence > sender->acked && ack->next_sequence <= sender->made) {
        Q_MARK_IF(SNAPSHOT_SEND_LONG, ack->next_sequence > CHUNKS_IN_FLIGHT);
        sender->acked = ack->next_sequence;
        sender->resend_at_ms = groups->ctx->now_ms + RESEND_MS;
        fill_window(sender);
    } else {
        Q_MARK(SNAPSHOT_ACK_REPEATED);
    }
}

static void send_again(struct snapshot_sender *sender)
{
    sender->resend_at_ms = sender->replica->ctx->now_ms + RESEND_MS;
    /* All acknowledged: the last one again, to hear how the installation goes. */
    uint32_t first = sender->acked;
    Q_MARK_IF(SNAPSHOT_SEND_RESENT, first < sender->made);
    if (first == sender->made && first > 0) {
        Q_MARK(SNAPSHOT_SEND_ASKED_ON);
        first--;
    }
    const struct chunk *oldest = &sender->chunks[first % CHUNKS_IN_FLIGHT];
    if (!resend_admit(sender->replica->groups->links, sender->to, oldest->sent_at_ms,
                      buf_size(&oldest->data))) {
        sender->resend_at_ms = sender->replica->ctx->now_ms + RESEND_POLL_MS;
        return;
    }
    for (uint32_t i = first; i < sender->made; i++) {
        send_chunk(sender, i);
    }
}

static void stop_and_call_next(struct snapshot_sender *sender)
{
    struct groups *groups = sender->replica->groups;
    stop(sender);
    call_next(groups);
}

static void tick(struct snapshot_sender *sender)
{
    struct groups *groups = sender->replica->groups;
    const struct raft *raft = &sender->replica->raft;
    if (raft->role != RAFT_LEADER || raft->hard.term != sender->term) {
        Q_MARK(SNAPSHOT_SEND_DEPOSED);
        stop_and_call_next(sender);
        return;
    }
    const struct raft_progress *progress = raft_progress_of(raft, sender->to);
    if (!sender->is_rebuild && (progress == NULL || progress->state != RAFT_SNAPSHOT)) {
        stop_and_call_next(sender); /* It caught up by itself. */
        return;
    }
    struct peer *to = links_peer(groups->links, sender->to);
    if (to == NULL) {
        finish(sender, false); /* It has left the cluster. */
    } else if (groups->ctx->now_ms >= sender->heard_at_ms + GIVE_UP_MS) {
        to->raft->stream_after_ms = groups->ctx->now_ms + OTHERS_FIRST_MS;
        finish(sender, false);
    } else if (groups->ctx->now_ms >= sender->resend_at_ms) {
        send_again(sender);
    }
}

void snapshot_send_tick(struct groups *groups)
{
    struct list *next = NULL;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = next) {
        next = at->next;
        if (chunk_due_ms(sender_at(at)) == groups->ctx->now_ms) {
            fill_window(sender_at(at));
        } else {
            tick(sender_at(at));
        }
    }
}

uint64_t snapshot_send_deadline(const struct groups *groups)
{
    uint64_t earliest = UINT64_MAX;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        const uint64_t resend_at_ms = sender_at(at)->resend_at_ms;
        const uint64_t chunk_at_ms = chunk_due_ms(sender_at(at));
        earliest = chunk_at_ms < earliest ? chunk_at_ms : earliest;
        earliest = resend_at_ms < earliest ? resend_at_ms : earliest;
    }
    return earliest;
}

raft_index snapshot_send_index(const struct replica *replica)
{
    const struct groups *groups = replica->groups;
    raft_index least = UINT64_MAX;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        const struct snapshot_sender *sender = sender_at(at);
        if (sender->replica == replica && sender->index < least) {
            least = sender->index;
        }
    }
    return least;
}

void snapshot_send_leave(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct list *next = NULL;
    list_remove(&replica->stream_link);
    for (struct list *at = groups->streams.next; at != &groups->streams; at = next) {
        next = at->next;
        if (sender_at(at)->replica == replica) {
            stop(sender_at(at));
        }
    }
}

size_t snapshot_transfer_count(const struct groups *groups)
{
    size_t count = 0;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        count++;
    }
    return count;
}

struct snapshot_transfer snapshot_transfer_at(const struct groups *groups, size_t place)
{
    struct list *at = groups->streams.next;
    for (size_t i = 0; i < place; i++) {
        at = at->next;
    }
    const struct snapshot_sender *sender = sender_at(at);
    const uint64_t done = sender->acked * CHUNK_SIZE;
    return (struct snapshot_transfer){
        .group = sender->replica->group,
        .from = groups->ctx->self,
        .to = sender->to,
        .phase = SNAPSHOT_PHASE_COPYING,
        .index = sender->index,
        .bytes_done = done,
        .rate = done * 1000 / (groups->ctx->now_ms - sender->began_at_ms + 1),
        .attempts = 1,
    };
}

raft_index snapshot_log_needed_after(const struct replica *replica)
{
    return snapshot_send_index(replica);
}

void snapshot_give_up(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct list *next = NULL;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = next) {
        next = at->next;
        if (sender_at(at)->replica == replica) {
            finish(sender_at(at), false);
        }
    }
}
