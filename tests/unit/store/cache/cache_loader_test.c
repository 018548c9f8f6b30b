/* store/cache/cache_loader: against a plain engine that gets the same writes. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/plant_env.h"
#include "harness/test.h"
#include "node/background/scan_view.h"
#include "store/cache/cache_loader.h"
#include "store/cache/write_cache.h"

#include <stdio.h>

#define MEMORY     ((size_t)512 * 1024)
#define KEYS       1000
#define KEY_SIZE   8
#define VALUE_SIZE 100
#define ROW_BYTES  ((size_t)5 + VALUE_SIZE)

static const struct load_order LOAD = {.size_max = 4096, .count_max = 1000};
static const struct load_order MEASURE = {.measures = true};

struct bench {
    struct engine *model;
    struct engine *below;
    struct engine *cache;
    struct cache_loader *loader;
    struct scan_view view;
    int (*job)(void *argument);
    void *argument;
};

static void start(void *context, int (*job)(void *argument), void *argument)
{
    struct bench *bench = context;
    bench->job = job;
    bench->argument = argument;
}

static bool finish(void *context, enum flusher_need need, int *out_result)
{
    const struct bench *bench = context;
    if (need == FLUSHER_NOW) {
        *out_result = bench->job(bench->argument);
    }
    return need == FLUSHER_NOW;
}

static bool sum_rows(struct engine *engine, struct row_total *out_total)
{
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *at =
        ops->iterator_new(engine, NULL, (struct bytes){0}, (struct bytes){0});
    *out_total = (struct row_total){0};
    while (ops->iterator_next(at)) {
        out_total->count++;
        out_total->size += ops->iterator_key(at).size + ops->iterator_value(at).size;
    }
    ops->iterator_free(at);
    return true;
}

static struct bytes key_of(uint64_t number, char room[KEY_SIZE])
{
    (void)snprintf(room, KEY_SIZE, "%05u", (unsigned)(number % 100000));
    return bytes_of_text(room);
}

static void write_both(struct bench *bench,
                       struct engine *engine,
                       struct engine_operation operation)
{
    REQUIRE(engine->ops->write(engine, &operation, 1) == Q_OK);
    REQUIRE(bench->model->ops->write(bench->model, &operation, 1) == Q_OK);
}

static void put(struct bench *bench, struct engine *engine, uint64_t number, uint64_t version)
{
    char key[KEY_SIZE];
    uint8_t value[VALUE_SIZE] = {0};
    memcpy(value, &version, sizeof version);
    write_both(
        bench, engine,
        (struct engine_operation){ENGINE_PUT, key_of(number, key), bytes_of(value, sizeof value)});
}

static void delete_one(struct bench *bench, uint64_t number)
{
    char key[KEY_SIZE];
    write_both(bench, bench->cache,
               (struct engine_operation){.kind = ENGINE_DELETE, .key = key_of(number, key)});
}

static void delete_range(struct bench *bench, uint64_t first, uint64_t end)
{
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    write_both(
        bench, bench->cache,
        (struct engine_operation){ENGINE_DELETE_RANGE, key_of(first, from), key_of(end, to)});
}

/* Replaces the keys behind the cache's back, as a snapshot does. */
static void ingest(struct bench *bench, uint64_t first, uint64_t end, uint64_t version)
{
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    REQUIRE(write_cache_vacate(bench->cache, key_of(first, from), key_of(end, to), true) == Q_OK);
    for (uint64_t number = first; number < end; number++) {
        put(bench, bench->below, number, version);
    }
    write_cache_end_vacancy(bench->cache);
}

static bool is_index_key(struct bytes key)
{
    return bytes_starts_with(key, "index");
}

