/* store/rocks/rocks_space and store/rocks/dead_bytes: deleted data are counted, and their space
 * comes back. */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/prng.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/threads/flush_thread.h"
#include "store/cache/write_cache.h"
#include "store/rocks/dead_bytes.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_options.h"
#include "store/rocks/rocks_properties.h"
#include "store/rocks/rocks_space.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define ROWS       100
#define VALUE_SIZE 10000
#define ALL        ((uint64_t)ROWS * VALUE_SIZE)
#define AMPLE      ((uint64_t)1 << 40)

struct bench {
    struct temporary_directory directory;
    struct flush_thread flusher;
    struct engine *rocks;
    struct engine *table;
};

static void open_engines_with(struct bench *bench, bool starts_paused)
{
    char error[512];
    const struct write_cache_options options = {.memory_max = (size_t)32 * 1024 * 1024,
                                                .flusher = flush_thread_init(&bench->flusher)};
    const struct rocks_settings settings = {.urgency = &bench->flusher.urgency,
                                            .starts_paused = starts_paused,
                                            .cache_size = (size_t)1024 * 1024};
    REQUIRE(rocks_open_below_cache(bench->directory.path, &settings, &bench->rocks, error,
                                   sizeof error) == Q_OK);
    bench->table = write_cache_new(bench->rocks, &options);
}

static void open_engines(struct bench *bench)
{
    open_engines_with(bench, false);
}

static void close_engines(struct bench *bench)
{
    bench->table->ops->close(bench->table);
    bench->rocks->ops->close(bench->rocks);
}

/* Each row of the shard: of that kind, with a value of random bytes. */
static void write_rows(struct bench *bench,
                       uint8_t shard,
                       enum engine_operation_kind kind,
                       size_t size)
{
    struct prng prng;
    prng_init(&prng, shard);
    uint64_t value[VALUE_SIZE / 8];
    for (uint8_t row = 0; row < ROWS; row++) {
        for (size_t i = 0; i < VALUE_SIZE / 8; i++) {
            value[i] = prng_next(&prng);
        }
        const uint8_t key[] = {0, 0, 0, shard, 1, row};
        const struct engine_operation operation = {kind, bytes_of(key, sizeof key),
                                                   bytes_of(value, size)};
        REQUIRE(bench->table->ops->write(bench->table, &operation, 1) == Q_OK);
    }
}

static void flush(struct bench *bench)
{
    REQUIRE(bench->table->ops->flush(bench->table, true) == Q_OK);
}

static const uint8_t BOUNDS[][4] = {{0, 0, 0, 0}, {0, 0, 0, 1}, {0, 0, 0, 2}, {0, 0, 0, 3}};

static bool is_about(uint64_t size, uint64_t wanted)
{
    return size >= wanted - wanted / 10 && size <= wanted + wanted / 10;
}

/* Shards 1 and 2, flushed. */
static void bench_open(struct bench *bench)
{
    temporary_directory_make(&bench->directory);
    open_engines(bench);
    write_rows(bench, 1, ENGINE_PUT, VALUE_SIZE);
    write_rows(bench, 2, ENGINE_PUT, VALUE_SIZE);
    const struct bytes from = bytes_of(BOUNDS[1], 4);
    const struct bytes to = bytes_of(BOUNDS[2], 4);
    REQUIRE(is_about(write_cache_unflushed_size(bench->table, from, to), ALL));
    REQUIRE(is_about(write_cache_stats(bench->table).unflushed, 2 * ALL));
    flush(bench);
    REQUIRE(write_cache_stats(bench->table).unflushed == 0 &&
            rocks_usage(bench->rocks).garbage == 0);
    REQUIRE(is_about(rocks_size_of(bench->rocks, from, to), ALL));
}

