/* A write-back cache that is far larger than its layers: it grows, shrinks and is swept in steps,
 * and its size includes the memory that evicted rows leave behind. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "harness/test.h"
#include "store/cache/write_cache_private.h"

#define MIB       ((size_t)1024 * 1024)
#define KEYS      60000
#define VALUE_MAX 20000
/* Keys from here on are read only by scans. */
#define SCAN_ONLY 0x7f000000

struct fixture {
    struct engine *below;
    struct engine *cache;
    int (*job)(void *argument);
    void *argument;
    uint32_t sizes[KEYS]; /* Of each key's value; 0 = it has none. */
    uint8_t fills[KEYS];  /* The byte that the value repeats. */
};

static void start_flush(void *context, int (*job)(void *argument), void *argument)
{
    struct fixture *fixture = context;
    fixture->job = job;
    fixture->argument = argument;
}

static bool finish_flush(void *context, enum flusher_need need, int *out_result)
{
    (void)need;
    const struct fixture *fixture = context;
    *out_result = fixture->job(fixture->argument);
    return true;
}

static bool is_scan_only(struct bytes key)
{
    return key.size > 0 && key.data[0] == SCAN_ONLY >> 24;
}

static struct fixture *fixture_new(size_t memory_max)
{
    struct fixture *fixture = heap_alloc(sizeof *fixture);
    const struct write_cache_options options = {.memory_max = memory_max,
                                                .unflushed_max = MIB,
                                                .uses_slabs = true,
                                                .is_scan_only = is_scan_only,
                                                .flusher = {fixture, start_flush, finish_flush}};
    fixture->below = memory_engine_new();
    fixture->cache = write_cache_new(fixture->below, &options);
    return fixture;
}

static void fixture_free(struct fixture *fixture)
{
    fixture->cache->ops->close(fixture->cache);
    fixture->below->ops->close(fixture->below);
    heap_free(fixture);
}

/* Size 0 deletes the key. */
static void set(struct fixture *fixture, uint32_t number, size_t size)
{
    static uint8_t value[VALUE_MAX];
    const uint32_t key = __builtin_bswap32(number);
    if (number < KEYS) {
        fixture->sizes[number] = (uint32_t)size;
        memset(value, ++fixture->fills[number], size);
    }
    const struct engine_operation operation = {size > 0 ? ENGINE_PUT : ENGINE_DELETE,
                                               bytes_of(&key, sizeof key), bytes_of(value, size)};
    REQUIRE(fixture->cache->ops->write(fixture->cache, &operation, 1) == Q_OK);
}

static void set_all(struct fixture *fixture, size_t size)
{
    for (uint32_t number = 0; number < KEYS; number++) {
        set(fixture, number, size);
    }
}

static void delete_range(struct fixture *fixture, uint32_t from, uint32_t to)
{
    const uint32_t keys[] = {__builtin_bswap32(from), __builtin_bswap32(to)};
    const struct engine_operation operation = {ENGINE_DELETE_RANGE, bytes_of(&keys[0], 4),
                                               bytes_of(&keys[1], 4)};
    REQUIRE(fixture->cache->ops->write(fixture->cache, &operation, 1) == Q_OK);
    memset(fixture->sizes + from, 0, (to - from) * sizeof *fixture->sizes);
}

static void flush(const struct fixture *fixture)
{
    REQUIRE(fixture->cache->ops->flush(fixture->cache, true) == Q_OK);
}

static bool is_filled_with(struct bytes value, uint8_t fill)
{
    return value.data[0] == fill && value.data[value.size - 1] == fill;
}

/* Returns the value, pinned, after comparing it with what was written. */
static struct engine_value pin_value(const struct fixture *fixture, uint32_t number)
{
    const uint32_t key = __builtin_bswap32(number);
    struct engine_value value = {.pin = NULL};
    const int err = engine_get(fixture->cache, bytes_of(&key, sizeof key), &value);
    REQUIRE(err == (fixture->sizes[number] > 0 ? Q_OK : Q_ENOTFOUND));
    REQUIRE(err != Q_OK || (value.bytes.size == fixture->sizes[number] &&
                            is_filled_with(value.bytes, fixture->fills[number])));
    return value;
}