/* As after a start with KEYS stored keys. */
static void bench_open(struct bench *bench, size_t memory)
{
    *bench = (struct bench){.model = memory_engine_new(), .below = memory_engine_new()};
    for (uint64_t number = 0; number < KEYS; number++) {
        put(bench, bench->below, number, 1);
    }
    const struct write_cache_options options = {
        .memory_max = memory, .is_scan_only = is_index_key, .flusher = {bench, start, finish}};
    bench->cache = write_cache_new(bench->below, &options);
    bench->loader = cache_loader_new(bench->cache, sum_rows);
    scan_view_init(&bench->view, bench->cache);
}

static void bench_close(struct bench *bench)
{
    scan_view_deinit(&bench->view);
    bench->cache->ops->close(bench->cache);
    bench->below->ops->close(bench->below);
    bench->model->ops->close(bench->model);
}

static struct residency residency_of(const struct bench *bench)
{
    return cache_loader_residency(bench->loader);
}

static void flush(struct bench *bench)
{
    REQUIRE(bench->cache->ops->flush(bench->cache, true) == Q_OK);
    while (write_cache_maintain(bench->cache)) {
    }
}

static void squeeze(struct bench *bench)
{
    const size_t memory = residency_of(bench).memory_max;
    write_cache_resize(bench->cache, 1024);
    write_cache_resize(bench->cache, memory);
}

static void read_slice(struct bench *bench, struct load_order order)
{
    cache_loader_begin(bench->loader, order);
    scan_view_open(&bench->view);
    REQUIRE(cache_loader_read(bench->loader, &bench->view.engine) == Q_OK);
    scan_view_close(&bench->view);
}

static void measure(struct bench *bench)
{
    read_slice(bench, MEASURE);
    (void)cache_loader_end(bench->loader, true);
}

/* Until no pass is wanted or the cache is full. Returns the number of slices. */
static size_t load(struct bench *bench)
{
    size_t count = 0;
    for (bool had_room = true; had_room && residency_of(bench).wants_pass; count++) {
        read_slice(bench, LOAD);
        had_room = cache_loader_end(bench->loader, true);
    }
    return count;
}

/* 0 = there is none. */
static uint64_t version_in(struct engine *engine, uint64_t number)
{
    char key[KEY_SIZE];
    struct engine_value value;
    uint64_t version = 0;
    if (engine_get(engine, key_of(number, key), &value) == Q_OK) {
        memcpy(&version, value.bytes.data, sizeof version);
        engine_value_release(engine, &value);
    }
    return version;
}

/* Compares the keys with the model. Returns how many reads of them missed the cache. */
static uint64_t check_keys(struct bench *bench, uint64_t first, uint64_t end)
{
    const uint64_t before = write_cache_stats(bench->cache).misses;
    for (uint64_t number = first; number < end; number++) {
        REQUIRE(version_in(bench->cache, number) == version_in(bench->model, number));
    }
    return write_cache_stats(bench->cache).misses - before;
}

TEST(a_pass_loads_every_row_and_the_share_follows)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    struct residency residency = residency_of(&bench);
    EXPECT(!residency.is_known && residency_ratio(&residency) <= 0 && residency.has_room);
    measure(&bench);
    EXPECT(residency_of(&bench).missing.size == KEYS * ROW_BYTES);
    const uint64_t needed = residency_of(&bench).memory_needed;
    (void)load(&bench);
    residency = residency_of(&bench);
    EXPECT(residency_ratio(&residency) >= 1 && residency.resident.size == KEYS * ROW_BYTES);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    const uint64_t used = write_cache_stats(bench.cache).memory;
    EXPECT(used <= needed && needed < used * 5 / 4);
    bench_close(&bench);
}

