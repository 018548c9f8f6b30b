#include "node/leaderless/pieces.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/shards.h"
#include "node/links/peers.h"
#include "node/links/resend.h"

/* The largest plain value with its key and a full page or stretch before it goes whole. */
#define WHOLE_SIZE_MAX (VALUE_SIZE_MAX + (size_t)1024 * 1024)
#define PIECE_SIZE     ((size_t)1024 * 1024)
/* A larger message would not fit into one batch of the log. */
#define MESSAGE_SIZE_MAX ((uint64_t)1 << 30)
/* What may wait for one peer, unless it is a single message. */
#define QUEUE_COUNT_MAX 16
#define QUEUE_SIZE_MAX  ((size_t)256 * 1024 * 1024)
#define RESEND_MS       300
#define GIVE_UP_MS      5000
/* The receiver is given time to act on a message before a repetition is sent: 32 MB/s. */
#define BYTES_PER_MS ((size_t)32 * 1024)

enum kind { KIND_PIECE = 1, KIND_TAKEN = 2 };

struct outgoing {
    struct pieces_name name;
    uint64_t id;
    uint64_t incarnation; /* Of the receiver. */
    struct buf message;   /* Owned. */
};

/* Both directions between this node and a peer. */
struct lane {
    struct list link;
    node_id peer;
    struct outgoing queue[QUEUE_COUNT_MAX];
    size_t count;
    size_t taken;              /* Of queue[0]. */
    uint64_t send_at_ms;       /* The piece behind that. */
    uint64_t sent_at_ms;       /* When that piece was last sent; 0 = never. */
    uint64_t moved_at_ms;      /* When `taken` last grew, or queue[0] became the first. */
    struct pieces_name last;   /* Of the message before, which is not repeated ... */
    uint64_t last_until_ms;    /* ... until then. */
    uint64_t from_incarnation; /* Of the newest message that has begun to arrive. */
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
};

struct pieces *pieces_new(void)
{
    struct pieces *pieces = heap_alloc(sizeof *pieces);
    list_init(&pieces->lanes);
    pieces->whole_size_max = WHOLE_SIZE_MAX;
    pieces->piece_size = PIECE_SIZE;
    return pieces;
}

