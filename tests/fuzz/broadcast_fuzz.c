/* Fuzz: BROADCAST and BROADCAST_ACK, at a node that has one peer and broadcasts of its own.
 *
 * The input is a series of steps: a kind u8, the peer's incarnation u8, a size u8 and a body. What
 * the node sends must be well formed, and each of its broadcasts must end exactly once.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"
#include "node/links/private.h"
#include "node/links/upgrade.h"
#include "sim/world/storage/disk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define PEER      2
#define CALLS_MAX 16

enum step { STEP_BATCH, STEP_ACKNOWLEDGEMENT, STEP_BROADCAST, STEP_WAIT, STEP_LINK, STEP_COUNT };

struct call {
    struct broadcast broadcast;
    unsigned answers;
    bool is_done;
};

struct rig {
    struct node_context ctx;
    struct links links;
    struct peer peer;
    struct buf sent;
    struct call calls[CALLS_MAX];
    size_t call_count;
};

static uint64_t monotonic_ms(void *context)
{
    return ((const struct rig *)context)->ctx.now_ms;
}

static struct buf *peer_begin(void *context, node_id to)
{
    struct rig *rig = context;
    Q_CHECK(to == PEER);
    buf_clear(&rig->sent);
    return &rig->sent;
}

/* Both messages are an incarnation, a first number, a count and so many items. */
static void peer_end(void *context, node_id to)
{
    struct reader r = reader_of(buf_bytes(&((struct rig *)context)->sent));
    struct peer_header header;
    (void)to;
    peer_header_read(&r, &header);
    (void)read_u64(&r);
    Q_CHECK(read_u64(&r) > 0);
    for (uint32_t left = read_u32(&r); left > 0 && !r.failed; left--) {
        (void)read_sized(&r);
    }
    Q_CHECK(reader_is_done(&r));
}

static void echo(void *context, struct bytes message, size_t room, struct buf *answer)
{
    (void)context;
    (void)room;
    buf_append(answer, message);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct call *call = LIST_ITEM(broadcast, struct call, broadcast);
    (void)answer;
    call->answers++;
    Q_CHECK(!call->is_done && call->answers <= 2);
}

static void on_done(struct broadcast *broadcast)
{
    struct call *call = LIST_ITEM(broadcast, struct call, broadcast);
    Q_CHECK(!call->is_done);
    call->is_done = true;
}

static void take_step(struct rig *rig, enum step step, uint8_t incarnation, struct bytes body)
{
    const struct peer_header header = {.from_incarnation = incarnation + UINT64_C(1)};
    struct reader r = reader_of(body);
    if (step == STEP_BATCH) {
        broadcasts_receive(&rig->links, PEER, &header, &r);
    } else if (step == STEP_ACKNOWLEDGEMENT) {
        broadcasts_acknowledged(&rig->links, PEER, &header, &r);
    } else if (step == STEP_BROADCAST && body.size > 0 && rig->call_count < CALLS_MAX) {
        struct call *call = &rig->calls[rig->call_count++];
        call->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
        links_broadcast(&rig->links, &call->broadcast, body);
    } else if (step == STEP_WAIT) {
        rig->ctx.now_ms += UINT64_C(50) * read_u8(&r);
    } else if (step == STEP_LINK) {
        rig->peer.connected = !rig->peer.connected;
    }
    broadcasts_turn(&rig->links);
    Q_CHECK(broadcasts_deadline(&rig->links) > rig->ctx.now_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rig *rig = heap_alloc(sizeof *rig);
    const struct env env = {.context = rig,
                            .monotonic_ms = monotonic_ms,
                            .peer_begin = peer_begin,
                            .peer_end = peer_end};
    struct peer *peers[] = {&rig->peer};
    rig->peer.id = PEER;
    rig->peer.connected = true;
    rig->links.peers = peers;
    rig->links.peer_count = 1;
    rig->ctx.env = &env;
    rig->ctx.self = 1;
    rig->ctx.now_ms = 1;
    rig->ctx.identity.incarnation = 1;
    rig->links.ctx = &rig->ctx;
    rig->ctx.options.version_max = CLUSTER_VERSION_MAX;
    struct disk *disk = disk_new(1);
    char error[128];
    rig->ctx.files = disk_files(disk);
    Q_CHECK(upgrade_start(&rig->links, error, sizeof error) == Q_OK); /* Headers state a version. */
    broadcasts_init(&rig->links);
    links_set_receiver(&rig->links, echo, NULL);
    struct reader r = reader_of(bytes_of(data, size));
    while (reader_left(&r) > 0 && !r.failed) {
        const enum step step = (enum step)(read_u8(&r) % STEP_COUNT);
        const uint8_t incarnation = read_u8(&r);
        const size_t body_size = read_u8(&r);
        take_step(rig, step, incarnation, read_bytes(&r, body_size));
    }
    broadcasts_deinit(&rig->links);
    for (size_t i = 0; i < rig->call_count; i++) {
        Q_CHECK(rig->calls[i].is_done);
    }
    disk_free(disk);
    buf_deinit(&rig->sent);
    heap_free(rig);
    return 0;
}
