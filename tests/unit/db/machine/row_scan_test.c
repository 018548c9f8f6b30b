/* Scans give way among deleted rows, whether those are in the write-back cache or in RocksDB. */
#include "base/prng.h"
#include "db/machine/layers/layered_engine.h"
#include "db/machine/row_scan.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"
#include "store/cache/write_cache.h"
#include "unit/db/rows.h"

#define SESSIONS 60000
/* A scan may reach its limit in the cache and in RocksDB, and RocksDB repeats some moves. */
#define SKIPS_IN_SLICE_MAX 30000

struct store {
    struct temporary_directory directory;
    struct engine *rocks;
    struct engine *cache;
    int (*job)(void *argument);
    void *argument;
    uint64_t clock_ms;
    uint64_t skipped; /* At the end of the last slice. */
    uint64_t skipped_in_slice_max;
};

static void start_flush(void *context, int (*job)(void *argument), void *argument)
{
    struct store *store = context;
    store->job = job;
    store->argument = argument;
}

static bool finish_flush(void *context, enum flusher_need need, int *out_result)
{
    const struct store *store = context;
    (void)need;
    *out_result = store->job(store->argument);
    return true;
}

static void store_open(struct store *store)
{
    char error[512];
    *store = (struct store){0};
    temporary_directory_prefer_memory();
    temporary_directory_make(&store->directory);
    REQUIRE(rocks_open(store->directory.path, &store->rocks, error, sizeof error) == Q_OK);
    store->cache = write_cache_new(
        store->rocks, &(struct write_cache_options){.memory_max = (size_t)256 << 20,
                                                    .flusher = {store, start_flush, finish_flush}});
}

static void store_flush(struct store *store)
{
    REQUIRE(store->cache->ops->flush(store->cache, true) == Q_OK);
}

static void store_close(struct store *store)
{
    store->cache->ops->close(store->cache);
    store->rocks->ops->close(store->rocks);
    temporary_directory_remove(&store->directory);
}

/* Every reading ends a slice. */
static uint64_t read_fast_clock(void *context)
{
    struct store *store = context;
    return store->clock_ms += 100;
}

/* Another shard writes between the slices. */
static bool end_slice(void *context)
{
    struct store *store = context;
    const uint64_t skipped = write_cache_stats(store->cache).skipped;
    store->skipped_in_slice_max = max_u64(store->skipped_in_slice_max, skipped - store->skipped);
    store->skipped = skipped;
    const struct engine_operation put = {ENGINE_PUT, T("\xff other"), T("v")};
    return store->cache->ops->write(store->cache, &put, 1) == Q_OK;
}

static void write_sessions(struct bench *b, const char *command, const char *rest)
{
    for (int i = 0; i < SESSIONS; i++) {
        char text[64];
        struct line line;
        (void)snprintf(text, sizeof text, "%s session:%d %s", command, i, rest);
        REQUIRE(line_parse(b, text, &line));
        (void)apply(b, &line.request);
    }
    REQUIRE(machine_commit(&b->machine) == Q_OK);
}

/* `flushes` is how many of the two rounds of writes reach RocksDB. Returns the most deleted rows
 * that a slice has stepped over. */