TEST(a_full_cache_pauses_the_pass_without_evicting_and_more_memory_resumes_it)
{
    struct bench bench;
    bench_open(&bench, MEMORY / 8);
    measure(&bench);
    (void)check_keys(&bench, KEYS - 100, KEYS);
    const size_t first_slices = load(&bench);
    const struct residency residency = residency_of(&bench);
    EXPECT(residency.wants_pass && !residency.has_room && residency.evicted_count == 0);
    EXPECT(residency.loaded_count > 100 &&
           residency.resident.count + residency.missing.count == KEYS);
    EXPECT(write_cache_stats(bench.cache).memory <= MEMORY / 8);
    EXPECT(check_keys(&bench, KEYS - 100, KEYS) == 0);
    write_cache_resize(bench.cache, MEMORY);
    EXPECT(residency_of(&bench).has_room);
    EXPECT(first_slices + load(&bench) <= KEYS * ROW_BYTES / LOAD.size_max + 2);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(evicted_rows_are_counted_and_loaded_again)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    (void)load(&bench);
    squeeze(&bench);
    const struct residency residency = residency_of(&bench);
    EXPECT(residency.wants_pass && residency.missing.count > KEYS * 9 / 10);
    EXPECT(residency.resident.size + residency.missing.size == KEYS * ROW_BYTES);
    (void)load(&bench);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(a_pass_ends_although_a_flush_overtakes_each_slice)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    for (uint64_t i = 0; residency_of(&bench).wants_pass; i++) {
        REQUIRE(i <= KEYS * ROW_BYTES / LOAD.size_max + 1);
        read_slice(&bench, LOAD);
        put(&bench, bench.cache, i * 37, 2);
        delete_range(&bench, KEYS + i, KEYS + i + 1);
        flush(&bench);
        EXPECT(cache_loader_end(bench.loader, true));
    }
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(a_loaded_row_hides_no_write_that_was_flushed_and_evicted_since_its_snapshot)
{
    for (int flushes = 0; flushes < 8; flushes++) {
        struct bench bench;
        bench_open(&bench, MEMORY);
        read_slice(&bench, LOAD);
        for (int i = 0; i < flushes; i++) {
            put(&bench, bench.cache, KEYS, 1);
            flush(&bench);
        }
        put(&bench, bench.cache, 1, 2);
        delete_one(&bench, 2);
        delete_range(&bench, 4, 8);
        if (flushes > 0) {
            flush(&bench);
            squeeze(&bench);
        }
        (void)cache_loader_end(bench.loader, true);
        flush(&bench);
        EXPECT(check_keys(&bench, 0, KEYS) > 0);
        bench_close(&bench);
    }
}

TEST(an_ingestion_outdates_the_slice_and_only_its_range_is_read_again)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    read_slice(&bench, LOAD);
    ingest(&bench, 0, 10, 2);
    (void)cache_loader_end(bench.loader, true);
    (void)load(&bench);
    ingest(&bench, 500, 520, 3);
    ingest(&bench, 490, 500, 4);
    EXPECT(!residency_of(&bench).is_known);
    EXPECT(load(&bench) == 1 && residency_of(&bench).is_known);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(a_pass_that_has_paused_at_a_large_row_waits_until_that_row_fits)
{
    static const uint8_t large[MEMORY / 5];
    struct bench bench;
    bench_open(&bench, MEMORY);
    for (char key[] = "x0"; key[1] <= '9'; key[1]++) {
        write_both(&bench, bench.below,
                   (struct engine_operation){ENGINE_PUT, bytes_of_text(key),
                                             bytes_of(large, sizeof large)});
    }
    (void)load(&bench);
    const struct residency residency = residency_of(&bench);
    EXPECT(write_cache_stats(bench.cache).memory < residency.memory_max / 8 * 7);
    EXPECT(residency.wants_pass && !residency.has_room);
    write_cache_resize(bench.cache, 2 * MEMORY);
    EXPECT(residency_of(&bench).has_room);
    bench_close(&bench);
}

TEST(a_row_that_is_too_large_stays_missing_until_it_is_read)
{
    static const uint8_t large[MEMORY / 2];
    struct bench bench;
    bench_open(&bench, MEMORY);
    write_both(&bench, bench.below,
               (struct engine_operation){ENGINE_PUT, bytes_of_text("00500x"),
                                         bytes_of(large, sizeof large)});
    (void)load(&bench);
    const struct residency residency = residency_of(&bench);
    EXPECT(!residency.wants_pass && residency.missing.size == 6 + sizeof large);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(rows_that_only_scans_read_are_neither_loaded_nor_missing)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    write_both(&bench, bench.below,
               (struct engine_operation){.kind = ENGINE_PUT, .key = bytes_of_text("index1")});
    write_both(&bench, bench.cache,
               (struct engine_operation){.kind = ENGINE_PUT, .key = bytes_of_text("index2")});
    (void)load(&bench);
    const struct residency residency = residency_of(&bench);
    EXPECT(residency.loaded_count == KEYS && residency.resident.count == KEYS);
    EXPECT(residency_percent(&residency) == 100);
    bench_close(&bench);
}

TEST(a_slice_that_failed_is_repeated)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    read_slice(&bench, LOAD);
    (void)cache_loader_end(bench.loader, false);
    EXPECT(residency_of(&bench).loaded_count == 0);
    (void)load(&bench);
    EXPECT(check_keys(&bench, 0, KEYS) == 0);
    bench_close(&bench);
}

