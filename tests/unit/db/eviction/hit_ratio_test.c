/* db/eviction/picker: its hit ratio and work on a Zipf trace, beside exact LRU and beside the
 * sampling that Redis documents. */
#include "unit/db/eviction/cache_bench.h"

#include <math.h>

#define KEYS       20000
#define CAPACITY   2000
#define BATCH      8 /* Keys above the capacity that are evicted together. */
#define WARM_UP    20000
#define MEASURED   40000
#define TRACE_SEED 99

#define REDIS_SAMPLES 5
#define REDIS_POOL    16

struct trace {
    struct prng prng;
    double sums[KEYS];
};

static void trace_begin(struct trace *trace)
{
    prng_init(&trace->prng, TRACE_SEED);
    for (size_t i = 0; i < KEYS; i++) {
        trace->sums[i] = (i > 0 ? trace->sums[i - 1] : 0) + pow((double)(i + 1), -0.9);
    }
}

static size_t trace_next(struct trace *trace)
{
    const double point =
        ldexp((double)(prng_next(&trace->prng) >> 11), -53) * trace->sums[KEYS - 1];
    size_t low = 0;
    for (size_t high = KEYS - 1; low < high;) {
        const size_t middle = (low + high) / 2;
        *(trace->sums[middle] < point ? &low : &high) = middle + (trace->sums[middle] < point);
    }
    return low;
}

/* ---- the models ---- */

enum model_kind { EXACT_LRU, SAMPLED_LRU, SAMPLED_LFU };

struct model {
    enum model_kind kind;
    struct prng prng;
    /* For each key: the step of its last access or, for LFU, its counter; 0 = it is absent. */
    uint64_t worth[KEYS];
    size_t stored[CAPACITY];
    size_t count;
    size_t pool[REDIS_POOL + REDIS_SAMPLES]; /* Indexes into `stored`, by falling worth. */
    size_t pool_count;
};

static uint64_t worth_at(const struct model *model, size_t index)
{
    return model->worth[model->stored[index]];
}

static size_t exact_victim(const struct model *model)
{
    size_t victim = 0;
    for (size_t i = 1; i < CAPACITY; i++) {
        victim = worth_at(model, i) < worth_at(model, victim) ? i : victim;
    }
    return victim;
}

/* Adds a few random keys to a pool of the best candidates, and takes the best. Unlike that of
 * Redis, this pool has a perfect clock and sees the accesses to its keys. */
static size_t sampled_victim(struct model *model)
{
    size_t *pool = model->pool;
    for (size_t i = 0; i < REDIS_SAMPLES; i++) {
        const size_t index = prng_below(&model->prng, CAPACITY);
        size_t at = 0;
        while (at < model->pool_count && pool[at] != index) {
            at++;
        }
        pool[at] = index;
        model->pool_count += at == model->pool_count;
    }
    for (size_t i = 1; i < model->pool_count; i++) {
        for (size_t at = i; at > 0 && worth_at(model, pool[at]) > worth_at(model, pool[at - 1]);
             at--) {
            const size_t index = pool[at];
            pool[at] = pool[at - 1];
            pool[at - 1] = index;
        }
    }
    const size_t victim = pool[--model->pool_count];
    const size_t excess = minus_u64(model->pool_count, REDIS_POOL);
    model->pool_count -= excess;
    memmove(pool, pool + excess, model->pool_count * sizeof *pool);
    return victim;
}

static bool model_access(struct model *model, size_t key, uint64_t step)
{
    uint64_t *worth = &model->worth[key];
    const bool is_hit = *worth != 0;
    if (!is_hit && model->count < CAPACITY) {
        model->stored[model->count++] = key;
    } else if (!is_hit) {
        const size_t index = model->kind == EXACT_LRU ? exact_victim(model) : sampled_victim(model);
        model->worth[model->stored[index]] = 0;
        model->stored[index] = key;
    }
    if (model->kind != SAMPLED_LFU) {
        *worth = step + 1;
    } else if (!is_hit) {
        *worth = FREQUENCY_INITIAL;
    } else {
        *worth +=
            prng_chance(&model->prng, 1, (*worth - FREQUENCY_INITIAL) * FREQUENCY_LOG_FACTOR + 1);
    }
    return is_hit;
}

/* Returns the hit ratio in percent. */
static double run_model(enum model_kind kind)
{
    struct trace *trace = heap_alloc(sizeof *trace);
    struct model *model = heap_alloc(sizeof *model);
    trace_begin(trace);
    model->kind = kind;
    prng_init(&model->prng, 1);
    size_t hits = 0;
    for (size_t step = 0; step < WARM_UP + MEASURED; step++) {
        hits += model_access(model, trace_next(trace), step) && step >= WARM_UP;
    }
    heap_free(model);
    heap_free(trace);
    return 100.0 * (double)hits / MEASURED;
}

