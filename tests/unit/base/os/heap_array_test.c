/* base/os/heap_array: growth keeps the items. Callers account for memory by the capacity. */
#include "base/os/heap_array.h"
#include "base/prng.h"
#include "harness/test.h"

enum { COUNT = 1000 };

static void check_growth(size_t first)
{
    uint64_t *items = NULL;
    size_t capacity = 0;
    size_t wanted = first;
    for (size_t count = 0; count < COUNT; count++) {
        wanted *= count == wanted ? 2 : 1;
        ARRAY_RESERVE(items, count, capacity, first);
        REQUIRE(capacity == wanted);
        items[count] = count * first;
    }
    for (size_t i = 0; i < COUNT; i++) {
        REQUIRE(items[i] == i * first);
    }
    heap_free(items);
}

TEST(only_a_full_array_grows_and_its_capacity_doubles_from_the_first)
{
    (void)state_;
    for (size_t first = 1; first <= 9; first++) {
        check_growth(first);
    }
}

TEST(an_appended_item_may_depend_on_the_array_and_its_count)
{
    size_t *sums = NULL;
    size_t count = 0;
    ARRAY_APPEND(sums, count, 0);
    while (count < COUNT) {
        ARRAY_APPEND(sums, count, sums[count - 1] + count);
    }
    for (size_t i = 0; i < count; i++) {
        EXPECT(sums[i] == i * (i + 1) / 2);
    }
    heap_free(sums);
}

TEST(random_resizes_keep_the_items_that_fit)
{
    struct prng prng;
    prng_init(&prng, 1);
    uint64_t *items = NULL;
    size_t count = 0;
    for (size_t step = 0; step < COUNT; step++) {
        const size_t capacity = prng_below(&prng, 100);
        ARRAY_RESIZE(items, capacity);
        EXPECT(items != NULL);
        for (size_t i = 0; i < capacity; i++) {
            EXPECT(i >= count || items[i] == ~i);
            items[i] = ~i;
        }
        count = capacity;
    }
    heap_free(items);
}
