#include "node/links/pieces.h"

#include "base/array.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"
#include "node/links/relay.h"
#include "node/links/resend.h"

/* Large enough that the largest plain value, with its key and a full repair page or stream range
 * before it, is sent unsplit. */
#define WHOLE_SIZE_MAX (VALUE_SIZE_MAX + (size_t)1024 * 1024)
#define PIECE_SIZE     ((size_t)1024 * 1024)
/* The rest of a frame is for headers. */
#define FRAME_BODY_SIZE_MAX (FRAME_SIZE_MAX - 128)
/* A larger message would not fit into one batch of the log. */
#define MESSAGE_SIZE_MAX ((uint64_t)1 << 30)
/* Limits of the queue for one peer. A single message may exceed the size. */
#define QUEUE_COUNT_MAX   16
#define QUEUE_SIZE_MAX    ((size_t)256 * 1024 * 1024)
#define RESEND_MS         300
#define RELAYED_RESEND_MS 1000 /* No echo tells whether a relayed piece is still queued. */
#define GIVE_UP_MS        5000
#define LATER_POLL_MS     20
/* The receiver is given time to act on a message before a repetition is sent: 32 MB/s. */
#define BYTES_PER_MS ((size_t)32 * 1024)

enum kind { KIND_PIECE = 1, KIND_TAKEN = 2, KIND_LATER = 3 };

struct outgoing {
    struct pieces_name name;
    struct pieces_path path;
    uint64_t id;
    uint64_t incarnation; /* Incarnation of the receiver. */
    struct buf message;   /* Owned. */
};

/* The state of transfers in both directions between this node and a peer. */
struct lane {
    struct list link;
    node_id peer;
    struct outgoing queue[QUEUE_COUNT_MAX];
    size_t count;
    size_t taken;              /* Acknowledged bytes of queue[0]. */
    bool is_polling;           /* The receiver of queue[0] is waiting for memory. */
    uint64_t send_at_ms;       /* When to send the piece that begins at `taken`. */
    uint64_t sent_at_ms;       /* When that piece was last sent; 0 = never. */
    uint64_t moved_at_ms;      /* When `taken` last grew, or queue[0] became the first. */
    struct pieces_name last;   /* Name of the last completed message. */
    uint64_t last_until_ms;    /* Until then a message named `last` is not queued again. */
    uint64_t from_incarnation; /* With from_id: the newest message that has begun to arrive. */
    uint64_t from_id;
    uint64_t arrived;
    uint64_t heard_at_ms;
    struct buf incoming; /* Owned; empty once that message is complete or given up. */
};

struct pieces {
    struct list lanes;
    uint64_t last_id;
    size_t whole_size_max;
    size_t piece_size;
    size_t frame_size_max;
    size_t queue_size_max;
};

struct pieces *pieces_new(void)
{
    struct pieces *pieces = heap_alloc(sizeof *pieces);
    list_init(&pieces->lanes);
    pieces->whole_size_max = WHOLE_SIZE_MAX;
    pieces->piece_size = PIECE_SIZE;
    pieces->frame_size_max = FRAME_BODY_SIZE_MAX;
    pieces->queue_size_max = QUEUE_SIZE_MAX;
    return pieces;
}

static void drop_first(struct lane *lane, uint64_t now_ms)
{
    buf_deinit(&lane->queue[0].message);
    ARRAY_REMOVE(lane->queue, lane->count, 0, 1);
    lane->taken = 0;
    lane->is_polling = false;
    lane->sent_at_ms = 0;
    lane->send_at_ms = now_ms;
    lane->moved_at_ms = now_ms;
}

static void lane_free(struct lane *lane)
{
    while (lane->count > 0) {
        drop_first(lane, 0);
    }
    buf_deinit(&lane->incoming);
    list_remove(&lane->link);
    heap_free(lane);
}

void pieces_free(struct pieces *pieces)
{
    struct list *link = pieces->lanes.next;
    while (link != &pieces->lanes) {
        struct lane *lane = LIST_ITEM(link, struct lane, link);
        link = link->next;
        lane_free(lane);
    }
    heap_free(pieces);
}

