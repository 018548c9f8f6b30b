#include "node/control/rebalance/slow_disk.h"

#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/links/links.h"
#include "node/links/peers.h"

#define SAMPLE_MS 1000
/* A disk is much slower if it takes SLOW_FACTOR times as long plus SLOW_MARGIN_US, in SLOW_SAMPLES
 * samples in a row. A good sample stays below half of the factor and of the margin. */
#define SLOW_FACTOR        4
#define SLOW_MARGIN_US     20000
#define SLOW_SAMPLES       5
#define GOOD_SAMPLES_FIRST 30
#define GOOD_SAMPLES_MAX   3840
/* Up to this size, a write's duration hardly depends on its size. */
#define SMALL_WRITE_SIZE (UINT32_C(256) * 1024)
/* How long a peer's mark, and a sample as an answer, stay valid. */
#define VALID_MS 10000

enum message_flag { IS_ANSWER = 1, IS_MARKED = 2 };

static void send_sample(struct control *control, node_id to, unsigned flags, uint32_t number)
{
    const struct slow_disk *disk = &control->rebalance->slow_disk;
    struct buf *out = links_send_begin(control->links, to, PEER_DISK_TIME);
    if (out == NULL) {
        return;
    }
    const bool is_valid = control->ctx->now_ms < disk->sampled_ms + VALID_MS;
    buf_append_uint(out, flags | (disk->is_marked ? IS_MARKED : 0), 1);
    buf_append_uint(out, number, 4);
    buf_append_uint(out, disk->sample.write_us, 4);
    buf_append_uint(out, is_valid ? disk->sample.write_size : 0, 4);
    links_send_end(control->links, to);
}

static uint32_t mean_latency(uint64_t sum, uint64_t count)
{
    return sum / count < UINT32_MAX ? (uint32_t)(sum / count) : UINT32_MAX;
}

/* A sample is bad only if most peers' answers show that, so one very fast peer does not keep this
 * node marked. A sample without answers proves nothing. */
static void evaluate_sample(struct slow_disk *disk)
{
    const bool is_bad = 2 * disk->bad_answer_count > disk->answer_count;
    disk->good_count = is_bad ? 0 : disk->good_count + (disk->answer_count > 0);
    disk->answer_count = 0;
    disk->bad_answer_count = 0;
    if (disk->is_marked && disk->good_count >= disk->good_count_min) {
        disk->is_marked = false;
        log_event(LOG_INFO, "disk_recovered", "write_us=%u", disk->sample.write_us);
    }
}

static void take_sample(struct control *control)
{
    struct slow_disk *disk = &control->rebalance->slow_disk;
    evaluate_sample(disk);
    disk->sample = (struct disk_sample){mean_latency(disk->write_us, disk->write_count),
                                        mean_latency(disk->write_size, disk->write_count)};
    disk->sampled_ms = control->ctx->now_ms;
    disk->sample_count++;
    disk->write_count = 0;
    disk->write_us = 0;
    disk->write_size = 0;
    if (disk->is_marked || disk->sample.write_us > SLOW_MARGIN_US) {
        disk->report_at_ms = control->ctx->now_ms;
    }
}

void slow_disk_note_write(struct control *control, uint64_t took_us)
{
    struct slow_disk *disk = &control->rebalance->slow_disk;
    const uint64_t durable = wal_durable(control->ctx->wal);
    if (durable == disk->durable) {
        return;
    }
    disk->write_count++;
    disk->write_us += took_us;
    disk->write_size += durable - disk->durable;
    disk->durable = durable;
    if (control->ctx->now_ms >= disk->sampled_ms + SAMPLE_MS) {
        take_sample(control);
    }
}