TEST(the_view_of_background_jobs_shows_the_stored_rows_and_not_the_loaded_ones)
{
    struct bench bench;
    bench_open(&bench, MEMORY);
    (void)load(&bench);
    put(&bench, bench.below, 7, 666);
    put(&bench, bench.below, KEYS, 666);
    scan_view_open(&bench.view);
    struct row_total seen;
    (void)sum_rows(&bench.view.engine, &seen);
    EXPECT(version_in(bench.cache, 7) == 1);
    EXPECT(version_in(&bench.view.engine, 7) == 666 && seen.count == KEYS + 1);
    bench_close(&bench);
}

static void do_something(struct bench *bench, struct prng *prng)
{
    const uint64_t number = prng_below(prng, KEYS);
    const uint64_t dice = prng_below(prng, 100);
    if (dice < 55) {
        put(bench, bench->cache, number, prng_next(prng) | 1);
    } else if (dice < 70) {
        delete_one(bench, number);
    } else if (dice < 75) {
        delete_range(bench, number, number + prng_between(prng, 1, 30));
    } else if (dice < 85) {
        (void)check_keys(bench, number, number + 20);
    } else if (dice < 94) {
        flush(bench);
    } else if (dice < 99) {
        squeeze(bench);
    } else {
        ingest(bench, number, number + prng_between(prng, 1, 100), prng_next(prng) | 1);
    }
}

TEST(under_any_writes_reads_are_right_and_the_missing_bytes_are_never_understated)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct bench bench;
        bench_open(&bench, seed % 2 == 0 ? MEMORY : MEMORY / 6);
        struct row_total all;
        for (int round = 0; round < 100; round++) {
            const bool loads = residency_of(&bench).wants_pass && prng_chance(&prng, 7, 8);
            read_slice(&bench, loads ? (struct load_order){.size_max = MEMORY, .count_max = KEYS}
                                     : MEASURE);
            for (uint64_t i = prng_below(&prng, 30); i > 0; i--) {
                do_something(&bench, &prng);
            }
            const uint64_t evicted_count = residency_of(&bench).evicted_count;
            (void)cache_loader_end(bench.loader, true);
            const struct residency residency = residency_of(&bench);
            (void)sum_rows(bench.model, &all);
            REQUIRE(residency.evicted_count == evicted_count);
            REQUIRE(!residency.is_known ||
                    residency.resident.size + residency.missing.size >= all.size);
        }
        flush(&bench);
        write_cache_resize(bench.cache, MEMORY);
        (void)load(&bench);
        EXPECT(residency_of(&bench).resident.size == all.size &&
               residency_of(&bench).missing.size == 0);
        (void)check_keys(&bench, 0, KEYS + 100);
        bench_close(&bench);
    }
}

