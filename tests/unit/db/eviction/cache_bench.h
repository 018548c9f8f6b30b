/* A bench that records accesses and evicts, as a shard's leader does. */
#ifndef Q_TESTS_UNIT_DB_EVICTION_CACHE_BENCH_H
#define Q_TESTS_UNIT_DB_EVICTION_CACHE_BENCH_H

#include "db/eviction/picker.h"
#include "unit/db/machine/eviction_bench.h"

#define AMPLE_MEMORY ((uint64_t)1 << 30)
/* Locked keys are scanned again and again. */
#define FRUITLESS_WAITS_MAX 10

struct cache {
    struct bench bench; /* Its `ms` is also the monotonic clock. */
    struct picker picker;
    enum pick_status status; /* Of the last step. */
    uint64_t visits;
    uint64_t slices;
    uint64_t scanned_keys;
    uint64_t victims;
};

/* Forgets all accesses, as a change of leader does. */
static inline void cache_take_over(struct cache *cache, uint64_t memory)
{
    struct machine *machine = &cache->bench.machine;
    accesses_release(machine->accesses);
    picker_deinit(&cache->picker);
    cache->picker = (struct picker){0};
    machine->accesses = accesses_new((struct accesses_options){
        .policy = machine_eviction_policy(machine), .now_ms = &cache->bench.ms, .seed = 7});
    accesses_set_limit(machine->accesses, memory);
}

static inline void cache_open(struct cache *cache, enum eviction_policy policy, uint64_t memory)
{
    *cache = (struct cache){0};
    bench_open(&cache->bench);
    cache->bench.follows_version_3 = true;
    set_policy(&cache->bench, policy);
    cache_take_over(cache, memory);
}

static inline void cache_close(struct cache *cache)
{
    picker_deinit(&cache->picker);
    bench_close(&cache->bench);
}

static inline uint64_t cache_key_count(const struct cache *cache)
{
    return cache->bench.machine.meta.layout.key_count;
}

static inline void cache_read_slice(struct cache *cache)
{
    struct picker *picker = &cache->picker;
    const uint64_t found = picker->pass_key_count;
    picker_begin_slice(picker, &cache->bench.machine);
    REQUIRE(candidate_scan_read(&picker->scan, cache->bench.engine) == Q_OK);
    picker_end_slice(picker, &cache->bench.machine, true);
    cache->slices++;
    cache->scanned_keys += picker->pass_key_count - found;
}

/* Picks up to `count` victims for one entry. Stops early if the picker has none, or waits for
 * anything but a slice. */
static inline size_t cache_pick(struct cache *cache, size_t count, struct buf *list)
{
    struct pick pick = {.live_bytes_wanted = UINT64_MAX,
                        .count_max = count,
                        .list_size_max = SIZE_MAX,
                        .list = list};
    if (cache->picker.scan.group == 0) {
        picker_start(&cache->picker, &cache->bench.machine);
    }
    cache->picker.pending_count = 0;
    for (size_t waits = 0; waits < FRUITLESS_WAITS_MAX;) {
        const size_t count_before = pick.count;
        REQUIRE(picker_step(&cache->picker, &cache->bench.machine, &pick, &cache->status) == Q_OK);
        waits = pick.count > count_before ? 0 : waits + (cache->status == PICK_WAITS);
        if (cache->status == PICK_MORE) {
            continue;
        }
        const bool goes_on = cache->status == PICK_WAITS && cache->picker.slice == SLICE_WANTED;
        while (cache->picker.slice == SLICE_WANTED) {
            cache_read_slice(cache);
        }
        if (!goes_on) {
            break;
        }
    }
    cache->visits += pick.visits;
    return pick.count;
}

/* Evicts up to `count` keys, in entries of at most `batch` victims. Returns how many went. */
static inline size_t cache_evict(struct cache *cache, size_t count, size_t batch)
{
    size_t evicted = 0;
    for (size_t picked = 1; evicted < count && picked > 0;) {
        struct buf list = {0};
        picked = cache_pick(cache, min_u64(count - evicted, batch), &list);
        const struct request request = {.op = OP_EVICT, ARGS(buf_bytes(&list))};
        evicted += (size_t)write_one(&cache->bench, request).integer;
        cache->victims += picked;
        buf_deinit(&list);
    }
    REQUIRE(cache->bench.engine->ops->flush(cache->bench.engine, true) == Q_OK);
    return evicted;
}

/* The key is `prefix` followed by the number. It is borrowed until the next call. */
static inline struct bytes numbered_key(const char *prefix, size_t number)
{
    static char key[64];
    return bytes_of(key, (size_t)snprintf(key, sizeof key, "%s%zu", prefix, number));
}

/* With `ttl_ms` 0 the key does not expire. */
static inline void cache_set(struct cache *cache, struct bytes key, int64_t ttl_ms)
{
    const struct request request = {
        .op = OP_SET, .flags = ttl_ms != 0 ? REQUEST_EXPIRES : 0, .a = ttl_ms, ARGS(key, T("v"))};
    REQUIRE(write_one(&cache->bench, request).kind == REPLY_STATUS);
}

static inline bool cache_get(struct cache *cache, struct bytes key)
{
    return read_one(&cache->bench, (struct request){.op = OP_GET, ARGS(key)}).kind == REPLY_BULK;
}

/* Counts the stored keys among those numbered [from, to), without accessing them. */
static inline size_t cache_count(struct cache *cache, const char *prefix, size_t from, size_t to)
{
    size_t count = 0;
    for (size_t i = from; i < to; i++) {
        const struct request request = {.op = OP_EXISTS, ARGS(numbered_key(prefix, i))};
        count += (size_t)read_one(&cache->bench, request).integer;
    }
    return count;
}

/* Writes the keys numbered [0, count), one in each millisecond. */
static inline void cache_fill(struct cache *cache, const char *prefix, size_t count, int64_t ttl_ms)
{
    for (size_t i = 0; i < count; i++) {
        cache->bench.ms++;
        cache_set(cache, numbered_key(prefix, i), ttl_ms);
    }
}

#endif
