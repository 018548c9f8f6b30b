/* A write-back cache with a flusher that the test controls, and the means to compare it with a
 * plain engine. */
#ifndef Q_TESTS_UNIT_STORE_CACHE_CACHE_BENCH_H
#define Q_TESTS_UNIT_STORE_CACHE_CACHE_BENCH_H

#include "base/err.h"
#include "base/prng.h"
#include "harness/test.h"
#include "store/cache/write_cache.h"

#include <stdio.h>

#define MEMORY    ((size_t)128 * 1024)
#define KEYS      1500
#define KEY_SIZE  32
#define BATCH_MAX 20

/* A write-back cache over a memory engine. Its flusher runs only when the test lets it, or when the
 * cache waits for it. */
struct bench {
    struct engine *below;
    struct engine *table;
    int (*job)(void *argument);
    void *argument;
    bool may_flush;
    int disk_error;
};

static inline void start(void *context, int (*job)(void *argument), void *argument)
{
    struct bench *bench = context;
    REQUIRE(bench->job == NULL);
    bench->job = job;
    bench->argument = argument;
}

static inline bool finish(void *context, enum flusher_need need, int *out_result)
{
    struct bench *bench = context;
    if (need != FLUSHER_NOW && !bench->may_flush) {
        return false;
    }
    *out_result = bench->disk_error != Q_OK ? bench->disk_error : bench->job(bench->argument);
    bench->job = NULL;
    return true;
}

static inline void bench_open(struct bench *bench)
{
    *bench = (struct bench){.below = memory_engine_new()};
    const struct write_cache_options options = {
        .memory_max = MEMORY, .gap_rows_min = 1, .flusher = {bench, start, finish}};
    bench->table = write_cache_new(bench->below, &options);
}

static inline void bench_close(struct bench *bench)
{
    bench->table->ops->close(bench->table);
    bench->below->ops->close(bench->below);
}

/* Keys sort by their numbers. Those of the upper half differ only after the prefix that
 * store/cache/row_order.h compares first. */
static inline struct bytes key_of(uint64_t number, char memory[KEY_SIZE])
{
    (void)snprintf(memory, KEY_SIZE, "%s%05u", number < KEYS / 2 ? "" : "the same beginning ",
                   (unsigned)number);
    return bytes_of_text(memory);
}

static inline int put(struct engine *engine, uint64_t number, uint64_t value)
{
    char key[KEY_SIZE];
    const struct engine_operation operation = {ENGINE_PUT, key_of(number, key),
                                               bytes_of(&value, sizeof value)};
    return engine->ops->write(engine, &operation, 1);
}

/* Returns the key's value in the snapshot; 0 = the key is absent. */
static inline uint64_t get_at(struct engine *engine,
                              struct engine_snapshot *snapshot,
                              uint64_t number)
{
    char key[KEY_SIZE];
    struct engine_value value;
    uint64_t found = 0;
    if (engine_get_at(engine, snapshot, key_of(number, key), &value) == Q_OK) {
        memcpy(&found, value.bytes.data, sizeof found);
        engine_value_release(engine, &value);
    }
    return found;
}

static inline uint64_t get(struct engine *engine, uint64_t number)
{
    return get_at(engine, NULL, number);
}

static inline void write_random(struct prng *prng, struct engine *const pair[2])
{
    struct engine_operation operations[BATCH_MAX];
    char keys[BATCH_MAX][2][KEY_SIZE];
    uint64_t values[BATCH_MAX][40] = {{0}};
    const size_t count = (size_t)prng_between(prng, 1, BATCH_MAX);
    for (size_t i = 0; i < count; i++) {
        const uint64_t number = prng_below(prng, prng_chance(prng, 1, 3) ? 40 : KEYS);
        const uint64_t dice = prng_below(prng, 100);
        values[i][0] = prng_next(prng);
        operations[i] = (struct engine_operation){
            dice < 85 ? ENGINE_PUT : ENGINE_DELETE, key_of(number, keys[i][0]),
            bytes_of(values[i],
                     (size_t)prng_between(prng, 8, number < 40 ? sizeof values[i] : 48))};
        if (dice >= 97) {
            operations[i].kind = ENGINE_DELETE_RANGE;
            operations[i].value = key_of(number + prng_below(prng, 30), keys[i][1]);
        }
    }
    for (size_t i = 0; i < 2; i++) {
        REQUIRE(pair[i]->ops->write(pair[i], operations, count) == Q_OK);
    }
}

/* Steps both iterators, which must agree. Returns false at their end. */
static inline bool step_alike(struct engine *const pair[2], struct engine_iterator *const at[2])
{
    const struct engine_ops *a = pair[0]->ops;
    const struct engine_ops *b = pair[1]->ops;
    const bool has_more = a->iterator_next(at[0]);
    REQUIRE(has_more == b->iterator_next(at[1]));
    REQUIRE(!has_more || bytes_equal(a->iterator_key(at[0]), b->iterator_key(at[1])));
    REQUIRE(!has_more || bytes_equal(a->iterator_value(at[0]), b->iterator_value(at[1])));
    return has_more;
}

#endif