void pieces_set_limit(struct links *links, size_t size)
{
    links->pieces->whole_size_max = size;
    links->pieces->piece_size = size;
}

void pieces_set_frame_limit(struct links *links, size_t frame_size, size_t queue_size)
{
    links->pieces->frame_size_max = frame_size;
    links->pieces->queue_size_max = queue_size;
}

static struct lane *find_lane(const struct links *links, node_id peer)
{
    struct list *lanes = &links->pieces->lanes;
    for (struct list *link = lanes->next; link != lanes; link = link->next) {
        struct lane *lane = LIST_ITEM(link, struct lane, link);
        if (lane->peer == peer) {
            return lane;
        }
    }
    return NULL;
}

static struct lane *lane_to(struct links *links, node_id peer)
{
    struct lane *lane = find_lane(links, peer);
    if (lane == NULL) {
        lane = heap_alloc(sizeof *lane);
        lane->peer = peer;
        list_append(&links->pieces->lanes, &lane->link);
    }
    return lane;
}

/* ---- sending ---- */

bool pieces_are_needed(const struct links *links, size_t size)
{
    return size > links->pieces->whole_size_max;
}

bool pieces_fits_frame(const struct links *links, size_t size)
{
    return size <= links->pieces->frame_size_max;
}

bool pieces_queued_at(const struct links *links,
                      node_id to,
                      size_t index,
                      struct pieces_name *out_name)
{
    const struct lane *lane = find_lane(links, to);
    if (lane == NULL || index >= lane->count) {
        return false;
    }
    *out_name = lane->queue[index].name;
    return true;
}

bool pieces_have(const struct links *links, node_id to, struct pieces_name name)
{
    const struct lane *lane = find_lane(links, to);
    for (size_t i = 0; lane != NULL && i < lane->count; i++) {
        if (memcmp(&lane->queue[i].name, &name, sizeof name) == 0) {
            return true;
        }
    }
    return lane != NULL && links->ctx->now_ms < lane->last_until_ms &&
           memcmp(&lane->last, &name, sizeof name) == 0;
}

struct buf *pieces_begin(struct links *links,
                         node_id to,
                         struct pieces_path path,
                         enum peer_message_type type,
                         struct pieces_name name,
                         size_t size)
{
    const struct peer *peer = links_peer(links, to);
    if (peer == NULL || pieces_have(links, to, name)) {
        return NULL;
    }
    struct lane *lane = lane_to(links, to);
    size_t queued = size;
    for (size_t i = 0; i < lane->count; i++) {
        queued += buf_size(&lane->queue[i].message);
        /* Earlier messages take the new path too, because one on a broken path would hold this one
         * up. */
        if (!path.is_leaderless && !lane->queue[i].path.is_leaderless) {
            lane->queue[i].path = path;
        }
    }
    const size_t memory = links->ctx->options.pieces_bytes_max;
    const size_t size_max = min_u64(memory > 0 ? memory : SIZE_MAX, links->pieces->queue_size_max);
    if (lane->count == QUEUE_COUNT_MAX || (lane->count > 0 && queued > size_max)) {
        return NULL;
    }
    if (lane->count == 0) {
        lane->send_at_ms = links->ctx->now_ms;
        lane->moved_at_ms = links->ctx->now_ms;
    }
    struct outgoing *outgoing = &lane->queue[lane->count++];
    *outgoing = (struct outgoing){.name = name,
                                  .path = path,
                                  .id = ++links->pieces->last_id,
                                  .incarnation = peer->incarnation};
    (void)buf_reserve(&outgoing->message, 1 + size);
    buf_append_uint(&outgoing->message, type, 1);
    return &outgoing->message;
}

static void append_head(
    struct buf *out, enum kind kind, uint64_t incarnation, uint64_t id, uint64_t offset)
{
    buf_append_uint(out, kind, 1);
    buf_append_uint(out, incarnation, 8);
    buf_append_uint(out, id, 8);
    buf_append_uint(out, offset, 8);
}

/* Begins a piece or an acknowledgement of `size` bytes; finish it with end_send. NULL = it cannot
 * be sent. */
