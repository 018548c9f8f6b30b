/* Fuzz: the reassembly of large messages. The input is a series of
 *
 *   peer 1 | size 1 | the body of a PEER_PIECE
 *
 * for a node of incarnation 1. A message is complete only with the piece that reaches its stated
 * size, ends with that piece, and is delivered once. */
#include "base/check.h"
#include "base/os/heap.h"
#include "harness/node_inside.h"
#include "node/links/pieces.h"

#define PEERS 2

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct delivered {
    bool has_any;
    uint64_t incarnation;
    uint64_t id;
};

static enum reply_demand demand_by_id(void *owner, node_id from, uint64_t id, size_t size)
{
    (void)owner;
    (void)from;
    (void)size;
    return (enum reply_demand)(id % (REPLY_WANTED_LATER + 1));
}

static void check_message(struct bytes message, struct bytes piece, struct delivered *last)
{
    struct reader r = reader_of(piece);
    (void)read_u8(&r);
    const uint64_t incarnation = read_u64(&r);
    const uint64_t id = read_u64(&r);
    const uint64_t offset = read_u64(&r);
    const uint64_t to_incarnation = read_u64(&r);
    const uint64_t size = read_u64(&r);
    const struct bytes data = read_bytes(&r, reader_left(&r));
    Q_CHECK(!r.failed && to_incarnation == 1 && message.size == size && offset + data.size == size);
    Q_CHECK(bytes_equal(bytes_of(message.data + offset, data.size), data));
    Q_CHECK(!last->has_any || incarnation > last->incarnation ||
            (incarnation == last->incarnation && id > last->id));
    *last = (struct delivered){true, incarnation, id};
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct links *links = heap_alloc(sizeof *links);
    links->ctx = heap_alloc(sizeof *links->ctx);
    struct delivered delivered[PEERS] = {{0}};
    struct reader r = reader_of(bytes_of(data, size));
    links->ctx->identity.incarnation = 1;
    links->events.reply_advanced = demand_by_id;
    links->pieces = pieces_new();
    while (reader_left(&r) > 0 && !r.failed) {
        const node_id peer = read_u8(&r) % PEERS;
        const struct bytes piece = read_bytes(&r, read_u8(&r));
        struct buf message;
        if (pieces_receive(links, peer + 1, (struct pieces_path){0}, piece, &message)) {
            check_message(buf_bytes(&message), piece, &delivered[peer]);
            buf_deinit(&message);
        }
        Q_CHECK(pieces_incoming(links, peer + 1).size <= size);
    }
    pieces_free(links->pieces);
    heap_free(links->ctx);
    heap_free(links);
    return 0;
}
