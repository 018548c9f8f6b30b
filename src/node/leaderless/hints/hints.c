#include "node/leaderless/hints/hints.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/resend.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/requests.h"

/* Target size of a batch. A single hint may exceed it. */
#define BATCH_SIZE ((size_t)256 * 1024)
/* Pause between delivery attempts, doubled each time. The first attempt waits too: by then a live
 * target usually has the write from the replica that accepted it, and need not log it twice. */
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 2000

struct held_reply {
    struct list link; /* In hints->replies. */
    wal_lsn ticket;
    node_id from;
    struct buf body; /* Owned. The body of a FORWARD_REPLY. */
};

struct hints *hints_new(void)
{
    struct hints *hints = heap_alloc(sizeof *hints);
    hint_store_init(&hints->store);
    list_init(&hints->replies);
    return hints;
}

static void free_reply(struct held_reply *held)
{
    list_remove(&held->link);
    buf_deinit(&held->body);
    heap_free(held);
}

void hints_free(struct hints *hints)
{
    struct list *link = hints->replies.next;
    while (link != &hints->replies) {
        struct held_reply *held = LIST_ITEM(link, struct held_reply, link);
        link = link->next;
        free_reply(held);
    }
    hint_store_clear(&hints->store);
    heap_free(hints);
}

/* ---- storing ---- */

/* Whether the hint fits. Hints must not exceed log_keep_bytes, or log compaction would rewrite them
 * endlessly. */
static bool has_room(const struct leaderless_shards *shards, const struct hint *hint)
{
    const size_t bytes = shards->hints->store.bytes + hint->record.size + HINT_OVERHEAD;
    return bytes <= shards->ctx->options.hint_bytes_max &&
           bytes <= shards->ctx->options.log_keep_bytes;
}

static void deliver_reply(struct leaderless_shards *shards, struct held_reply *held)
{
    struct reader r = reader_of(buf_bytes(&held->body));
    list_remove(&held->link);
    if (links_peer(shards->links, held->from) != NULL) {
        forward_reply_receive(shards->router, held->from, &r);
    }
    free_reply(held);
}

void hints_take_reply(struct leaderless_shards *shards,
                      node_id from,
                      uint64_t id,
                      struct bytes reply)
{
    struct hints *hints = shards->hints;
    struct reader r = reader_of(reply);
    struct hint hint;
    hint_read(&r, &hint);
    const struct bytes rest = read_bytes(&r, reader_left(&r));
    if (r.failed || rest.size == 0 || rest.data[0] == FORWARD_HINTED) {
        return; /* Malformed. The request will time out. */
    }
    struct held_reply *held = heap_alloc(sizeof *held);
    held->from = from;
    buf_append_uint(&held->body, id, 8);
    buf_append(&held->body, rest);
    list_append(&hints->replies, &held->link);
    if (!has_room(shards, &hint)) {
        hints->dropped_total += shards->ctx->options.hint_bytes_max > 0 ? hint.target_count : 0;
        deliver_reply(shards, held);
        return;
    }
    held->ticket = hint_store_add(&hints->store, shards->ctx->wal, &hint);
    const uint64_t due_ms = shards->ctx->now_ms + PAUSE_MIN_MS;
    hints->look_at_ms = due_ms < hints->look_at_ms ? due_ms : hints->look_at_ms;
    for (size_t i = 0; i < hint.target_count; i++) {
        struct hint_queue *queue = hint_store_queue(&hints->store, hint.targets[i], hint.group);
        queue->send_at_ms = queue->send_at_ms == 0 ? due_ms : queue->send_at_ms;
    }
}

void hints_log_done(struct leaderless_shards *shards)
{
    struct list *replies = &shards->hints->replies;
    struct list *link = list_first(replies);
    while (link != NULL &&
           LIST_ITEM(link, struct held_reply, link)->ticket <= wal_durable(shards->ctx->wal)) {
        deliver_reply(shards, LIST_ITEM(link, struct held_reply, link));
        link = list_first(replies);
    }
}

/* ---- delivering ---- */

static void make_due(struct leaderless_shards *shards, struct hint_queue *queue)
{
    queue->send_at_ms = shards->ctx->now_ms;
    queue->pause_ms = 0;
    shards->hints->look_at_ms = shards->ctx->now_ms;
}

void hints_on_peer_connected(struct leaderless_shards *shards, node_id peer)
{
    struct list *queues = &shards->hints->store.queues;
    for (struct list *link = queues->next; link != queues; link = link->next) {
        struct hint_queue *queue = LIST_ITEM(link, struct hint_queue, link);
        if (queue->target == peer) {
            make_due(shards, queue);
        }
    }
}

void hints_acknowledged(struct leaderless_shards *shards, node_id from, struct reader *r)
{
    struct hints *hints = shards->hints;
    struct hint_batch ack;
    hint_batch_read(r, &ack);
    struct hint_queue *queue = r->failed ? NULL : hint_store_queue(&hints->store, from, ack.group);
    if (queue == NULL || queue->batch_count == 0 || queue->batch_id != ack.id) {
        return;
    }
    const size_t count = queue->batch_count;
    queue->batch_count = 0;
    make_due(shards, queue);
    hints->delivered_total += hint_store_remove(&hints->store, shards->ctx->wal, queue, count);
}