TEST(a_row_that_is_too_large_is_counted_once_however_often_its_range_is_replaced)
{
    static const uint8_t large[MEMORY / 2];
    const struct bytes keys[] = {bytes_of_text("00100x"), bytes_of_text("00500x")};
    struct bench bench;
    bench_open(&bench, MEMORY);
    for (size_t i = 0; i < 5; i++) {
        const struct bytes key = keys[i > 0];
        ingest(&bench, 490, 510, 2);
        write_both(&bench, bench.below,
                   (struct engine_operation){ENGINE_PUT, key, bytes_of(large, sizeof large)});
        (void)load(&bench);
        EXPECT(residency_of(&bench).missing.count == (i > 0 ? 2 : 1));
    }
    ingest(&bench, 490, 510, 3);
    (void)load(&bench);
    EXPECT(residency_of(&bench).missing.size == 6 + sizeof large);
    bench_close(&bench);
}

#define MANY_KEYS 30000 /* The hash table has many segments, so its sweep takes many steps. */

/* Replaces the keys [first, end) by every second one. Returns the calls that vacating took. */
static size_t ingest_at_once(struct bench *bench, uint64_t first, uint64_t end, uint64_t version)
{
    char keys[2][KEY_SIZE];
    const struct engine_operation deletion = {ENGINE_DELETE_RANGE, key_of(first, keys[0]),
                                              key_of(end, keys[1])};
    size_t calls = 1;
    for (; write_cache_vacate(bench->cache, deletion.key, deletion.value, false) != Q_OK; calls++) {
        REQUIRE(calls < 100 && bench->cache->ops->flush(bench->cache, true) == Q_OK);
    }
    REQUIRE(bench->model->ops->write(bench->model, &deletion, 1) == Q_OK);
    for (uint64_t number = first + version % 2; number < end; number += 2) {
        put(bench, bench->below, number, version);
    }
    write_cache_end_vacancy(bench->cache);
    return calls;
}

static void open_with_many_keys(struct bench *bench)
{
    bench_open(bench, 64 * MEMORY);
    for (uint64_t number = KEYS; number < MANY_KEYS; number++) {
        put(bench, bench->below, number, 1);
    }
    (void)load(bench);
}

TEST(an_ingestion_does_not_wait_for_the_sweep_and_no_old_row_hides_its_rows)
{
    struct bench bench;
    open_with_many_keys(&bench);
    put(&bench, bench.cache, 100, 5);
    delete_one(&bench, 102);
    EXPECT(ingest_at_once(&bench, 0, 2000, 2) == 2);
    EXPECT(residency_of(&bench).resident.count > MANY_KEYS - 1000);
    (void)check_keys(&bench, 0, 1000);
    flush(&bench);
    (void)load(&bench);
    EXPECT(residency_of(&bench).resident.count == MANY_KEYS - 1000);
    EXPECT(residency_of(&bench).missing.size == 0);
    for (uint64_t number = 1000; number < 2000; number += 2) {
        EXPECT(check_keys(&bench, number, number + 1) == 0);
    }
    bench_close(&bench);
}

TEST(reads_are_right_while_the_rows_of_many_ingestions_wait_for_the_sweep)
{
    struct bench bench;
    struct prng prng;
    prng_init(&prng, 1);
    open_with_many_keys(&bench);
    for (uint64_t round = 2; round < 300; round++) {
        const uint64_t first = prng_below(&prng, KEYS);
        (void)ingest_at_once(&bench, first, first + prng_between(&prng, 1, 200), round);
        put(&bench, bench.cache, first + prng_below(&prng, 20), prng_next(&prng) | 1);
        delete_one(&bench, first + prng_below(&prng, 20));
        if (prng_chance(&prng, 1, 4)) {
            delete_range(&bench, first + 10, first + 15);
        }
        (void)check_keys(&bench, first, first + prng_below(&prng, 100));
        if (prng_chance(&prng, 1, 20)) {
            (void)load(&bench);
        }
    }
    flush(&bench);
    (void)load(&bench);
    struct row_total all;
    (void)sum_rows(bench.model, &all);
    EXPECT(residency_of(&bench).resident.size == all.size);
    (void)check_keys(&bench, 0, UINT64_C(2) * KEYS);
    bench_close(&bench);
}
