/* Encodes outgoing leaderless messages, and batches those for one peer into one frame. A message
 * that is too large for a frame is sent in pieces (node/links/pieces.h). */
#include "base/check.h"
#include "node/leaderless/private.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"

/* Maximum bytes of messages batched for one peer, unless a single message is larger. */
#define SAID_SIZE_MAX ((size_t)1024 * 1024)
/* Digests are sent once they have this size, so that a peer's turn for them stays short. */
#define DIGESTS_SIZE_MAX ((size_t)16 * 1024)

const struct pieces_path LEADERLESS_PIECES_PATH = {.is_leaderless = true};

static void flush_peer(struct leaderless_shards *shards, struct peer *peer)
{
    list_remove(&peer->leaderless->said_link);
    shards->frame_count++;
    struct buf *out = links_send_begin(shards->links, peer->id, PEER_LEADERLESS);
    if (out != NULL) {
        buf_append_uint(out, leaderless_clock_announce(shards), 8);
        buf_append(out, buf_bytes(&peer->leaderless->said));
        links_send_end(shards->links, peer->id);
    }
    leaderless_clock_send_ahead(shards, peer);
    buf_recycle(&peer->leaderless->said, 2 * SAID_SIZE_MAX);
}

static void send_digests(struct leaderless_shards *shards, struct peer *peer)
{
    struct buf *digests = &peer->leaderless->digests;
    if (buf_size(digests) == 0) {
        return;
    }
    struct reader first = reader_of(buf_bytes(digests));
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_DIGESTS,
        .map_version = shards->ctx->view.map->version,
        .request = read_u64(&first), /* Identifies the message if it is sent in pieces. */
        .items = buf_bytes(digests)};
    (void)leaderless_send(shards, peer->id, 0, &message, 0); /* Reads time out if it is lost. */
    buf_recycle(digests, 2 * DIGESTS_SIZE_MAX);
}

void leaderless_shards_flush(struct leaderless_shards *shards)
{
    struct list *link = list_first(&shards->talking);
    while (link != NULL) {
        struct peer *peer = LIST_ITEM(link, struct leaderless_shards_peer, said_link)->peer;
        send_digests(shards, peer);
        flush_peer(shards, peer);
        link = list_first(&shards->talking);
    }
}

/* Returns the buffer that batches messages to node `to`; NULL if it is not connected. */
static struct buf *said_to(struct leaderless_shards *shards, node_id to)
{
    struct peer *peer = links_peer(shards->links, to);
    if (peer == NULL || !peer->connected) {
        return NULL;
    }
    if (buf_size(&peer->leaderless->said) > SAID_SIZE_MAX) {
        flush_peer(shards, peer);
    }
    if (list_is_empty(&peer->leaderless->said_link)) {
        list_append(&shards->talking, &peer->leaderless->said_link);
    }
    return &peer->leaderless->said;
}

/* Returns an identifier for a large message that is equal for all its retransmissions. */
static struct pieces_name name_of(enum leaderless_message_kind kind,
                                  group_id group,
                                  const struct leaderless_message *message)
{
    if (kind == LEADERLESS_MSG_RANGE) {
        return (struct pieces_name){
            {kind, (uint64_t)group << 32 | message->range.origin, message->range.prev}};
    }
    if (kind == LEADERLESS_MSG_STATE || kind == LEADERLESS_MSG_COMPARED) {
        return (struct pieces_name){
            {kind, (uint64_t)message->sequence << 32 | message->number, message->place}};
    }
    return (struct pieces_name){{kind, message->request, message->dot.hlc}};
}

struct buf *leaderless_send(struct leaderless_shards *shards,
                            node_id to,
                            group_id group,
                            const struct leaderless_message *message,
                            size_t tail_size)
{
    const size_t most = LEADERLESS_MESSAGE_HEAD_MAX + message->key.size + message->record.size +
                        message->receipts.size + message->items.size + message->since.size;
    const bool is_large = pieces_are_needed(shards->links, most + tail_size);
    shards->frame_count += is_large;
    struct buf *out =
        is_large ? pieces_begin(shards->links, to, LEADERLESS_PIECES_PATH, PEER_LEADERLESS,
                                name_of(message->kind, group, message), 8 + most + tail_size)
                 : said_to(shards, to);
    if (out == NULL) {
        return NULL;
    }
    struct writer w = writer_of(buf_reserve(out, 8 + most), 8 + most);
    uint8_t *size_at = w.at;
    write_u32(&w, 0);
    write_u32(&w, group);
    leaderless_message_encode(message, &w);
    Q_CHECK(!w.failed);
    struct writer size = writer_of(size_at, 4);
    write_u32(&size, (uint32_t)(writer_size(&w) - 8 + tail_size));
    buf_added(out, writer_size(&w));
    return out;
}

struct buf *leaderless_send_bytes(struct leaderless_shards *shards,
                                  node_id to,
                                  group_id group,
                                  size_t size)
{
    struct buf *out = said_to(shards, to);
    if (out != NULL) {
        buf_append_uint(out, size, 4);
        buf_append_uint(out, group, 4);
    }
    return out;
}

void leaderless_send_digest(struct leaderless_shards *shards,
                            node_id to,
                            const struct leaderless_digest *digest)
{
    if (said_to(shards, to) == NULL) {
        return;
    }
    struct peer *peer = links_peer(shards->links, to);
    struct buf *digests = &peer->leaderless->digests;
    const size_t size = LEADERLESS_DIGEST_SIZE + digest->key.size + digest->head.size;
    struct writer w = writer_of(buf_reserve(digests, size), size);
    leaderless_digest_encode(digest, &w);
    Q_CHECK(!w.failed);
    buf_added(digests, size);
    if (buf_size(digests) >= DIGESTS_SIZE_MAX) {
        send_digests(shards, peer);
    }
}

bool leaderless_is_being_answered(const struct leaderless_shards *shards,
                                  node_id from,
                                  const struct leaderless_message *message)
{
    if (message->kind == LEADERLESS_MSG_ASK && message->asks) {
        return pieces_have(shards->links, from, name_of(LEADERLESS_MSG_ANSWER, 0, message));
    }
    return message->kind == LEADERLESS_MSG_FETCH &&
           pieces_have(shards->links, from, name_of(LEADERLESS_MSG_STATE, 0, message));
}
