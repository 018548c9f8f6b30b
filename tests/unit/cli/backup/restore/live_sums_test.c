/* cli/backup/restore/live_sums and deadline_shift: random keys against records that were written
 * with the expected parts and deadlines. */
#include "base/err.h"
#include "base/prng.h"
#include "cli/backup/restore/deadline_shift.h"
#include "cli/backup/restore/live_sums.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define ALIVE_MS   2000
#define KEY_COUNT  8
#define PART_COUNT 8
#define LARGE_SIZE 400000

struct shard {
    struct buf records;
    uint64_t shift_ms;
    size_t pass_count;
};

static void append_sized(struct buf *out, struct bytes bytes)
{
    buf_append_uint(out, bytes.size, 4);
    buf_append(out, bytes);
}

static uint64_t draw_deadline(struct prng *prng, uint64_t shift_ms)
{
    const uint64_t drawn = prng_below(prng, 4) * 1000;
    return drawn != 0 ? drawn + shift_ms : 0;
}

/* A hash whose fields expire, or siblings. The first and last parts outlive ALIVE_MS, so the kind
 * of the record stays. What expires up to `alive_ms` is left out. */
static void add_key(struct buf *out, struct prng *prng, uint64_t shift_ms, uint64_t alive_ms)
{
    static const uint8_t FILLER[LARGE_SIZE] = {0};
    const uint64_t name = prng_below(prng, UINT64_MAX);
    const bool is_hash = prng_below(prng, 2) == 0;
    const size_t size = prng_below(prng, 4) == 0 ? LARGE_SIZE : 10;
    struct record head = {.kind = is_hash ? RECORD_EXPIRING_HASH : RECORD_COMPOUND,
                          .key = bytes_of(&name, sizeof name),
                          .expires_ms = is_hash ? draw_deadline(prng, shift_ms) : 0};
    struct buf parts = {0};
    for (size_t i = 0; i < PART_COUNT; i++) {
        const uint64_t expires_ms =
            i % (PART_COUNT - 1) == 0 ? 9000 + shift_ms : draw_deadline(prng, shift_ms);
        if (expires_ms != 0 && expires_ms <= alive_ms) {
            continue;
        }
        buf_append_uint(&parts, is_hash ? RECORD_TIME_SIZE : RECORD_DESCRIPTOR_SIZE, 4);
        if (!is_hash) {
            buf_append_uint(&parts, RECORD_STRING, 1);
        }
        buf_append_uint(&parts, expires_ms, 8);
        if (is_hash) {
            append_sized(&parts, bytes_of(&i, sizeof i));
        }
        append_sized(&parts, bytes_of(FILLER, size - i));
        head.count += is_hash ? 3 : 2;
    }
    if (head.expires_ms == 0 || head.expires_ms > alive_ms) {
        uint8_t bytes[RECORD_HEAD_SIZE_MAX];
        struct writer w = writer_of(bytes, sizeof bytes);
        record_write_head(&w, &head);
        buf_append(out, bytes_of(bytes, writer_size(&w)));
        buf_append(out, buf_bytes(&parts));
    }
    buf_deinit(&parts);
}

static struct shard make_shard(uint64_t seed, uint64_t shift_ms, uint64_t alive_ms)
{
    struct shard shard = {0};
    struct prng prng;
    prng_init(&prng, seed);
    for (size_t i = 0; i < KEY_COUNT; i++) {
        add_key(&shard.records, &prng, shift_ms, alive_ms);
    }
    return shard;
}

static int read_shard(void *source, record_visit_fn visit, void *context)
{
    struct shard *shard = source;
    struct deadline_shift shift = {.by_ms = shard->shift_ms, .visit = visit, .context = context};
    struct shard_scan scan = {.visit = deadline_shift_visit, .context = &shift};
    const int err = shard_scan_add(&scan, buf_bytes(&shard->records));
    shard_scan_deinit(&scan);
    shard->pass_count++;
    return err;
}

static int add_totals(void *totals, const struct record *record)
{
    record_totals_add(totals, record);
    return Q_OK;
}

/* Frees the shard. */
static struct record_totals totals_of(struct shard shard)
{
    struct shard_scan scan = {0};
    REQUIRE(shard_scan_add(&scan, buf_bytes(&shard.records)) == Q_OK);
    const struct record_totals totals = scan.totals;
    shard_scan_deinit(&scan);
    buf_deinit(&shard.records);
    return totals;
}

TEST(shifted_and_summed_records_equal_those_written_with_later_deadlines_and_live_parts)
{
    const struct seeds seeds = seeds_of("LIVE_SUMS", seeds_count(6, 300));
    size_t second_passes = 0;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct shard shard = make_shard(seed, 0, 0);
        shard.shift_ms = seed % 3 * 600;
        struct live_sums sums = {.alive_ms = ALIVE_MS, .format = RECORD_FORMAT_3};
        EXPECT(live_sums_add(&sums, read_shard, &shard) == Q_OK);
        const struct record_totals live = totals_of(make_shard(seed, shard.shift_ms, ALIVE_MS));
        EXPECT(sums.keys == live.keys && sums.digest == live.digest);
        second_passes += shard.pass_count - 1;

        struct record_totals shifted = {0};
        EXPECT(read_shard(&shard, add_totals, &shifted) == Q_OK);
        EXPECT(shifted.digest == totals_of(make_shard(seed, shard.shift_ms, 0)).digest);
        buf_deinit(&shard.records);
    }
    EXPECT(seeds.count < 6 || second_passes > 0);
}
