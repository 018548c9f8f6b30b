/* store/rocks/rocks_merge and the reclaimer: deferred merges and their fallback, on RocksDB. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_options.h"

#include <sys/statvfs.h>
#include <unistd.h>

#define MIB        ((uint64_t)1024 * 1024)
#define AMPLE      ((uint64_t)1 << 40)
#define PATIENT_MS 120000
#define SLICES     8 /* Of the data, each of about a MiB. */
#define SLICE_ROWS 128
#define VALUE_SIZE 8192

static const struct flush_urgency URGENT = {.is_urgent = true};
static const struct reclaim_order DEFER = {
    .may_defer = true, .free = AMPLE, .need_max = 1024 * MIB, .reserve = 32 * MIB};

static _Atomic uint64_t free_bytes = AMPLE;

/* Replaces the C library's function. */
int statvfs(const char *file, struct statvfs *buf)
{
    (void)file;
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = AMPLE, .f_bavail = atomic_load(&free_bytes)};
    return 0;
}

struct bench {
    struct temporary_directory directory;
    struct engine *rocks;
    uint64_t flushes;
    uint64_t versions[SLICES]; /* The flush that wrote each slice last. */
};

static void open_engine(struct bench *bench)
{
    char error[512];
    const struct rocks_settings settings = {.urgency = &URGENT, .cache_size = MIB};
    REQUIRE(rocks_open_below_cache(bench->directory.path, &settings, &bench->rocks, error,
                                   sizeof error) == Q_OK);
}

/* Overwrites the next slice. The slices interleave, and every flush has the first key. */
static void flush_slice(struct bench *bench, size_t value_size)
{
    static uint64_t values[SLICE_ROWS][VALUE_SIZE / 8];
    uint8_t keys[SLICE_ROWS][3];
    struct engine_operation rows[1 + SLICE_ROWS] = {{ENGINE_PUT, bytes_of("", 1), bytes_of("", 1)}};
    const uint8_t slice = (uint8_t)(bench->flushes % SLICES);
    bench->versions[slice] = bench->flushes++;
    struct prng prng;
    prng_init(&prng, bench->flushes);
    for (size_t row = 0; row < SLICE_ROWS; row++) {
        for (size_t i = 0; i < VALUE_SIZE / 8; i++) {
            values[row][i] = i == 0 ? bench->versions[slice] : prng_next(&prng);
        }
        memcpy(keys[row], (uint8_t[]){1, (uint8_t)row, slice}, 3);
        rows[1 + row] = (struct engine_operation){ENGINE_PUT, bytes_of(keys[row], 3),
                                                  bytes_of(values[row], value_size)};
    }
    REQUIRE(bench->rocks->ops->write(bench->rocks, rows, 1 + SLICE_ROWS) == Q_OK);
}

static void flush_slices(struct bench *bench, int count)
{
    for (int i = 0; i < count; i++) {
        flush_slice(bench, VALUE_SIZE);
        rocks_reclaim(bench->rocks, DEFER);
    }
}

typedef bool (*condition_fn)(struct bench *bench);

static void order_until(struct bench *bench, struct reclaim_order order, condition_fn holds)
{
    for (int i = 0; !holds(bench); i++) {
        REQUIRE(i < PATIENT_MS);
        rocks_reclaim(bench->rocks, order);
        (void)usleep(1000);
    }
}

static bool is_deferred(struct bench *bench)
{
    return rocks_usage(bench->rocks).level0_policy == LEVEL0_DEFERRED;
}

static bool has_ended_deferral(struct bench *bench)
{
    return !is_deferred(bench);
}

static bool has_merged(struct bench *bench)
{
    return rocks_usage(bench->rocks).merges > 0;
}

/* Level 0 is empty, and no obsolete file is left. */
static bool is_compact(struct bench *bench)
{
    return rocks_usage(bench->rocks).level0_files == 0 &&
           rocks_files_in(bench->directory.path).tables < (SLICES + 1) * MIB;
}

static struct compaction_memory set_gate(struct bench *bench, uint64_t start_max, uint64_t growth)
{
    const struct compaction_terms terms = {.start_max = start_max, .growth_max = growth};
    return compaction_gate_update(rocks_compaction_gate(bench->rocks), terms);
}

static bool waits_to_begin(struct bench *bench)
{
    return set_gate(bench, 0, 0).wanted > 0;
}

static void bench_open(struct bench *bench)
{
    *bench = (struct bench){.flushes = 0};
    atomic_store(&free_bytes, AMPLE);
    temporary_directory_make(&bench->directory);
    open_engine(bench);
    for (int i = 0; i < SLICES; i++) {
        flush_slice(bench, VALUE_SIZE);
    }
    rocksdb_compact_range(rocks_handles_of(bench->rocks).db, NULL, 0, NULL, 0);
    order_until(bench, DEFER, is_deferred);
}

static void expect_rows_and_close(struct bench *bench)
{
    const struct engine_ops *ops = bench->rocks->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(bench->rocks, NULL, bytes_of("\1", 1), bytes_of("\2", 1));
    size_t count = 0;
    while (ops->iterator_next(iterator)) {
        const uint64_t *version = &bench->versions[ops->iterator_key(iterator).data[2]];
        count += memcmp(ops->iterator_value(iterator).data, version, sizeof *version) == 0;
    }
    REQUIRE(count == (size_t)SLICES * SLICE_ROWS && ops->iterator_error(iterator) == Q_OK);
    ops->iterator_free(iterator);
    ops->close(bench->rocks);
    temporary_directory_remove(&bench->directory);
}

