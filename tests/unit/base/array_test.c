/* base/array: the macros are compared with plain loops. */
#include "base/array.h"
#include "base/prng.h"
#include "harness/test.h"

enum { CAPACITY = 40, STEPS = 20000 };

struct pair {
    uint64_t key;
    uint8_t tag;
};

TEST(an_empty_array_is_searched_without_being_read)
{
    size_t reads = 0;
    const size_t count = 0;
    const size_t found = LOWER_BOUND(i, count, ++reads > i);
    EXPECT(found == 0 && reads == 0);
}

static void check_search(size_t count, size_t boundary)
{
    bool is_outside = false;
    const size_t found = LOWER_BOUND(i, count, (is_outside |= i >= count, i < boundary));
    REQUIRE(found == boundary && !is_outside);
}

TEST(a_search_finds_every_boundary_and_stays_below_the_count)
{
    (void)state_;
    for (size_t count = 0; count <= CAPACITY; count++) {
        for (size_t boundary = 0; boundary <= count; boundary++) {
            check_search(count, boundary);
        }
    }
}

TEST(a_search_of_the_largest_count_evaluates_it_once_and_halves_the_range_at_each_step)
{
    size_t counted = 0;
    size_t reads = 0;
    const size_t last = SIZE_MAX / 2 - 1;
    const size_t found = LOWER_BOUND(i, (counted++, SIZE_MAX / 2), (reads++, i < last));
    EXPECT(found == last && counted == 1 && reads < 8 * sizeof(size_t));
}

TEST(a_search_finds_the_first_of_equal_items)
{
    const int items[] = {1, 3, 3, 3, 7};
    const size_t first = LOWER_BOUND(i, 5, items[i] < 3);
    const size_t end = LOWER_BOUND(i, 5, items[i] <= 3);
    EXPECT(first == 1 && end == 4);
}

TEST(a_removal_evaluates_its_range_before_it_lowers_the_count)
{
    int items[] = {1, 2, 3, 4, 5};
    size_t count = 5;
    ARRAY_REMOVE(items, count, count - 4, count - 3);
    EXPECT(count == 3 && items[0] == 1 && items[1] == 4 && items[2] == 5);
}

TEST(random_insertions_and_removals_keep_the_other_items_in_order)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct pair items[CAPACITY] = {0};
    uint64_t model[CAPACITY] = {0};
    size_t count = 0;
    size_t model_count = 0;
    for (uint64_t step = 0; step < STEPS; step++) {
        const size_t at = prng_below(&prng, count + 1);
        if (count < CAPACITY && prng_chance(&prng, 9, 10)) {
            ARRAY_INSERT(items, count, at, (struct pair){.key = step, .tag = (uint8_t)step});
            for (size_t i = model_count++; i > at; i--) {
                model[i] = model[i - 1];
            }
            model[at] = step;
        } else {
            const size_t removed = prng_below(&prng, count - at + 1);
            ARRAY_REMOVE(items, count, at, removed);
            model_count -= removed;
            for (size_t i = at; i < model_count; i++) {
                model[i] = model[i + removed];
            }
        }
        EXPECT(count == model_count);
        for (size_t i = 0; i < count; i++) {
            EXPECT(items[i].key == model[i] && items[i].tag == (uint8_t)model[i]);
        }
    }
}
