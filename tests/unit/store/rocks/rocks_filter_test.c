/* store/rocks/rocks_filter: it never denies a stored key, and it learns to deny most others. */
#include "base/err.h"
#include "base/os/clock.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/threads/flush_thread.h"
#include "store/cache/write_cache.h"
#include "store/rocks/rocks_space.h"

#include <glob.h>
#include <stdio.h>

#define KEYS       UINT64_C(10000)
#define VALUE_SIZE 1000                /* So that a scan has several parts. */
#define ABSENT     (UINT64_C(1) << 40) /* No key from here on is written. */
#define LIMIT_MS   120000

struct bench {
    struct temporary_directory directory;
    struct flush_thread flusher;
    struct engine *rocks;
    struct engine *table;
};

static void open_engines(struct bench *bench)
{
    char error[512];
    const struct write_cache_options options = {.memory_max = (size_t)64 * 1024 * 1024,
                                                .flusher = flush_thread_init(&bench->flusher)};
    const struct rocks_settings settings = {.urgency = &bench->flusher.urgency,
                                            .cache_size = (size_t)1024 * 1024};
    REQUIRE(rocks_open_below_cache(bench->directory.path, &settings, &bench->rocks, error,
                                   sizeof error) == Q_OK);
    bench->table = write_cache_new(bench->rocks, &options);
}

static void close_engines(struct bench *bench)
{
    bench->table->ops->close(bench->table);
    bench->rocks->ops->close(bench->rocks);
}

/* Keys are little endian, so those of one call are spread among all others. */
static void flush_keys(struct bench *bench,
                       enum engine_operation_kind kind,
                       uint64_t from,
                       uint64_t count)
{
    static const uint8_t value[VALUE_SIZE];
    for (uint64_t key = from; key < from + count; key++) {
        const struct engine_operation operation = {kind, bytes_of(&key, sizeof key),
                                                   bytes_of(value, sizeof value)};
        REQUIRE(bench->table->ops->write(bench->table, &operation, 1) == Q_OK);
    }
    REQUIRE(bench->table->ops->flush(bench->table, true) == Q_OK);
}

static void bench_open(struct bench *bench)
{
    temporary_directory_make(&bench->directory);
    open_engines(bench);
    flush_keys(bench, ENGINE_PUT, 0, KEYS);
}

static void bench_close(struct bench *bench)
{
    close_engines(bench);
    temporary_directory_remove(&bench->directory);
}

static uint64_t count_passing(const struct bench *bench, uint64_t from, uint64_t count)
{
    uint64_t passing = 0;
    for (uint64_t key = from; key < from + count; key++) {
        passing += engine_may_have(bench->rocks, bytes_of(&key, sizeof key));
    }
    return passing;
}

/* As the table does, it asks only for keys that pass the filter. */
static void look_up_absent(struct engine *engine, uint64_t from, uint64_t count)
{
    for (uint64_t number = from; number < from + count; number++) {
        const struct bytes key = bytes_of(&number, sizeof number);
        struct engine_value value;
        engine_prefetch(engine, &key, 1);
        REQUIRE(!engine_may_have(engine, key) || engine_get(engine, key, &value) == Q_ENOTFOUND);
    }
}

TEST(absent_keys_seldom_reach_a_new_database_or_take_memory)
{
    struct bench bench;
    bench_open(&bench);
    const size_t memory = write_cache_stats(bench.table).memory;
    look_up_absent(bench.table, ABSENT, KEYS);
    EXPECT(write_cache_stats(bench.table).misses < KEYS / 100);
    EXPECT(write_cache_stats(bench.table).memory < memory + KEYS);
    EXPECT(count_passing(&bench, 0, KEYS) == KEYS);
    bench_close(&bench);
}

TEST(after_a_restart_it_is_rebuilt_and_has_the_keys_that_were_flushed_meanwhile)
{
    struct bench bench;
    bench_open(&bench);
    close_engines(&bench);
    open_engines(&bench);
    EXPECT(count_passing(&bench, ABSENT, KEYS) == KEYS);
    const uint64_t until_ms = clock_monotonic_ms() + LIMIT_MS;
    uint64_t stored = KEYS;
    for (; count_passing(&bench, ABSENT, KEYS) > KEYS / 100; stored += 10) {
        REQUIRE(clock_monotonic_ms() < until_ms && count_passing(&bench, 0, stored) == stored);
        look_up_absent(bench.rocks, ABSENT, 1024);
        flush_keys(&bench, ENGINE_PUT, stored, 10);
    }
    EXPECT(count_passing(&bench, 0, stored) == stored);
    bench_close(&bench);
}

TEST(deleted_keys_that_are_looked_up_often_are_forgotten)
{
    const uint64_t half = KEYS / 2;
    struct bench bench;
    bench_open(&bench);
    flush_keys(&bench, ENGINE_DELETE, half, half);
    EXPECT(count_passing(&bench, half, half) == half);
    const uint64_t until_ms = clock_monotonic_ms() + LIMIT_MS;
    while (count_passing(&bench, half, half) > half / 100) {
        REQUIRE(clock_monotonic_ms() < until_ms && count_passing(&bench, 0, half) == half);
        look_up_absent(bench.rocks, half, half);
    }
    EXPECT(count_passing(&bench, 0, half) == half);
    bench_close(&bench);
}

TEST(the_database_can_be_closed_during_a_rebuild)
{
    struct bench bench;
    bench_open(&bench);
    for (size_t life = 0; life < 3; life++) {
        close_engines(&bench);
        open_engines(&bench);
        look_up_absent(bench.rocks, ABSENT, 4096);
        EXPECT(count_passing(&bench, 0, KEYS) == KEYS);
    }
    bench_close(&bench);
}

/* Damages a data block, which lookups of absent keys need not read. */
static void damage_first_block(const struct bench *bench)
{
    char pattern[sizeof bench->directory.path + 8];
    (void)snprintf(pattern, sizeof pattern, "%s/*.sst", bench->directory.path);
    glob_t found;
    REQUIRE(glob(pattern, 0, NULL, &found) == 0 && found.gl_pathc == 1);
    FILE *file = fopen(found.gl_pathv[0], "r+e");
    REQUIRE(file != NULL && fputs("damage", file) >= 0 && fclose(file) == 0);
    globfree(&found);
}

TEST(a_failed_scan_is_reported_once_and_leaves_the_filter_unused)
{
    struct bench bench;
    bench_open(&bench);
    close_engines(&bench);
    damage_first_block(&bench);
    open_engines(&bench);
    const uint64_t until_ms = clock_monotonic_ms() + LIMIT_MS;
    const char *error = rocks_take_filter_error(bench.rocks);
    for (; error == NULL; error = rocks_take_filter_error(bench.rocks)) {
        REQUIRE(clock_monotonic_ms() < until_ms);
        look_up_absent(bench.rocks, ABSENT + 0xff, 1);
    }
    EXPECT(strstr(error, "Corruption") != NULL);
    for (size_t i = 0; i < KEYS; i++) {
        look_up_absent(bench.rocks, ABSENT + 0xff, 1);
        EXPECT(rocks_take_filter_error(bench.rocks) == NULL);
    }
    EXPECT(count_passing(&bench, 0, KEYS) == KEYS);
    bench_close(&bench);
}
