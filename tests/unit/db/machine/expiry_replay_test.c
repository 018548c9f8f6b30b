/* The same log purges the same keys at the same entries, whatever the engine's cache and its gaps
 * (store/cache/gaps.h) hold. The reference is an engine that has neither. */
#include "base/hash.h"
#include "base/prng.h"
#include "harness/seeds.h"
#include "store/cache/write_cache.h"
#include "unit/db/line.h"

#include <stdio.h>

#define ENTRIES         6000
#define KEYS            4000
#define ENTRIES_PER_MS  4
#define EQUAL_EVERY_MS  400
#define COMPARE_ENTRIES 20
#define STATE_ENTRIES   250

/* What the reference held after each entry. */
static struct shard_meta metas[ENTRIES + 1];
static uint64_t digests[ENTRIES / COMPARE_ENTRIES + 1];
static struct engine *states[ENTRIES / STATE_ENTRIES + 1];

struct cached {
    struct bench bench;
    struct engine *below;
    struct write_cache_options options;
    struct prng prng;
    int (*job)(void *argument);
    void *argument;
};

/* The entry depends only on its index. Half of the deadlines are equal to hundreds of others. */
static void apply_next(struct bench *bench)
{
    const raft_index index = bench->index + 1;
    struct prng prng;
    prng_init(&prng, index);
    bench->ms = MS0 + index / ENTRIES_PER_MS;
    const unsigned long long due_ms = prng_chance(&prng, 1, 2)
                                          ? (bench->ms / EQUAL_EVERY_MS + 1) * EQUAL_EVERY_MS
                                          : bench->ms + prng_between(&prng, 1, EQUAL_EVERY_MS);
    const unsigned key = (unsigned)prng_below(&prng, KEYS);
    const uint64_t kind = prng_below(&prng, 20);
    char line[96];
    if (kind < 15) {
        (void)snprintf(line, sizeof line, "SET k%u v PXAT %llu", key, due_ms);
    } else if (kind < 17) {
        (void)snprintf(line, sizeof line, "HSETEX h%u PXAT %llu FIELDS 1 f%u v", key % 50, due_ms,
                       key);
    } else if (kind < 19) {
        (void)snprintf(line, sizeof line, "PEXPIREAT k%u %llu", key, due_ms);
    } else {
        (void)snprintf(line, sizeof line, "%s k%u", key % 2 == 0 ? "DEL" : "PERSIST", key);
    }
    if (index == 1) {
        bench_use_trees(bench);
    } else if (index % 700 == 0) {
        (void)write_one(bench, (struct request){.op = OP_TICK});
    } else {
        (void)line_run(bench, line);
    }
    REQUIRE(bench->index == index);
}

static uint64_t digest_of(struct engine *engine)
{
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *rows = ops->iterator_new(engine, NULL, T(""), T(""));
    uint64_t digest = 0;
    while (ops->iterator_next(rows)) {
        digest = hash_bytes_seeded(ops->iterator_key(rows), digest);
        digest = hash_bytes_seeded(ops->iterator_value(rows), digest);
    }
    REQUIRE(ops->iterator_error(rows) == Q_OK);
    ops->iterator_free(rows);
    return digest;
}

/* Returns the number of entries that left expired keys to a later one. */
static size_t run_reference(void)
{
    struct bench bench;
    bench_open(&bench);
    bench.follows_version_3 = true;
    size_t behind_count = 0;
    while (bench.index < ENTRIES) {
        apply_next(&bench);
        const struct shard_meta *meta = &bench.machine.meta;
        metas[bench.index] = *meta;
        behind_count += meta->expiring_count > 0 && meta->expiring_from_ms <= bench.ms;
        if (bench.index % COMPARE_ENTRIES == 0) {
            digests[bench.index / COMPARE_ENTRIES] = digest_of(bench.engine);
        }
        if (bench.index % STATE_ENTRIES == 0) {
            states[bench.index / STATE_ENTRIES] = memory_engine_branch(bench.engine);
        }
    }
    bench_close(&bench);
    return behind_count;
}