static void reclaim_until(struct bench *bench, struct reclaim_order order, uint64_t count)
{
    const uint64_t until_ms = clock_monotonic_ms() + 120000;
    while (rocks_usage(bench->rocks).reclaims < count && clock_monotonic_ms() < until_ms) {
        rocks_reclaim(bench->rocks, order);
        (void)usleep(1000);
    }
}

/* Shard 1 is deleted and flushed. */
static void expect_space_back(struct bench *bench, struct reclaim_order order)
{
    REQUIRE(is_about(rocks_usage(bench->rocks).size, 2 * ALL));
    reclaim_until(bench, order, 1);
    REQUIRE(rocks_usage(bench->rocks).garbage == 0);
    REQUIRE(is_about(rocks_usage(bench->rocks).size, ALL));
    close_engines(bench);
    temporary_directory_remove(&bench->directory);
}

TEST(deleted_rows_are_garbage_also_after_a_restart)
{
    struct bench bench;
    bench_open(&bench);
    write_rows(&bench, 1, ENGINE_DELETE, 0);
    EXPECT(is_about(write_cache_stats(bench.table).freed, ALL));
    flush(&bench);
    close_engines(&bench);
    open_engines(&bench);
    EXPECT(is_about(rocks_usage(bench.rocks).garbage, ALL));
    expect_space_back(&bench, (struct reclaim_order){.is_eager = true, .free = AMPLE});
}

static uint64_t stored_size_of(void *rocks, struct bytes from, struct bytes to)
{
    return rocks_size_of(rocks, from, to);
}

TEST(a_deleted_range_is_garbage)
{
    struct bench bench;
    bench_open(&bench);
    const struct engine_operation range = {ENGINE_DELETE_RANGE, bytes_of(BOUNDS[1], 4),
                                           bytes_of(BOUNDS[2], 4)};
    REQUIRE(bench.table->ops->write(bench.table, &range, 1) == Q_OK);
    EXPECT(is_about(write_cache_deleted_size(bench.table, stored_size_of, bench.rocks), ALL));
    flush(&bench);
    EXPECT(write_cache_deleted_size(bench.table, stored_size_of, bench.rocks) == 0);
    EXPECT(is_about(rocks_usage(bench.rocks).garbage, ALL));
    expect_space_back(&bench, (struct reclaim_order){.is_eager = true, .free = AMPLE});
}

TEST(values_that_became_small_are_garbage_and_only_what_stays_needs_room)
{
    struct bench bench;
    bench_open(&bench);
    write_rows(&bench, 1, ENGINE_PUT, 8);
    flush(&bench);
    EXPECT(is_about(rocks_usage(bench.rocks).garbage, ALL));
    expect_space_back(&bench,
                      (struct reclaim_order){.is_eager = true, .free = 3 * ALL, .need = AMPLE});
}