static struct bytes record_at(struct list *link)
{
    return payload_bytes(LIST_ITEM(link, struct hint_item, link)->hint->record);
}

/* A batch keeps its id and its hints until it is acknowledged, so the acknowledgement of any
 * attempt counts. The id is random because a late acknowledgement may arrive after this node has
 * restarted. */
static void begin_batch(struct node_context *ctx, struct hint_queue *queue)
{
    size_t size = 0;
    queue->batch_id = prng_next(&ctx->prng);
    for (struct list *link = queue->items.next; link != &queue->items && size < BATCH_SIZE;
         link = link->next) {
        size += record_at(link).size;
        queue->batch_count++;
    }
    queue->batch_size = size;
}

static void append_batch(struct node_context *ctx, struct hint_queue *queue, struct buf *out)
{
    if (queue->batch_count == 0) {
        begin_batch(ctx, queue);
    }
    struct writer w = writer_of(buf_reserve(out, HINT_BATCH_HEAD_SIZE), HINT_BATCH_HEAD_SIZE);
    hint_batch_write(&w, &(struct hint_batch){.id = queue->batch_id, .group = queue->group});
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    struct list *link = queue->items.next;
    for (size_t i = 0; i < queue->batch_count; i++) {
        buf_append_sized(out, record_at(link));
        link = link->next;
    }
}

/* Sends the queue's batch. The target is this node itself if it forwarded the write before its own
 * replica could serve; in that case the queue may have been freed on return. */
static void send_batch(struct leaderless_shards *shards, struct hint_queue *queue)
{
    if (queue->target == shards->ctx->self) {
        struct buf batch = {0};
        append_batch(shards->ctx, queue, &batch);
        struct reader r = reader_of(buf_bytes(&batch));
        hints_receive(shards, shards->ctx->self, shards->ctx->view.map->version, &r);
        buf_deinit(&batch);
        return;
    }
    const struct peer *peer = links_peer(shards->links, queue->target);
    const bool may_send = peer != NULL && peer->connected;
    struct buf *out = may_send ? links_send_begin(shards->links, queue->target, PEER_HINTS) : NULL;
    if (out != NULL) {
        append_batch(shards->ctx, queue, out);
        links_send_end(shards->links, queue->target);
    }
}

static bool has_target_left(const struct node_context *ctx, const struct hint_queue *queue)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, queue->group);
    return ctx->view.map->version >= queue->map_version &&
           (shard == NULL || !cluster_members_have(&shard->replicas, queue->target));
}

/* True when the queue's batch is to be sent now. */
static bool advance_timer(struct leaderless_shards *shards, struct hint_queue *queue)
{
    const struct node_context *ctx = shards->ctx;
    if (ctx->now_ms < queue->send_at_ms) {
        return false;
    }
    if (queue->batch_count > 0 &&
        !resend_admit(shards->links, queue->target, queue->sent_at_ms, queue->batch_size)) {
        queue->send_at_ms = ctx->now_ms + PAUSE_MIN_MS;
        return false;
    }
    const uint32_t pause_ms = queue->pause_ms > 0 ? 2 * queue->pause_ms : PAUSE_MIN_MS;
    queue->pause_ms = pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS;
    queue->send_at_ms = ctx->now_ms + queue->pause_ms;
    queue->sent_at_ms = ctx->now_ms;
    return true;
}

void hints_turn(struct leaderless_shards *shards)
{
    struct hints *hints = shards->hints;
    if (shards->ctx->now_ms < hints_deadline(shards)) {
        return;
    }
    hints->look_at_ms = UINT64_MAX;
    struct list *link = hints->store.queues.next;
    while (link != &hints->store.queues) {
        struct hint_queue *queue = LIST_ITEM(link, struct hint_queue, link);
        link = link->next;
        if (has_target_left(shards->ctx, queue)) {
            hints->dropped_total +=
                hint_store_remove(&hints->store, shards->ctx->wal, queue, SIZE_MAX);
            continue;
        }
        const bool is_due = advance_timer(shards, queue);
        hints->look_at_ms = min_u64(hints->look_at_ms, queue->send_at_ms);
        if (is_due) {
            send_batch(shards, queue);
        }
    }
}

uint64_t hints_deadline(const struct leaderless_shards *shards)
{
    const struct hints *hints = shards->hints;
    return hints->store.count > 0 && leaderless_shards_may_run(shards) ? hints->look_at_ms
                                                                       : UINT64_MAX;
}

struct hint_store *hints_store(struct leaderless_shards *shards)
{
    return &shards->hints->store;
}

uint64_t hints_dropped(const struct leaderless_shards *shards)
{
    return shards->hints->dropped_total;
}