static uint64_t expire_lock_after_renewals(int flushes)
{
    struct store store;
    store_open(&store);
    struct bench b = {.engine = store.cache, .ms = MS0, .follows_version_3 = true};
    REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
    bench_use_trees(&b);
    for (int round = 0; round < 2; round++) {
        write_sessions(&b, round == 0 ? "SET" : "EXPIRE", round == 0 ? "1 EX 1000" : "2000");
        if (round < flushes) {
            store_flush(&store);
        }
    }
    uint64_t next_ms = 0;
    REQUIRE(machine_next_expiry(&b.machine, &next_ms) == Q_OK && next_ms >= MS0 + 1000000 &&
            next_ms <= MS0 + 2000000);
    store.skipped = write_cache_stats(store.cache).skipped;
    REQUIRE(store.skipped < SESSIONS);
    const struct slice_plan plan = {read_fast_clock, &store, 10, 0, end_slice, &store};
    for (int lock = 0; lock < 2; lock++) {
        const uint64_t before = store.skipped;
        (void)line_run(&b, "SET lock 1 PX 20");
        b.ms += 30;
        slice_begin(&b.machine.slice, &plan);
        (void)write_one(&b, (struct request){.op = OP_TICK});
        REQUIRE(!slice_end(&b.machine.slice) && end_slice(&store));
        REQUIRE(b.machine.meta.expiring_count == SESSIONS &&
                b.machine.meta.expiring_from_ms == MS0 + 2000000);
        REQUIRE(lock == 0 ? store.skipped - before > SESSIONS / 4 : store.skipped - before < 1000);
    }
    machine_deinit(&b.machine);
    buf_deinit(&b.reply);
    store_close(&store);
    return store.skipped_in_slice_max;
}

TEST(the_first_expiry_after_many_renewals_gives_way_and_the_next_skips_nothing)
{
    for (int flushes = 0; flushes <= 2; flushes++) {
        EXPECT(expire_lock_after_renewals(flushes) <= SKIPS_IN_SLICE_MAX);
    }
}

/* Puts or deletes a run of rows in both engines, and leaves a few of them out. */
static void write_run(struct prng *prng, struct engine *engine, struct engine *model, bool is_put)
{
    const uint64_t first = prng_below(prng, 8000);
    for (uint64_t i = first, end = first + prng_below(prng, is_put ? 3000 : 6000); i < end; i++) {
        char key[24];
        (void)snprintf(key, sizeof key, "k%05u", (unsigned)i);
        const struct engine_operation write = {is_put ? ENGINE_PUT : ENGINE_DELETE, T(key),
                                               T(is_put ? "v" : "")};
        if (!prng_chance(prng, 1, 2500)) {
            REQUIRE(engine->ops->write(engine, &write, 1) == Q_OK &&
                    model->ops->write(model, &write, 1) == Q_OK);
        }
    }
}

static bool scans_agree(struct store *store, struct engine *engine, struct engine *model)
{
    const struct slice_plan plan = {.fixed_steps = 100, .extend = end_slice, .context = store};
    struct machine machine = {.engine = engine};
    struct row_scan scan;
    slice_begin(&machine.slice, &plan);
    machine.slice.op = OP_SCAN;
    row_scan_begin(&scan, &machine, NULL, T("k"), T("l"));
    struct engine_iterator *wanted = model->ops->iterator_new(model, NULL, T("k"), T("l"));
    while (row_scan_next(&scan)) {
        REQUIRE(model->ops->iterator_next(wanted) &&
                bytes_equal(model->ops->iterator_key(wanted), scan.key));
    }
    const bool is_whole = !model->ops->iterator_next(wanted);
    model->ops->iterator_free(wanted);
    return row_scan_end(&scan) == Q_OK && is_whole;
}

static bool all_scans_agree(uint64_t seed)
{
    bool agree = true;
    struct store store;
    struct prng prng;
    store_open(&store);
    prng_init(&prng, seed);
    struct engine *model = memory_engine_new();
    struct engine *engine = store.cache;
    for (int round = 0; round < 16; round++) {
        engine = round == 13 ? layered_new(store.cache) : engine;
        write_run(&prng, engine, model, prng_chance(&prng, 1, 2));
        if (prng_chance(&prng, 1, 2)) {
            store_flush(&store);
        }
        if (round % 2 == 1) {
            agree &= scans_agree(&store, engine, model);
        }
    }
    engine->ops->close(engine);
    model->ops->close(model);
    store_close(&store);
    return agree;
}

TEST(a_scan_in_slices_returns_the_live_rows_of_all_layers)
{
    for (uint64_t seed = 0; seed < seeds_count(3, 60); seed++) {
        EXPECT(all_scans_agree(seed));
    }
}