static void drop_first(struct lane *lane, uint64_t now_ms)
{
    buf_deinit(&lane->queue[0].message);
    lane->count--;
    memmove(lane->queue, lane->queue + 1, lane->count * sizeof lane->queue[0]);
    lane->taken = 0;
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

void pieces_set_limit(struct leaderless_shards *shards, size_t size)
{
    shards->pieces->whole_size_max = size;
    shards->pieces->piece_size = size;
}

static struct lane *find_lane(const struct leaderless_shards *shards, node_id peer)
{
    struct list *lanes = &shards->pieces->lanes;
    for (struct list *link = lanes->next; link != lanes; link = link->next) {
        struct lane *lane = LIST_ITEM(link, struct lane, link);
        if (lane->peer == peer) {
            return lane;
        }
    }
    return NULL;
}

static struct lane *lane_to(struct leaderless_shards *shards, node_id peer)
{
    struct lane *lane = find_lane(shards, peer);
    if (lane == NULL) {
        lane = heap_alloc(sizeof *lane);
        lane->peer = peer;
        list_append(&shards->pieces->lanes, &lane->link);
    }
    return lane;
}

/* ---- sending ---- */

bool pieces_are_needed(const struct leaderless_shards *shards, size_t size)
{
    return size > shards->pieces->whole_size_max &&
           node_has_version(shards->ctx, CLUSTER_VERSION_2);
}

bool pieces_have(const struct leaderless_shards *shards, node_id to, struct pieces_name name)
{
    const struct lane *lane = find_lane(shards, to);
    for (size_t i = 0; lane != NULL && i < lane->count; i++) {
        if (memcmp(&lane->queue[i].name, &name, sizeof name) == 0) {
            return true;
        }
    }
    return lane != NULL && shards->ctx->now_ms < lane->last_until_ms &&
           memcmp(&lane->last, &name, sizeof name) == 0;
}

struct buf *pieces_begin(struct leaderless_shards *shards,
                         node_id to,
                         enum peer_message_type type,
                         struct pieces_name name,
                         size_t size)
{
    const struct peer *peer = links_peer(shards->links, to);
    if (peer == NULL || pieces_have(shards, to, name)) {
        return NULL;
    }
    struct lane *lane = lane_to(shards, to);
    size_t queued = size;
    for (size_t i = 0; i < lane->count; i++) {
        queued += buf_size(&lane->queue[i].message);
    }
    const size_t size_max = shards->ctx->options.log_memory_max > 0 &&
                                    shards->ctx->options.log_memory_max < QUEUE_SIZE_MAX
                                ? shards->ctx->options.log_memory_max
                                : QUEUE_SIZE_MAX;
    if (lane->count == QUEUE_COUNT_MAX || (lane->count > 0 && queued > size_max)) {
        return NULL;
    }
    if (lane->count == 0) {
        lane->send_at_ms = shards->ctx->now_ms;
        lane->moved_at_ms = shards->ctx->now_ms;
    }
    struct outgoing *outgoing = &lane->queue[lane->count++];
    *outgoing = (struct outgoing){
        .name = name, .id = ++shards->pieces->last_id, .incarnation = peer->incarnation};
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

static void send_piece(struct leaderless_shards *shards, struct lane *lane)
{
    const struct outgoing *outgoing = &lane->queue[0];
    const struct bytes message = buf_bytes(&outgoing->message);
    const size_t left = message.size - lane->taken;
    const size_t most = shards->pieces->piece_size;
    const struct bytes data = bytes_of(message.data + lane->taken, left < most ? left : most);
    if (!resend_admit(shards->links, lane->peer, lane->sent_at_ms, data.size)) {
        lane->send_at_ms = shards->ctx->now_ms + RESEND_POLL_MS;
        return;
    }
    lane->sent_at_ms = shards->ctx->now_ms;
    struct buf *out =
        leaderless_send_bytes(shards, lane->peer, PIECES_GROUP, PIECES_HEAD_SIZE + data.size);
    lane->send_at_ms = shards->ctx->now_ms + RESEND_MS;
    if (out != NULL) {
        append_head(out, KIND_PIECE, shards->ctx->identity.incarnation, outgoing->id, lane->taken);
        buf_append_uint(out, outgoing->incarnation, 8);
        buf_append_uint(out, message.size, 8);
        buf_append(out, data);
    }
}

static void note_taken(const struct node_context *ctx,
                       struct lane *lane,
                       uint64_t id,
                       uint64_t offset)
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
    lane->sent_at_ms = 0;
    lane->send_at_ms = ctx->now_ms;
    lane->moved_at_ms = ctx->now_ms;
}

/* ---- receiving ---- */

/* False when the piece is of an older message than the last one. */
static bool follow(struct lane *lane, uint64_t incarnation, uint64_t id)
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

bool pieces_receive(struct leaderless_shards *shards,
                    node_id from,
                    struct bytes in,
                    struct buf *out_message)
{
    struct reader r = reader_of(in);
    const uint8_t kind = read_u8(&r);
    const uint64_t incarnation = read_u64(&r);
    const uint64_t id = read_u64(&r);
    const uint64_t offset = read_u64(&r);
    struct lane *lane = lane_to(shards, from);
    if (kind == KIND_TAKEN && reader_is_done(&r) &&
        incarnation == shards->ctx->identity.incarnation) {
        note_taken(shards->ctx, lane, id, offset);
        return false;
    }
    const uint64_t to_incarnation = read_u64(&r);
    const uint64_t size = read_u64(&r);
    const struct bytes data = read_bytes(&r, reader_left(&r));
    if (r.failed || kind != KIND_PIECE || to_incarnation != shards->ctx->identity.incarnation ||
        size > MESSAGE_SIZE_MAX || offset >= size || data.size == 0 || data.size > size - offset ||
        !follow(lane, incarnation, id)) {
        return false;
    }
    const bool is_next = offset == lane->arrived && offset == buf_size(&lane->incoming);
    if (is_next) {
        buf_append(&lane->incoming, data);
        lane->arrived += data.size;
        lane->heard_at_ms = shards->ctx->now_ms;
    }
    struct buf *out = leaderless_send_bytes(shards, from, PIECES_GROUP, PIECES_HEAD_SIZE - 16);
    if (out != NULL) {
        append_head(out, KIND_TAKEN, incarnation, id, lane->arrived);
    }
    if (!is_next || lane->arrived < size) {
        return false;
    }
    Q_MARK(LEADERLESS_REASSEMBLED);
    *out_message = lane->incoming;
    lane->incoming = (struct buf){0};
    return true;
}

struct bytes pieces_incoming(const struct leaderless_shards *shards, node_id from)
{
    const struct lane *lane = find_lane(shards, from);
    return lane != NULL ? buf_bytes(&lane->incoming) : bytes_of(NULL, 0);
}

uint64_t pieces_heard_at_ms(const struct leaderless_shards *shards, node_id from)
{
    const struct lane *lane = find_lane(shards, from);
    return lane != NULL ? lane->heard_at_ms : 0;
}

/* ---- time ---- */

static void lane_turn(struct leaderless_shards *shards, struct lane *lane, const struct peer *peer)
{
    if (buf_size(&lane->incoming) > 0 && shards->ctx->now_ms >= lane->heard_at_ms + GIVE_UP_MS) {
        buf_deinit(&lane->incoming);
    }
    /* A peer that takes nothing has no use for what waits behind, either. */
    const bool is_stuck = shards->ctx->now_ms >= lane->moved_at_ms + GIVE_UP_MS;
    while (lane->count > 0 && (is_stuck || lane->queue[0].incarnation != peer->incarnation)) {
        drop_first(lane, shards->ctx->now_ms);
    }
    if (lane->count > 0 && shards->ctx->now_ms >= lane->send_at_ms) {
        send_piece(shards, lane);
    }
}

void pieces_turn(struct leaderless_shards *shards)
{
    struct list *lanes = &shards->pieces->lanes;
    struct list *link = lanes->next;
    while (link != lanes) {
        struct lane *lane = LIST_ITEM(link, struct lane, link);
        const struct peer *peer = links_peer(shards->links, lane->peer);
        link = link->next;
        if (peer == NULL) {
            lane_free(lane);
        } else {
            lane_turn(shards, lane, peer);
        }
    }
}

uint64_t pieces_deadline(const struct leaderless_shards *shards)
{
    const struct list *lanes = &shards->pieces->lanes;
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
    return at_ms > shards->ctx->now_ms ? at_ms : shards->ctx->now_ms;
}