static struct buf *begin_send(struct links *links, node_id to, struct pieces_path path, size_t size)
{
    return path.is_leaderless ? links->events.begin_leaderless_piece(links->events.owner, to, size)
                              : relay_send_begin(links, to, path.via, PEER_PIECE);
}

static void end_send(struct links *links, node_id to, struct pieces_path path)
{
    if (!path.is_leaderless) {
        relay_send_end(links, to, path.via);
    }
}

static void send_piece(struct links *links, struct lane *lane)
{
    const struct outgoing *outgoing = &lane->queue[0];
    const struct bytes message = buf_bytes(&outgoing->message);
    const size_t left = message.size - lane->taken;
    const size_t most = lane->is_polling ? 1 : links->pieces->piece_size;
    const struct bytes data = bytes_of(message.data + lane->taken, left < most ? left : most);
    const bool is_relayed = outgoing->path.via != NODE_NONE;
    if (!is_relayed && !resend_admit(links, lane->peer, lane->sent_at_ms, data.size)) {
        lane->send_at_ms = links->ctx->now_ms + RESEND_POLL_MS;
        return;
    }
    lane->sent_at_ms = links->ctx->now_ms;
    struct buf *out = begin_send(links, lane->peer, outgoing->path, PIECES_HEAD_SIZE + data.size);
    lane->send_at_ms = links->ctx->now_ms + (is_relayed ? RELAYED_RESEND_MS : RESEND_MS);
    if (out != NULL) {
        append_head(out, KIND_PIECE, links->ctx->identity.incarnation, outgoing->id, lane->taken);
        buf_append_uint(out, outgoing->incarnation, 8);
        buf_append_uint(out, message.size, 8);
        buf_append(out, data);
        end_send(links, lane->peer, outgoing->path);
    }
}

static void note_taken(
    const struct node_context *ctx, struct lane *lane, enum kind kind, uint64_t id, uint64_t offset)
{
    const struct outgoing *outgoing = &lane->queue[0];
    if (lane->count == 0 || outgoing->id != id || offset <= lane->taken) {
        return;
    }
    if (offset >= buf_size(&outgoing->message)) {
        lane->last = outgoing->name;
        lane->last_until_ms = ctx->now_ms + buf_size(&outgoing->message) / BYTES_PER_MS;
        drop_first(lane, ctx->now_ms);
        return;
    }
    lane->taken = offset;
    lane->is_polling = kind == KIND_LATER;
    lane->sent_at_ms = 0;
    lane->send_at_ms = ctx->now_ms + (lane->is_polling ? LATER_POLL_MS : 0);
    lane->moved_at_ms = ctx->now_ms;
}

/* ---- receiving ---- */

/* Switches to the piece's message if that is newer. Returns false if the piece belongs to an older
 * message. */
static bool follow_message(struct lane *lane, uint64_t incarnation, uint64_t id)
{
    const bool is_same_start = incarnation == lane->from_incarnation;
    if (is_same_start ? id > lane->from_id : incarnation > lane->from_incarnation) {
        buf_deinit(&lane->incoming);
        lane->from_incarnation = incarnation;
        lane->from_id = id;
        lane->arrived = 0;
    }
    return incarnation == lane->from_incarnation && id == lane->from_id;
}

static enum reply_demand demand_for(const struct links *links, const struct lane *lane, size_t size)
{
    struct reader r = reader_of(buf_bytes(&lane->incoming));
    const uint8_t type = read_u8(&r);
    const uint64_t id = read_u64(&r);
    return r.failed || type != PEER_FORWARD_REPLY
               ? REPLY_WANTED
               : links->events.reply_advanced(links->events.owner, lane->peer, id, size);
}