TEST(garbage_that_a_snapshot_kept_through_a_compaction_is_reclaimed_after_its_release)
{
    const struct reclaim_order order = {.is_eager = true, .free = AMPLE};
    struct bench bench;
    bench_open(&bench);
    struct engine_snapshot *snapshot = bench.rocks->ops->snapshot_new(bench.rocks);
    write_rows(&bench, 1, ENGINE_PUT, 8);
    flush(&bench);
    reclaim_until(&bench, order, 1);
    EXPECT(is_about(rocks_usage(bench.rocks).size, 2 * ALL));
    EXPECT(is_about(rocks_usage(bench.rocks).garbage, ALL));
    bench.rocks->ops->snapshot_free(bench.rocks, snapshot);
    reclaim_until(&bench, order, 2);
    EXPECT(is_about(rocks_usage(bench.rocks).size, ALL) && rocks_usage(bench.rocks).garbage == 0);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

TEST(overwritten_values_are_compacted_when_the_database_is_to_stay_small)
{
    struct bench bench;
    temporary_directory_make(&bench.directory);
    open_engines(&bench);
    for (int i = 0; i < 3; i++) {
        write_rows(&bench, 1, ENGINE_PUT, i < 2 ? VALUE_SIZE / 2 : VALUE_SIZE);
        flush(&bench);
    }
    EXPECT(rocks_usage(bench.rocks).garbage == 0);
    expect_space_back(&bench, (struct reclaim_order){.stays_small = true, .free = AMPLE});
}

TEST(a_compaction_runs_if_the_live_rows_fit_although_the_estimates_margin_does_not)
{
    struct bench bench;
    bench_open(&bench);
    write_rows(&bench, 1, ENGINE_DELETE, 0);
    flush(&bench);
    const atomic_bool never = false;
    EXPECT(!rocks_layout_rows_fit(rocks_handles_of(bench.rocks).db, ALL, &never));
    const uint64_t free = ALL + ALL / 10 + (1 << 20);
    expect_space_back(
        &bench,
        (struct reclaim_order){.is_eager = true, .stays_small = true, .free = free, .need = AMPLE});
}

/* Leaves garbage that the estimate has lost, as after a crash just behind a flush. */
static void lose_estimate(struct bench *bench)
{
    char path[sizeof bench->directory.path + sizeof "/GARBAGE"];
    bench_open(bench);
    write_rows(bench, 1, ENGINE_PUT, 8);
    flush(bench);
    close_engines(bench);
    (void)snprintf(path, sizeof path, "%s/GARBAGE", bench->directory.path);
    REQUIRE(remove(path) == 0);
    open_engines(bench);
}

/* Has the reclaimer judge the order once. A change of batching shows that it has begun. */
static void judge_once(struct bench *bench, struct reclaim_order order)
{
    for (int pass = 0; pass < 2; pass++) {
        const enum level0_policy policy = rocks_usage(bench->rocks).level0_policy;
        order.may_batch = policy == LEVEL0_PROMPT;
        for (int i = 0; rocks_usage(bench->rocks).level0_policy == policy; i++) {
            REQUIRE(i < 120000);
            rocks_reclaim(bench->rocks, order);
            (void)usleep(1000);
        }
    }
}

TEST(a_thorough_order_frees_garbage_that_the_estimate_has_missed_and_then_rests)
{
    struct reclaim_order order = {
        .is_eager = true, .stays_small = true, .free = ALL + ALL / 10 + (1 << 20), .need = AMPLE};
    struct bench bench;
    lose_estimate(&bench);
    judge_once(&bench, order);
    EXPECT(is_about(rocks_usage(bench.rocks).size, 2 * ALL));
    order.is_full_compaction = true;
    reclaim_until(&bench, order, 1);
    EXPECT(is_about(rocks_usage(bench.rocks).size, ALL));
    judge_once(&bench, order);
    EXPECT(rocks_usage(bench.rocks).reclaims == 1);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

/* The files of the last level but one, after all above it was compacted into it. */
static int files_before_last_compaction(bool splits)
{
    struct bench bench;
    bench_open(&bench);
    rocksdb_t *db = rocks_handles_of(bench.rocks).db;
    rocks_set_option(db, "target_file_size_base", ALL / 10);
    write_rows(&bench, 1, ENGINE_PUT, VALUE_SIZE);
    flush(&bench);
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    rocks_set_option(db, "max_bytes_for_level_base", ALL + ALL / 2);
    rocks_set_option(db, "max_bytes_for_level_multiplier", 2);
    rocks_set_option(db, "max_compaction_bytes", ALL / 4);
    rocks_set_option(db, "level0_file_num_compaction_trigger", 1);
    write_rows(&bench, 1, ENGINE_PUT, 8);
    flush(&bench);
    rocks_layout_split_wide(db, bytes_of(BOUNDS[0], 4), bytes_of(BOUNDS[3], 4),
                            splits ? ALL / 4 : AMPLE);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    char *error = NULL;
    rocksdb_flush(db, options, &error);
    rocksdb_flushoptions_destroy(options);
    for (int i = 0; i < 60000 && rocks_level0_measure(db).files > 0; i++) {
        (void)usleep(1000);
    }
    char *text = rocksdb_property_value(db, "rocksdb.num-files-at-level5");
    int64_t count = 0;
    REQUIRE(error == NULL && bytes_to_int64(bytes_of_text(text), &count));
    rocksdb_free(text);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
    return (int)count;
}

TEST(a_flush_that_spans_the_last_level_is_split_before_it_is_compacted)
{
    EXPECT(files_before_last_compaction(false) == 1);
    EXPECT(files_before_last_compaction(true) > 2);
}

TEST(after_a_paused_start_compactions_begin_when_there_is_space)
{
    struct bench bench;
    temporary_directory_make(&bench.directory);
    open_engines_with(&bench, true);
    for (int i = 0; i < 6; i++) {
        write_rows(&bench, 1, ENGINE_PUT, VALUE_SIZE);
        flush(&bench);
    }
    EXPECT(is_about(rocks_usage(bench.rocks).size, 6 * ALL));
    rocks_reclaim(bench.rocks, (struct reclaim_order){.free = AMPLE});
    for (int i = 0; i < 60000 && rocks_usage(bench.rocks).size > 2 * ALL; i++) {
        (void)usleep(1000);
    }
    EXPECT(is_about(rocks_usage(bench.rocks).size, ALL));
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

TEST(the_manifest_has_a_size_limit)
{
    rocksdb_options_t *options = rocks_options_new(ALL);
    const size_t limit = rocksdb_options_get_max_manifest_file_size(options);
    rocksdb_options_destroy(options);
    EXPECT(limit <= 4 << 20);
}

TEST(ranges_of_dead_bytes_stay_disjoint_and_keep_their_sum)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct dead_bytes dead = {0};
    uint64_t sum = 0;
    for (int i = 0; i < 300; i++) {
        const uint64_t first = prng_below(&prng, 1000);
        const struct dead_range range = {first, first + prng_below(&prng, 8), 1 + first};
        dead_bytes_add(&dead, range);
        sum += range.size;
        EXPECT(dead_bytes_size(&dead) == sum);
        for (size_t j = 1; j < dead.count; j++) {
            EXPECT(dead.ranges[j - 1].last < dead.ranges[j].first);
        }
    }
    EXPECT(dead_bytes_remove(&dead, (struct dead_range){2000, 3000, sum}) == 0);
    EXPECT(dead_bytes_remove(&dead, (struct dead_range){0, 2000, sum - 1}) == sum);
    EXPECT(dead.count == 1 && dead_bytes_size(&dead) == 1);
    dead_bytes_deinit(&dead);
}

/* Flushes 2 * ALL bytes of zeros. Returns how much the files have grown. */
static uint64_t flush_zeros(struct bench *bench, uint8_t shard)
{
    static const uint8_t zeros[2 * VALUE_SIZE];
    const uint64_t before = rocks_usage(bench->rocks).size;
    for (uint8_t row = 0; row < ROWS; row++) {
        const uint8_t key[] = {0, 0, 0, shard, 1, row};
        const struct engine_operation operation = {ENGINE_PUT, bytes_of(key, sizeof key),
                                                   bytes_of(zeros, sizeof zeros)};
        REQUIRE(bench->table->ops->write(bench->table, &operation, 1) == Q_OK);
    }
    flush(bench);
    return rocks_usage(bench->rocks).size - before;
}

TEST(rows_are_summed_before_compression_and_estimated_if_there_are_too_many_files)
{
    struct bench bench;
    temporary_directory_make(&bench.directory);
    open_engines_with(&bench, true);
    for (uint8_t shard = 1; shard <= 3; shard++) {
        EXPECT(flush_zeros(&bench, shard) < ALL / 10);
    }
    rocksdb_t *db = rocks_handles_of(bench.rocks).db;
    struct row_total rows;
    EXPECT(rocks_sum_rows(db, 3, &rows) && rows.count == (uint64_t)3 * ROWS &&
           is_about(rows.size, 6 * ALL));
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    (void)flush_zeros(&bench, 2);
    EXPECT(!rocks_sum_rows(db, 1, &rows) && rows.size > 6 * ALL && rows.size < 16 * ALL);
    EXPECT(!rocks_sum_rows(db, 0, &rows) && rows.size == rocks_number(db, ROCKS_LIVE_SIZE));
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

TEST(seven_flushes_skip_compression_after_one_that_did_not_shrink)
{
    struct bench bench;
    temporary_directory_make(&bench.directory);
    open_engines(&bench);
    /* Short of space, RocksDB starts no compaction, which would compress the files. */
    rocks_reclaim(bench.rocks, (struct reclaim_order){.free = AMPLE / 2, .need = AMPLE});
    uint8_t shard = 1;
    write_rows(&bench, shard++, ENGINE_PUT, 8); /* Too small a file to judge by. */
    flush(&bench);
    EXPECT(flush_zeros(&bench, shard++) < ALL / 10);
    EXPECT(flush_zeros(&bench, shard++) < ALL / 10);
    write_rows(&bench, shard++, ENGINE_PUT, VALUE_SIZE);
    write_rows(&bench, shard++, ENGINE_PUT, VALUE_SIZE);
    flush(&bench);
    for (int i = 0; i < 7; i++) {
        EXPECT(is_about(flush_zeros(&bench, shard++), 2 * ALL));
    }
    EXPECT(flush_zeros(&bench, shard) < ALL / 10);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

static void order_batching(struct bench *bench, bool is_batching)
{
    const uint64_t until_ms = clock_monotonic_ms() + 120000;
    while ((rocks_usage(bench->rocks).level0_policy == LEVEL0_BATCHED) != is_batching) {
        REQUIRE(clock_monotonic_ms() < until_ms);
        rocks_reclaim(bench->rocks,
                      (struct reclaim_order){.may_batch = is_batching, .free = AMPLE});
        (void)usleep(1000);
    }
}

/* Overwrites shard 1 in so many flushes, and expects that all versions are still stored. */
static void collect_flushes(struct bench *bench, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        write_rows(bench, 1, ENGINE_PUT, VALUE_SIZE);
        flush(bench);
        REQUIRE(!rocks_usage(bench->rocks).is_compacting);
    }
    REQUIRE(is_about(rocks_usage(bench->rocks).size, (2 + count) * ALL));
}

static void await_compaction(struct bench *bench)
{
    const uint64_t until_ms = clock_monotonic_ms() + 120000;
    while (!is_about(rocks_usage(bench->rocks).size, 2 * ALL) ||
           rocks_usage(bench->rocks).is_compacting) {
        REQUIRE(clock_monotonic_ms() < until_ms);
        (void)usleep(1000);
    }
}

TEST(level_0_collects_twelve_flushes_until_batching_ends)
{
    struct bench bench;
    bench_open(&bench);
    order_batching(&bench, true);
    collect_flushes(&bench, 11);
    write_rows(&bench, 1, ENGINE_PUT, VALUE_SIZE);
    flush(&bench);
    await_compaction(&bench);
    collect_flushes(&bench, 4);
    order_batching(&bench, false);
    await_compaction(&bench);
    EXPECT(rocks_usage(bench.rocks).reclaims == 0); /* RocksDB has begun both by itself. */
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

TEST(the_engine_is_behind_while_seven_flushes_wait_for_compaction)
{
    struct bench bench;
    bench_open(&bench);
    /* A lack of disk space holds compactions up. */
    rocks_reclaim(bench.rocks, (struct reclaim_order){.free = AMPLE, .need = UINT64_MAX});
    collect_flushes(&bench, 5);
    EXPECT(!rocks_is_behind(bench.rocks, false) && rocks_is_behind(bench.rocks, true));
    for (int i = 0; i < 2; i++) {
        write_rows(&bench, 1, ENGINE_PUT, VALUE_SIZE);
        flush(&bench);
    }
    EXPECT(rocks_is_behind(bench.rocks, false));
    rocks_reclaim(bench.rocks, (struct reclaim_order){.free = AMPLE});
    await_compaction(&bench);
    EXPECT(!rocks_is_behind(bench.rocks, true));
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

static _Thread_local int tables_deleted_here;

/* Replaces the C library's function for RocksDB. */
int unlink(const char *name)
{
    tables_deleted_here += strstr(name, ".sst") != NULL;
    return unlinkat(AT_FDCWD, name, 0);
}

TEST(the_last_reader_of_compacted_files_does_not_wait_for_their_deletion)
{
    struct bench bench;
    bench_open(&bench);
    collect_flushes(&bench, 3);
    struct engine_iterator *iterator = bench.rocks->ops->iterator_new(
        bench.rocks, NULL, bytes_of(BOUNDS[1], 4), bytes_of(BOUNDS[2], 4));
    write_rows(&bench, 1, ENGINE_PUT, VALUE_SIZE);
    flush(&bench);
    await_compaction(&bench);
    tables_deleted_here = 0;
    bench.rocks->ops->iterator_free(iterator);
    EXPECT(tables_deleted_here == 0);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

static _Atomic(rocksdb_t *) compacted_in_link;
static atomic_bool is_disk_full;

/* RocksDB links a flushed file while it holds a reference to the files of the database. */
int link(const char *from, const char *to)
{
    rocksdb_t *db = atomic_exchange(&compacted_in_link, NULL);
    if (db != NULL) {
        rocksdb_compact_range(db, NULL, 0, NULL, 0);
        for (int i = 0; i < 60000 && rocks_is_compacting(db); i++) {
            (void)usleep(1000);
        }
    }
    return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

/* A file system without blocks counts as endless. */
int statvfs(const char *file, struct statvfs *buf)
{
    (void)file;
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = atomic_load(&is_disk_full)};
    return 0;
}

static uint64_t obsolete_size(struct bench *bench)
{
    return rocks_files_in(bench->directory.path).tables - rocks_usage(bench->rocks).size;
}

/* Has a compaction end during a flush. RocksDB then leaves its input on the disk. */
static void leave_obsolete_files(struct bench *bench)
{
    bench_open(bench);
    collect_flushes(bench, 1);
    atomic_store(&compacted_in_link, rocks_handles_of(bench->rocks).db);
    write_rows(bench, 3, ENGINE_PUT, 8);
    flush(bench);
    REQUIRE(obsolete_size(bench) >= 3 * ALL);
}

TEST(the_input_of_a_compaction_that_ended_during_a_flush_is_deleted)
{
    struct bench bench;
    leave_obsolete_files(&bench);
    for (int i = 0; i < 60000 && obsolete_size(&bench) > 0; i++) {
        rocks_reclaim(bench.rocks, (struct reclaim_order){.stays_small = true, .free = AMPLE});
        (void)usleep(1000);
    }
    EXPECT(obsolete_size(&bench) == 0 && rocks_usage(bench.rocks).reclaims == 0);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}

TEST(a_compaction_on_a_full_disk_does_not_wait_for_files_that_nobody_reads)
{
    struct bench bench;
    leave_obsolete_files(&bench);
    atomic_store(&is_disk_full, true);
    for (int i = 0; i < 4; i++) {
        write_rows(&bench, 1, ENGINE_PUT, i < 3 ? VALUE_SIZE / 100 : VALUE_SIZE);
        flush(&bench);
    }
    for (int i = 0; i < 60000 && rocks_files_in(bench.directory.path).tables > 4 * ALL; i++) {
        (void)usleep(1000);
    }
    EXPECT(rocks_files_in(bench.directory.path).tables <= 4 * ALL);
    atomic_store(&is_disk_full, false);
    close_engines(&bench);
    temporary_directory_remove(&bench.directory);
}