TEST(level_0_is_merged_once_when_it_is_as_large_as_the_data)
{
    struct bench bench;
    bench_open(&bench);
    flush_slices(&bench, SLICES - 1);
    const struct rocks_usage usage = rocks_usage(bench.rocks);
    EXPECT(usage.level0_files == SLICES - 1 && usage.merges == 0 && !usage.is_compacting);
    EXPECT(!rocks_is_behind(bench.rocks, true));
    flush_slices(&bench, 1);
    order_until(&bench, DEFER, has_merged);
    order_until(&bench, DEFER, is_compact);
    EXPECT(is_deferred(&bench) && rocks_usage(bench.rocks).reclaims == 0);
    expect_rows_and_close(&bench);
}

TEST(level_0_is_compacted_at_once_when_the_rows_stop_fitting_or_the_room_is_gone)
{
    struct reclaim_order orders[] = {DEFER, DEFER};
    orders[0].may_defer = false;
    orders[1].free = 64 * MIB;
    for (size_t i = 0; i < 2; i++) {
        struct bench bench;
        bench_open(&bench);
        flush_slices(&bench, SLICES - 2);
        order_until(&bench, orders[i], is_compact);
        EXPECT(!is_deferred(&bench) && !has_merged(&bench));
        expect_rows_and_close(&bench);
    }
}

TEST(a_deferral_ends_on_a_full_disk_and_level_0_is_compacted_once_there_is_space)
{
    struct bench bench;
    bench_open(&bench);
    flush_slices(&bench, SLICES - 2);
    order_until(&bench, (struct reclaim_order){.free = 0}, has_ended_deferral);
    EXPECT(rocks_usage(bench.rocks).level0_files == SLICES - 2);
    order_until(&bench, (struct reclaim_order){.free = AMPLE}, is_compact);
    expect_rows_and_close(&bench);
}

static bool has_output(struct bench *bench)
{
    /* The gate stops the merge at the first row that is larger than the small ones. */
    const struct compaction_memory memory = set_gate(bench, 0, 0);
    if (memory.wanted > 0 &&
        rocks_files_in(bench->directory.path).tables < rocks_usage(bench->rocks).size + MIB) {
        (void)set_gate(bench, memory.wanted, memory.wanted);
        return false;
    }
    return memory.wanted > 0;
}

/* Adds a row at the end of the keys that is larger than all before it. */
static void flush_large_row(struct bench *bench)
{
    static const uint8_t VALUE[4 * VALUE_SIZE];
    const struct engine_operation row = {ENGINE_PUT, bytes_of("\2", 1),
                                         bytes_of(VALUE, sizeof VALUE)};
    const struct engine_operation rows[] = {{ENGINE_PUT, bytes_of("", 1), bytes_of("", 1)}, row};
    REQUIRE(bench->rocks->ops->write(bench->rocks, rows, 2) == Q_OK);
}

static bool has_no_output(struct bench *bench)
{
    return rocks_files_in(bench->directory.path).tables == rocks_usage(bench->rocks).size;
}

TEST(a_merge_is_abandoned_and_its_output_deleted_when_another_program_takes_its_room)
{
    struct bench bench;
    bench_open(&bench);
    (void)set_gate(&bench, 0, 0);
    const struct engine_operation apart = {ENGINE_PUT, bytes_of("\3", 1), bytes_of("", 1)};
    REQUIRE(bench.rocks->ops->write(bench.rocks, &apart, 1) == Q_OK);
    flush_large_row(&bench);
    flush_slices(&bench, SLICES);
    order_until(&bench, DEFER, has_output);
    atomic_store(&free_bytes, DEFER.reserve - 1);
    /* This compaction of another file queues behind the merge, and ends when that is given up. */
    rocksdb_t *db = rocks_handles_of(bench.rocks).db;
    const struct reclaim_order no_room = {.free = 2 * MIB, .need = AMPLE};
    rocks_reclaim(bench.rocks, no_room);
    rocksdb_compact_range(db, "\3", 1, "\4", 1);
    (void)set_gate(&bench, UINT64_MAX, UINT64_MAX);
    order_until(&bench, no_room, has_ended_deferral);
    EXPECT(has_no_output(&bench) && !has_merged(&bench));
    EXPECT(rocks_usage(bench.rocks).level0_files == SLICES + 1);

    order_until(&bench, (struct reclaim_order){.free = DEFER.reserve}, is_compact);
    expect_rows_and_close(&bench);
}

TEST(an_ingestion_ends_the_deferral_until_its_files_are_in_place)
{
    struct bench bench;
    bench_open(&bench);
    flush_slices(&bench, 2);
    struct reclaimer *reclaimer = rocks_handles_of(bench.rocks).reclaimer;
    EXPECT(reclaimer_purge(reclaimer, bytes_of("\2", 1), bytes_of("\3", 1), AMPLE));
    EXPECT(!is_deferred(&bench));
    reclaimer_end_ingestion(reclaimer);
    order_until(&bench, DEFER, is_deferred);
    expect_rows_and_close(&bench);
}

TEST(no_flush_waits_for_the_level_0_that_a_start_or_a_fallback_inherits)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct bench bench;
        bench_open(&bench);
        for (int i = 0; i < 30; i++) {
            flush_slice(&bench, 64);
        }
        (void)set_gate(&bench, 0, 0);
        if (restarts) {
            bench.rocks->ops->close(bench.rocks);
            open_engine(&bench);
        } else {
            order_until(&bench, (struct reclaim_order){.free = AMPLE}, waits_to_begin);
            EXPECT(rocks_is_behind(bench.rocks, true));
        }
        const struct rocks_handles handles = rocks_handles_of(bench.rocks);
        EXPECT(rocks_loader_check_backlog(handles.loader, handles.db) == 0);
        EXPECT(!rocks_is_behind(bench.rocks, false));
        expect_rows_and_close(&bench);
    }
}