/* Returns the write time above which this node's sample counts as much slower than the peer's. */
static uint64_t slow_from_us(struct disk_sample own, struct disk_sample peer)
{
    const uint32_t size = peer.write_size > SMALL_WRITE_SIZE ? peer.write_size : SMALL_WRITE_SIZE;
    const uint64_t expected_us =
        own.write_size > size ? (uint64_t)peer.write_us * own.write_size / size : peer.write_us;
    return SLOW_FACTOR * expected_us + SLOW_MARGIN_US;
}

static void compare_sample(struct control *control,
                           struct slow_disk_peer *peer,
                           struct disk_sample theirs)
{
    struct slow_disk *disk = &control->rebalance->slow_disk;
    const uint64_t limit_us = slow_from_us(disk->sample, theirs);
    const uint32_t in_a_row = peer->compared + 1 == disk->sample_count ? peer->faster_count : 0;
    peer->faster_count = disk->sample.write_us > limit_us ? in_a_row + 1 : 0;
    peer->compared = disk->sample_count;
    disk->answer_count++;
    disk->bad_answer_count += disk->sample.write_us > limit_us / 2;
    control->rebalance->reconfigs.is_stale |= peer->faster_count >= SLOW_SAMPLES;
}

void slow_disk_receive(struct control *control, node_id from, struct reader *r)
{
    const uint8_t flags = read_u8(r);
    const uint32_t number = read_u32(r);
    struct disk_sample theirs;
    theirs.write_us = read_u32(r);
    theirs.write_size = read_u32(r);
    const struct peer *sender = links_peer(control->links, from);
    if (!reader_is_done(r) || sender == NULL) {
        return;
    }
    struct slow_disk_peer *peer = &sender->control->disk;
    peer->marked_until_ms = (flags & IS_MARKED) != 0 ? control->ctx->now_ms + VALID_MS : 0;
    if ((flags & IS_ANSWER) == 0) {
        send_sample(control, from, IS_ANSWER, number);
    } else if (number == control->rebalance->slow_disk.sample_count && number != peer->compared &&
               theirs.write_size > 0) {
        compare_sample(control, peer, theirs);
    }
}

void slow_disk_turn(struct control *control)
{
    struct slow_disk *disk = &control->rebalance->slow_disk;
    if (control->ctx->now_ms < slow_disk_deadline(control)) {
        return;
    }
    disk->report_at_ms = disk->is_marked ? control->ctx->now_ms + SAMPLE_MS : 0;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        send_sample(control, links_peer_at(control->links, i)->id, 0, disk->sample_count);
    }
}

uint64_t slow_disk_deadline(const struct control *control)
{
    const uint64_t at_ms = control->rebalance->slow_disk.report_at_ms;
    return at_ms != 0 ? at_ms : UINT64_MAX;
}

bool slow_disk_peer_is_faster(const struct control *control, node_id id)
{
    const struct slow_disk *disk = &control->rebalance->slow_disk;
    const struct peer *peer = links_peer(control->links, id);
    return peer != NULL && peer->control->disk.faster_count >= SLOW_SAMPLES &&
           peer->control->disk.compared == disk->sample_count;
}

bool slow_disk_is_marked(const struct control *control, node_id id)
{
    if (id == control->ctx->self) {
        return control->rebalance->slow_disk.is_marked;
    }
    const struct peer *peer = links_peer(control->links, id);
    return peer != NULL && control->ctx->now_ms < peer->control->disk.marked_until_ms;
}

void slow_disk_mark(struct control *control)
{
    struct slow_disk *disk = &control->rebalance->slow_disk;
    if (disk->is_marked) {
        return;
    }
    disk->is_marked = true;
    disk->good_count = 0;
    disk->report_at_ms = control->ctx->now_ms;
    if (disk->good_count_min < GOOD_SAMPLES_MAX) {
        disk->good_count_min =
            disk->good_count_min == 0 ? GOOD_SAMPLES_FIRST : 2 * disk->good_count_min;
    }
    log_event(LOG_WARN, "disk_slow", "write_us=%u", disk->sample.write_us);
}