static void check_all(const struct fixture *fixture)
{
    for (uint32_t number = 0; number < KEYS; number++) {
        struct engine_value value = pin_value(fixture, number);
        engine_value_release(fixture->cache, &value);
    }
}

static size_t memory_of(const struct fixture *fixture)
{
    return write_cache_stats(fixture->cache).memory;
}

static const struct row_cache *rows_of(const struct fixture *fixture)
{
    return &write_cache_of(fixture->cache)->cache;
}

static void maintain(const struct fixture *fixture)
{
    for (size_t steps = 0; write_cache_maintain(fixture->cache); steps++) {
        REQUIRE(steps < KEYS);
    }
}

TEST(no_write_adds_more_than_one_segment_to_the_hash_table)
{
    struct fixture *fixture = fixture_new(64 * MIB);
    const struct row_directory *directory = &rows_of(fixture)->directory;
    for (uint32_t number = 0; number < KEYS; number++) {
        const size_t before = directory->segment_count;
        set(fixture, number, 100);
        EXPECT(directory->segment_count <= before + 1 && directory->slot_mask < ROW_SEGMENT_SLOTS);
    }
    check_all(fixture);
    EXPECT(directory->segment_count >= KEYS / ROW_SEGMENT_SLOTS);
    EXPECT(write_cache_stats(fixture->cache).misses == 0);
    fixture_free(fixture);
}

TEST(deleted_ranges_are_swept_in_steps_and_their_memory_is_given_back)
{
    struct fixture *fixture = fixture_new(64 * MIB);
    set_all(fixture, 100);
    flush(fixture);
    for (uint32_t part = 0; part < 3; part++) {
        const size_t before = rows_of(fixture)->key_count;
        delete_range(fixture, part * (KEYS / 3), (part + 1) * (KEYS / 3));
        flush(fixture);
        EXPECT(before - rows_of(fixture)->key_count <= (size_t)3 * ROW_SEGMENT_SLOTS);
    }
    EXPECT(write_cache_of(fixture->cache)->sweep_count == 3);
    set(fixture, 7, 50);
    check_all(fixture);
    maintain(fixture);
    check_all(fixture);
    EXPECT(!write_cache_of(fixture->cache)->has_ranges && memory_of(fixture) < MIB);
    fixture_free(fixture);
}

TEST(a_lower_limit_frees_slabs_and_keeps_as_many_rows_as_fit)
{
    static const size_t sizes[] = {60, 300, 1100};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct fixture *fixture = fixture_new(128 * MIB);
        set_all(fixture, sizes[i]);
        flush(fixture);
        const size_t limit = memory_of(fixture) / 4 * 3;
        write_cache_resize(fixture->cache, limit);
        EXPECT(rows_of(fixture)->slabs.size < limit && memory_of(fixture) <= limit);
        const struct row_cache *rows = rows_of(fixture);
        EXPECT(rows->rows_size + row_directory_size(&rows->directory) > limit / 8 * 7);
        check_all(fixture);
        fixture_free(fixture);
    }
}

TEST(a_snapshot_of_scattered_overwrites_does_not_keep_the_cache_from_shrinking)
{
    struct fixture *fixture = fixture_new(128 * MIB);
    set_all(fixture, 300);
    flush(fixture);
    maintain(fixture);
    for (uint32_t number = 0; number < KEYS; number += 120) {
        set(fixture, number, 300);
    }
    struct engine_snapshot *snapshot = fixture->cache->ops->snapshot_new(fixture->cache);
    flush(fixture);
    write_cache_resize(fixture->cache, 4 * MIB);
    maintain(fixture);
    EXPECT(memory_of(fixture) <= 4 * MIB);
    fixture->cache->ops->snapshot_free(fixture->cache, snapshot);
    check_all(fixture);
    fixture_free(fixture);
}

TEST(rows_that_have_just_been_flushed_can_be_evicted_at_once)
{
    struct fixture *fixture = fixture_new(128 * MIB);
    for (uint32_t number = 0; number < 200; number++) {
        set(fixture, number, 1000);
    }
    flush(fixture);
    write_cache_resize(fixture->cache, MIB / 16);
    EXPECT(memory_of(fixture) <= MIB / 16);
    check_all(fixture);
    fixture_free(fixture);
}