static void start_flush(void *context, int (*job)(void *argument), void *argument)
{
    struct cached *cached = context;
    cached->job = job;
    cached->argument = argument;
}

static bool finish_flush(void *context, enum flusher_need need, int *out_result)
{
    struct cached *cached = context;
    if (need != FLUSHER_NOW && !prng_chance(&cached->prng, 1, 30)) {
        return false;
    }
    *out_result = cached->job(cached->argument);
    return true;
}

static void load_machine(struct bench *bench)
{
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
    bench->index = bench->machine.meta.applied_index;
}

/* Loses what is not flushed, so those entries are replayed. */
static void restart(struct cached *cached)
{
    struct bench *bench = &cached->bench;
    machine_deinit(&bench->machine);
    bench->engine->ops->close(bench->engine);
    bench->engine = write_cache_new(cached->below, &cached->options);
    load_machine(bench);
}

/* As a snapshot is installed: below the table, which stays open. */
static void install(struct cached *cached, struct engine *state)
{
    struct bench *bench = &cached->bench;
    machine_deinit(&bench->machine);
    REQUIRE(write_cache_vacate(bench->engine, bytes_of("", 1), T("\xff"), true) == Q_OK);
    struct engine_iterator *rows = state->ops->iterator_new(state, NULL, T(""), T(""));
    while (state->ops->iterator_next(rows)) {
        const struct engine_operation put = {ENGINE_PUT, state->ops->iterator_key(rows),
                                             state->ops->iterator_value(rows)};
        REQUIRE(cached->below->ops->write(cached->below, &put, 1) == Q_OK);
    }
    state->ops->iterator_free(rows);
    write_cache_end_vacancy(bench->engine);
    load_machine(bench);
}

static void disturb(struct cached *cached, size_t step)
{
    struct bench *bench = &cached->bench;
    if (step == 1700 || step == 5000) {
        restart(cached);
    } else if (step == 2500 || step == 4200) {
        /* An earlier state has rows in the ranges that the table knows as gaps. */
        const size_t last = bench->index / STATE_ENTRIES;
        install(cached, states[step == 2500 || last < 5 ? last + 1 : last - 4]);
    } else if (prng_chance(&cached->prng, 1, 200)) {
        const int err = bench->engine->ops->flush(bench->engine, step % 2 == 0);
        REQUIRE(err == Q_OK || err == Q_EBUSY);
    }
}

static void replay(uint64_t seed)
{
    static const uint64_t GAP_ROWS[] = {1, 16, 0};
    struct cached cached = {.below = memory_engine_new()};
    cached.options =
        (struct write_cache_options){.memory_max = (size_t)(seed % 2 == 0 ? 128 : 4096) << 10,
                                     .hash_seed = seed,
                                     .flusher = {&cached, start_flush, finish_flush},
                                     .gap_rows_min = GAP_ROWS[seed % 3]};
    prng_init(&cached.prng, seed);
    struct bench *bench = &cached.bench;
    bench->engine = write_cache_new(cached.below, &cached.options);
    bench->follows_version_3 = true;
    load_machine(bench);
    for (size_t step = 1; bench->index < ENTRIES; step++) {
        disturb(&cached, step);
        apply_next(bench);
        REQUIRE(bench->machine.meta.expiring_count == metas[bench->index].expiring_count);
        REQUIRE(bench->machine.meta.expiring_from_ms == metas[bench->index].expiring_from_ms);
        if (bench->index % COMPARE_ENTRIES == 0) {
            REQUIRE(digest_of(bench->engine) == digests[bench->index / COMPARE_ENTRIES]);
        }
    }
    bench_close(bench);
    cached.below->ops->close(cached.below);
}

TEST(a_log_purges_the_same_keys_through_flushes_restarts_and_snapshots)
{
    EXPECT(run_reference() > 50);
    for (uint64_t seed = 0; seed < seeds_count(6, 60); seed++) {
        replay(seed);
    }
    for (size_t i = 1; i <= ENTRIES / STATE_ENTRIES; i++) {
        states[i]->ops->close(states[i]);
    }
}