/* ---- the picker ---- */

struct setup {
    enum eviction_policy policy;
    uint64_t memory;
    bool has_tags; /* The most popular keys share one hash slot, and the others another. */
};

struct outcome {
    double hit_percent;
    double visits;       /* For each victim. */
    double scanned_keys; /* For each victim. */
    uint64_t memory;
};

static struct outcome run_picker(struct setup setup)
{
    struct trace *trace = heap_alloc(sizeof *trace);
    trace_begin(trace);
    struct cache cache;
    cache_open(&cache, setup.policy, setup.memory);
    cache.bench.ms = (MS0 | 0xffff) + 1; /* The run ends before frequencies fall. */
    const int64_t ttl_ms = eviction_policy_is_volatile(setup.policy) ? 3600000 : 0;
    size_t hits = 0;
    for (size_t step = 0; step < WARM_UP + MEASURED; step++) {
        const size_t number = trace_next(trace);
        const char *tagged = number < CAPACITY / 2 ? "{hot}:" : "{cold}:";
        const struct bytes key = numbered_key(setup.has_tags ? tagged : "key:", number);
        cache.bench.ms += step % 4 == 0;
        if (cache_get(&cache, key)) {
            hits += step >= WARM_UP;
            continue;
        }
        cache_set(&cache, key, ttl_ms);
        if (cache_key_count(&cache) >= CAPACITY + BATCH / 2) {
            (void)cache_evict(&cache, BATCH, BATCH);
        }
        REQUIRE(cache_key_count(&cache) < CAPACITY + BATCH);
    }
    const struct outcome outcome = {100.0 * (double)hits / MEASURED,
                                    (double)cache.visits / (double)cache.victims,
                                    (double)cache.scanned_keys / (double)cache.victims,
                                    accesses_size(cache.bench.machine.accesses)};
    print_message("%s in %llu bytes: %.1f %% hits; %.1f visits, %.2f scanned keys a victim\n",
                  eviction_policy_name(setup.policy), (unsigned long long)outcome.memory,
                  outcome.hit_percent, outcome.visits, outcome.scanned_keys);
    cache_close(&cache);
    heap_free(trace);
    return outcome;
}

/* Room for the heat of all keys, but not for their queue. */
#define TABLE_MEMORY ((uint64_t)20 * CAPACITY)

TEST(lru_is_within_a_point_of_exact_lru_and_of_sampling)
{
    const double exact = run_model(EXACT_LRU);
    const double sampled = run_model(SAMPLED_LRU);
    print_message("exact LRU: %.1f %%; sampled: %.1f %%\n", exact, sampled);
    const double wanted = fmax(exact, sampled) - 1;
    const struct outcome listed = run_picker((struct setup){EVICTION_ALLKEYS_LRU, AMPLE_MEMORY, 0});
    EXPECT(listed.hit_percent > wanted && listed.visits < 2 && listed.scanned_keys < 0.2);
    const struct outcome tagged =
        run_picker((struct setup){EVICTION_VOLATILE_LRU, TABLE_MEMORY, true});
    EXPECT(tagged.hit_percent > wanted && tagged.scanned_keys > 1 && tagged.scanned_keys < 8);
    EXPECT(tagged.memory < TABLE_MEMORY + 1024);
}

TEST(lfu_is_within_a_point_of_sampling)
{
    const double sampled = run_model(SAMPLED_LFU);
    print_message("sampled LFU: %.1f %%\n", sampled);
    const struct outcome listed = run_picker((struct setup){EVICTION_ALLKEYS_LFU, AMPLE_MEMORY, 0});
    EXPECT(listed.hit_percent > sampled - 1 && listed.visits < 2 && listed.scanned_keys < 0.2);
    const struct outcome tagged =
        run_picker((struct setup){EVICTION_VOLATILE_LFU, TABLE_MEMORY, true});
    EXPECT(tagged.hit_percent > sampled - 1 && tagged.scanned_keys < 8);
}

TEST(a_table_for_a_third_of_the_keys_still_beats_random_choice)
{
    const uint64_t memory = (uint64_t)8 * 1024;
    const struct outcome random = run_picker((struct setup){EVICTION_ALLKEYS_RANDOM, memory, 0});
    const struct outcome lru = run_picker((struct setup){EVICTION_ALLKEYS_LRU, memory, 0});
    EXPECT(lru.hit_percent > random.hit_percent + 1 && lru.scanned_keys < 10);
    EXPECT(lru.memory < memory + 1024);
}