TEST(a_full_cache_stays_within_its_limit_while_values_change_size)
{
    const size_t limit = 12 * MIB;
    struct fixture *fixture = fixture_new(limit);
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t size = 200; size <= 1000; size += 200) {
        for (size_t i = 0; i < KEYS; i++) {
            set(fixture, (uint32_t)prng_below(&prng, KEYS), prng_chance(&prng, 1, 4) ? 200 : size);
            EXPECT(memory_of(fixture) <= limit + MIB);
        }
    }
    EXPECT(rows_of(fixture)->rows_size > limit / 4 * 3);
    check_all(fixture);
    fixture_free(fixture);
}

TEST(deleted_absent_and_scan_only_keys_do_not_fill_the_memory)
{
    struct fixture *fixture = fixture_new(64 * MIB);
    for (uint32_t number = 0; number < 1000; number++) {
        set(fixture, number, 100);
    }
    for (uint32_t number = KEYS; number < 3 * KEYS; number++) {
        const uint32_t absent = __builtin_bswap32(3 * KEYS + number);
        struct engine_value value;
        set(fixture, number, 100);
        set(fixture, number, 0);
        set(fixture, SCAN_ONLY + number, 1);
        EXPECT(engine_get(fixture->cache, bytes_of(&absent, 4), &value) == Q_ENOTFOUND);
        EXPECT(memory_of(fixture) < 4 * MIB);
    }
    const uint64_t misses = write_cache_stats(fixture->cache).misses;
    for (uint32_t number = 0; number < 1000; number++) {
        struct engine_value value = pin_value(fixture, number);
        engine_value_release(fixture->cache, &value);
    }
    EXPECT(write_cache_stats(fixture->cache).misses == misses);
    fixture_free(fixture);
}

TEST(long_absent_keys_do_not_fill_the_memory)
{
    struct fixture *fixture = fixture_new(64 * MIB);
    static uint32_t key[2048];
    for (key[0] = 0; key[0] < 10000; key[0]++) {
        struct engine_value value;
        EXPECT(engine_get(fixture->cache, bytes_of(key, sizeof key), &value) == Q_ENOTFOUND);
        REQUIRE(memory_of(fixture) < 4 * MIB);
    }
    fixture_free(fixture);
}

static void take_random_step(struct fixture *fixture, struct prng *prng)
{
    const uint32_t number = (uint32_t)prng_below(prng, KEYS);
    const uint64_t dice = prng_below(prng, 10000);
    if (dice == 0) {
        write_cache_resize(fixture->cache, prng_between(prng, 2, 12) * MIB);
    } else if (dice < 4) {
        delete_range(fixture, number, number + (KEYS - number) / 50);
    } else if (dice < 20) {
        (void)write_cache_maintain(fixture->cache);
    } else if (dice < 40) {
        set(fixture, number, prng_between(prng, 1, VALUE_MAX));
    } else if (dice < 7000) {
        set(fixture, number, dice < 500 ? 0 : prng_between(prng, 1, 200));
    } else {
        struct engine_value value = pin_value(fixture, number);
        engine_value_release(fixture->cache, &value);
    }
}

TEST(values_pins_and_snapshots_are_right_while_rows_move)
{
    struct fixture *fixture = fixture_new(8 * MIB);
    struct engine *cache = fixture->cache;
    struct prng prng;
    prng_init(&prng, 2);
    for (uint32_t round = 0; round < 60; round++) {
        set(fixture, round, 100);
        const uint8_t fill = fixture->fills[round];
        struct engine_value pinned = pin_value(fixture, round);
        struct engine_snapshot *snapshot = round % 2 ? cache->ops->snapshot_new(cache) : NULL;
        for (size_t i = 0; i < 5000; i++) {
            take_random_step(fixture, &prng);
        }
        EXPECT(is_filled_with(pinned.bytes, fill));
        engine_value_release(cache, &pinned);
        if (snapshot != NULL) {
            const uint32_t key = __builtin_bswap32(round);
            REQUIRE(engine_get_at(cache, snapshot, bytes_of(&key, 4), &pinned) == Q_OK);
            EXPECT(is_filled_with(pinned.bytes, fill));
            engine_value_release(cache, &pinned);
            cache->ops->snapshot_free(cache, snapshot);
        }
    }
    check_all(fixture);
    fixture_free(fixture);
}