bool pieces_receive(struct links *links,
                    node_id from,
                    struct pieces_path path,
                    struct bytes in,
                    struct buf *out_message)
{
    struct reader r = reader_of(in);
    const uint8_t kind = read_u8(&r);
    const uint64_t incarnation = read_u64(&r);
    const uint64_t id = read_u64(&r);
    const uint64_t offset = read_u64(&r);
    struct lane *lane = lane_to(links, from);
    if ((kind == KIND_TAKEN || kind == KIND_LATER) && reader_is_done(&r) &&
        incarnation == links->ctx->identity.incarnation) {
        note_taken(links->ctx, lane, (enum kind)kind, id, offset);
        return false;
    }
    const uint64_t to_incarnation = read_u64(&r);
    const uint64_t size = read_u64(&r);
    const struct bytes data = read_bytes(&r, reader_left(&r));
    if (r.failed || kind != KIND_PIECE || to_incarnation != links->ctx->identity.incarnation ||
        size > MESSAGE_SIZE_MAX || offset >= size || data.size == 0 || data.size > size - offset ||
        !follow_message(lane, incarnation, id)) {
        return false;
    }
    const bool is_next = offset == lane->arrived && offset == buf_size(&lane->incoming);
    if (is_next) {
        buf_append(&lane->incoming, data);
        lane->arrived += data.size;
        lane->heard_at_ms = links->ctx->now_ms;
    }
    const enum reply_demand demand = is_next ? demand_for(links, lane, size) : REPLY_WANTED;
    const bool is_declined = demand == REPLY_DECLINED;
    if (is_declined) {
        buf_deinit(&lane->incoming);
        lane->arrived = size;
    }
    struct buf *out = begin_send(links, from, path, PIECES_HEAD_SIZE - 16);
    if (out != NULL) {
        append_head(out, demand == REPLY_WANTED_LATER ? KIND_LATER : KIND_TAKEN, incarnation, id,
                    lane->arrived);
        end_send(links, from, path);
    }
    if (!is_next || is_declined || lane->arrived < size) {
        return false;
    }
    Q_MARK_IF(LEADERLESS_REASSEMBLED, path.is_leaderless);
    *out_message = lane->incoming;
    lane->incoming = (struct buf){0};
    return true;
}

struct bytes pieces_incoming(const struct links *links, node_id from)
{
    const struct lane *lane = find_lane(links, from);
    return lane != NULL ? buf_bytes(&lane->incoming) : bytes_of(NULL, 0);
}

uint64_t pieces_heard_at_ms(const struct links *links, node_id from)
{
    const struct lane *lane = find_lane(links, from);
    return lane != NULL ? lane->heard_at_ms : 0;
}

/* ---- time ---- */

static void lane_turn(struct links *links, struct lane *lane, const struct peer *peer)
{
    if (buf_size(&lane->incoming) > 0 && links->ctx->now_ms >= lane->heard_at_ms + GIVE_UP_MS) {
        buf_deinit(&lane->incoming);
    }
    /* If the peer acknowledges nothing, the whole queue is dropped. */
    const bool is_stuck = links->ctx->now_ms >= lane->moved_at_ms + GIVE_UP_MS;
    while (lane->count > 0 && (is_stuck || lane->queue[0].incarnation != peer->incarnation)) {
        drop_first(lane, links->ctx->now_ms);
    }
    if (lane->count > 0 && links->ctx->now_ms >= lane->send_at_ms) {
        send_piece(links, lane);
    }
}

void pieces_turn(struct links *links)
{
    struct list *lanes = &links->pieces->lanes;
    struct list *link = lanes->next;
    while (link != lanes) {
        struct lane *lane = LIST_ITEM(link, struct lane, link);
        const struct peer *peer = links_peer(links, lane->peer);
        link = link->next;
        if (peer == NULL) {
            lane_free(lane);
        } else {
            lane_turn(links, lane, peer);
        }
    }
}

uint64_t pieces_deadline(const struct links *links)
{
    const struct list *lanes = &links->pieces->lanes;
    uint64_t at_ms = UINT64_MAX;
    for (struct list *link = lanes->next; link != lanes; link = link->next) {
        const struct lane *lane = LIST_ITEM(link, struct lane, link);
        if (lane->count > 0 && lane->send_at_ms < at_ms) {
            at_ms = lane->send_at_ms;
        }
        if (buf_size(&lane->incoming) > 0 && lane->heard_at_ms + GIVE_UP_MS < at_ms) {
            at_ms = lane->heard_at_ms + GIVE_UP_MS;
        }
    }
    return at_ms > links->ctx->now_ms ? at_ms : links->ctx->now_ms;
}
