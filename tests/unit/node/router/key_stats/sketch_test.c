/* The sketch of frequent keys: what it finds among noise, and what it forgets. */
#include "base/prng.h"
#include "harness/test.h"
#include "node/router/key_stats/sketch.h"

static void add(struct key_sketch *sketch, keyspace_id keyspace, uint64_t name, uint64_t now_ms)
{
    const struct ranked_key key = {
        .keyspace = keyspace, .key = bytes_of(&name, sizeof name), .amount = 1};
    key_sketch_add(sketch, &key, now_ms);
}

TEST(a_key_with_one_percent_of_a_stream_comes_first_and_is_not_overcounted)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct key_sketch sketch = {.period_ms = 1000};
        struct prng prng;
        uint64_t count = 0;
        prng_init(&prng, seed);
        for (size_t i = 0; i < 20000; i++) {
            const bool is_hot = prng_chance(&prng, 1, 100);
            count += is_hot;
            add(&sketch, 1, is_hot ? seed : prng_next(&prng), 0);
        }
        struct key_ranking ranking;
        key_sketch_rank(&sketch, 1, 0, &ranking);
        REQUIRE(ranking.count == TOP_KEYS_MAX);
        EXPECT(bytes_equal(ranking.keys[0].key, bytes_of(&seed, sizeof seed)));
        EXPECT(ranking.keys[0].amount <= count && ranking.keys[0].amount >= count * 3 / 4);
        key_sketch_deinit(&sketch);
    }
}

TEST(keyspaces_are_counted_apart_and_a_count_lasts_into_the_next_period_only)
{
    struct key_sketch sketch = {.period_ms = 1000};
    struct key_ranking ranking;
    add(&sketch, 1, 7, 0);
    add(&sketch, 2, 7, 999);
    add(&sketch, 2, 7, 1000);
    key_sketch_rank(&sketch, 1, 1999, &ranking);
    EXPECT(ranking.count == 2 && ranking.window_ms == 1999);
    EXPECT(ranking.keys[0].keyspace == 2 && ranking.keys[0].amount == 2);
    key_sketch_rank(&sketch, 1, 2000, &ranking);
    EXPECT(ranking.count == 1 && ranking.keys[0].amount == 1 && ranking.window_ms == 1000);
    add(&sketch, 1, 7, 2000);
    key_sketch_rank(&sketch, 1, 4000, &ranking);
    EXPECT(ranking.count == 0);
    key_sketch_deinit(&sketch);
}

TEST(long_keys_take_bounded_memory_and_the_frequent_one_stays)
{
    static uint8_t name[16000];
    struct key_sketch sketch = {.period_ms = 1000};
    for (uint32_t i = 0; i < 1000; i++) {
        const uint32_t number = i % 2 * i;
        memcpy(name, &number, sizeof number);
        key_sketch_add(&sketch,
                       &(struct ranked_key){.key = bytes_of(name, sizeof name), .amount = 1}, 0);
    }
    struct key_ranking ranking;
    key_sketch_rank(&sketch, 1, 0, &ranking);
    EXPECT(ranking.count <= SKETCH_KEY_BYTES_MAX / sizeof name && ranking.keys[0].amount == 500);
    key_sketch_deinit(&sketch);
}
