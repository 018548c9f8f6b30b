/* db/eviction/key_heap: random operations, beside a count of the keys that have each score. */
#include "base/limits.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/eviction/key_heap.h"
#include "harness/test.h"

#include <string.h>

#define SCORES 1000

static struct bytes name_of(uint64_t score)
{
    static uint8_t bytes[KEY_SIZE_MAX];
    const size_t size = score == 997 ? KEY_SIZE_MAX : score % 40;
    memset(bytes, (uint8_t)score, size);
    return bytes_of(bytes, size);
}

static void count_off(size_t counts[SCORES], struct queued_key key, uint64_t score)
{
    REQUIRE(key.score == score && key.name->hash == score && counts[score]-- > 0);
    REQUIRE(bytes_equal(queued_key_name(key), name_of(score)));
    heap_free(key.name);
}

static uint64_t lowest_of(const size_t counts[SCORES])
{
    uint64_t score = 0;
    while (score < SCORES && counts[score] == 0) {
        score++;
    }
    return score % SCORES;
}

TEST(a_queue_returns_the_lowest_score_first_as_it_grows_shrinks_and_is_cleared)
{
    struct prng prng;
    prng_init(&prng, 5);
    struct key_heap queue = {0};
    size_t counts[SCORES] = {0};
    for (size_t step = 0; step < 100000; step++) {
        const uint64_t random = prng_next(&prng);
        const uint64_t kind = prng_below(&prng, step / 5000 % 4 == 3 ? 16 : 7);
        if (prng_chance(&prng, 1, 8000)) {
            key_heap_clear(&queue);
            memset(counts, 0, sizeof counts);
        } else if (prng_chance(&prng, 1, 200)) {
            (void)key_heap_shrink(&queue);
        } else if (kind < 4 || queue.count == 0) {
            const uint32_t score = (uint32_t)(random % SCORES);
            key_heap_add(&queue, queued_key_new(name_of(score), score, score));
            counts[score]++;
        } else if (kind % 2 == 0) {
            count_off(counts, key_heap_take_first(&queue), lowest_of(counts));
        } else {
            const uint64_t score = key_heap_leaf_score(&queue, random);
            count_off(counts, key_heap_take_leaf(&queue, random), score);
        }
        EXPECT(queue.first_score == lowest_of(counts));
    }
    key_heap_deinit(&queue);
}
