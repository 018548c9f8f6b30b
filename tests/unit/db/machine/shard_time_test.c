/* Rewinding shard time: what OP_CLOCK does to keys and request ids, and the ranges of evicted ids.
 */
#include "base/prng.h"
#include "unit/db/bench.h"

#include <stdio.h>

#define MINUTE_MS UINT64_C(60000)
#define DAY_MS    (MINUTE_MS * 60 * 24)

static void clock_entry(struct bench *bench, uint64_t to_ms, uint64_t offset_ms)
{
    (void)write_one(bench,
                    (struct request){.op = OP_CLOCK, .a = (int64_t)to_ms, .b = (int64_t)offset_ms});
}

static void set_until(struct bench *bench, const char *key, uint64_t at_ms)
{
    (void)write_one(bench, (struct request){.op = OP_SET,
                                            .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE,
                                            .a = (int64_t)at_ms,
                                            ARGS(T(key), T("v"))});
}

static int64_t ttl(struct bench *bench, const char *key)
{
    return read_one(bench, (struct request){.op = OP_TTL, .a = 1, ARGS(T(key))}).integer;
}

/* The counter's value, or 0 when the id is refused. */
static int64_t increment(struct bench *bench, uint64_t id_ms)
{
    char id[32];
    (void)snprintf(id, sizeof id, "%llu-x", (unsigned long long)id_ms);
    const struct reply_item item = write_one(
        bench, (struct request){.op = OP_INCRBY, .a = 1, .request_id = T(id), ARGS(T("n"))});
    return item.kind == REPLY_INTEGER ? item.integer : 0;
}

static void restart(struct bench *bench)
{
    machine_deinit(&bench->machine);
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
}

TEST(after_a_rewind_time_goes_on_from_there_and_deadlines_stay)
{
    struct bench bench;
    bench_open(&bench);
    set_until(&bench, "late", MS0 + 2 * DAY_MS);
    bench.ms += DAY_MS;
    clock_entry(&bench, MS0, 0);
    restart(&bench);
    EXPECT(machine_ms(&bench.machine) == MS0 && bench.machine.time.rewound_by_ms == DAY_MS);
    bench.ms += 100;
    set_until(&bench, "k", MS0 + 500);
    EXPECT(ttl(&bench, "k") == 400 && ttl(&bench, "late") == (int64_t)(2 * DAY_MS - 100));
    bench.ms += 400;
    (void)write_one(&bench, (struct request){.op = OP_TICK});
    EXPECT(ttl(&bench, "k") == -2);
    clock_entry(&bench, MS0 + DAY_MS, 0); /* It never sets time forward. */
    EXPECT(machine_ms(&bench.machine) == MS0 + 500);
    bench_close(&bench);
}

TEST(a_rewind_waits_until_expired_keys_are_removed)
{
    static const char *const KEYS[] = {"a", "b", "c", "d", "e"};
    struct bench bench;
    bench_open(&bench);
    bench.machine.purge_max = 2;
    for (size_t i = 0; i < 5; i++) {
        set_until(&bench, KEYS[i], MS0 + MINUTE_MS);
    }
    bench.ms += DAY_MS;
    for (int entry = 0; entry < 3; entry++) {
        clock_entry(&bench, MS0, 0);
        for (size_t i = 0; i < 5; i++) {
            EXPECT(ttl(&bench, KEYS[i]) == -2);
        }
    }
    EXPECT(machine_ms(&bench.machine) == MS0);
    bench_close(&bench);
}

TEST(a_larger_offset_does_not_set_time_back)
{
    struct bench bench;
    bench_open(&bench);
    clock_entry(&bench, 0, DAY_MS);
    EXPECT(machine_ms(&bench.machine) == MS0);
    bench.ms += DAY_MS + 7;
    clock_entry(&bench, 0, 5); /* Nor does the offset shrink. */
    EXPECT(machine_ms(&bench.machine) == MS0 + 7);
    bench_close(&bench);
}

/* Ids at MS0, and a day later for 30 minutes; all but the last 10 minutes of them are evicted. */
static void use_ids_a_day_ahead(struct bench *bench)
{
    REQUIRE(increment(bench, MS0) == 1);
    for (uint64_t minute = 0; minute <= 30; minute++) {
        bench->ms = MS0 + DAY_MS + minute * MINUTE_MS;
        REQUIRE(increment(bench, bench->ms) == (int64_t)minute + 2);
    }
    REQUIRE(bench->machine.meta.id_evicted_ms > MS0 + DAY_MS);
}

TEST(new_ids_work_after_a_rewind_and_evicted_ones_are_never_executed_again)
{
    struct bench bench;
    bench_open(&bench);
    clock_entry(&bench, 0, 0);
    use_ids_a_day_ahead(&bench);
    clock_entry(&bench, MS0 + 1000, 0);
    restart(&bench);
    EXPECT(increment(&bench, MS0) == 0);
    EXPECT(increment(&bench, MS0 + 1000) == 33 && increment(&bench, MS0 + 1000) == 33);
    /* The new row is evicted in its turn, though it is below the watermark. */
    const uint64_t rows = bench.machine.meta.id_rows;
    bench.ms += 11 * MINUTE_MS;
    EXPECT(increment(&bench, MS0 + 11 * MINUTE_MS) == 34 && bench.machine.meta.id_rows == rows);
    /* Real time gets to where the clocks had been. */
    bench.ms = MS0 + DAY_MS + bench.machine.time.offset_ms;
    EXPECT(increment(&bench, MS0 + DAY_MS) == 0);
    bench.ms += 30 * MINUTE_MS;
    EXPECT(increment(&bench, MS0 + DAY_MS + 30 * MINUTE_MS) == 32);
    bench_close(&bench);
}

/* As 0.1.0 leaves a shard: nothing says which times below the watermark were never used. */
TEST(ids_below_a_watermark_of_before_the_first_clock_entry_stay_refused)
{
    struct bench bench;
    bench_open(&bench);
    use_ids_a_day_ahead(&bench);
    clock_entry(&bench, MS0 + 1000, 0);
    EXPECT(machine_ms(&bench.machine) == MS0 + 1000);
    EXPECT(increment(&bench, MS0) == 0 && increment(&bench, MS0 + 1000) == 0);
    bench_close(&bench);
}

TEST(ranges_keep_every_time_that_was_added_and_survive_their_encoding)
{
    struct prng prng;
    prng_init(&prng, 41);
    for (int round = 0; round < 200; round++) {
        struct id_ranges ranges = {0};
        struct id_range added[40];
        for (size_t i = 0; i < 40; i++) {
            added[i].from_ms = prng_below(&prng, 200000);
            added[i].to_ms = added[i].from_ms + prng_below(&prng, 2) * prng_below(&prng, 9000);
            id_ranges_add(&ranges, added[i], prng_below(&prng, 200000));
            uint8_t encoded[ID_RANGES_SIZE_MAX];
            struct writer w = writer_of(encoded, sizeof encoded);
            id_ranges_write(&w, &ranges);
            struct reader r = reader_of(bytes_of(encoded, writer_size(&w)));
            struct id_ranges read;
            id_ranges_read(&r, &read);
            EXPECT(!w.failed && reader_is_done(&r));
            for (size_t old = 0; old <= i; old++) {
                const struct id_range *holds = id_ranges_next(&read, added[old].from_ms);
                REQUIRE(holds != NULL && holds->from_ms <= added[old].from_ms &&
                        holds->to_ms >= added[old].to_ms);
            }
        }
    }
}
