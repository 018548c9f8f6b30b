#include "base/os/heap.h"
#include "base/os/radix_sort.h"
#include "base/prng.h"
#include "harness/test.h"

#include <stdlib.h>
#include <string.h>

struct item {
    uint64_t prefix;
    uint64_t tie;
};

static int compare_ties(const void *left, const void *right)
{
    const struct item *a = left;
    const struct item *b = right;
    REQUIRE(a->prefix == b->prefix);
    return (a->tie > b->tie) - (a->tie < b->tie);
}

static int compare_items(const void *left, const void *right)
{
    const struct item *a = left;
    const struct item *b = right;
    return a->prefix != b->prefix ? (a->prefix > b->prefix) - (a->prefix < b->prefix)
                                  : compare_ties(a, b);
}

TEST(it_sorts_as_qsort_does_whichever_bits_of_the_prefixes_differ)
{
    static const uint64_t MASKS[] = {
        0, 1, 0x1ff, UINT64_C(0x8000000000000003), UINT64_C(0x0101010101010101), UINT64_MAX};
    static const size_t COUNTS[] = {0, 1, 2, 16, 17, 300, 20000};
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t m = 0; m < sizeof MASKS / sizeof MASKS[0]; m++) {
        for (size_t c = 0; c < sizeof COUNTS / sizeof COUNTS[0]; c++) {
            const size_t count = COUNTS[c];
            struct item *items = heap_alloc((2 * count + 1) * sizeof *items);
            struct item *wanted = items + count;
            for (size_t i = 0; i < count; i++) {
                items[i].prefix = prng_next(&prng) & MASKS[m];
                items[i].tie = prng_next(&prng);
                wanted[i] = items[i];
            }
            radix_sort(items, count, sizeof *items, compare_ties);
            qsort(wanted, count, sizeof *items, compare_items);
            EXPECT(memcmp(items, wanted, count * sizeof *items) == 0);
            heap_free(items);
        }
    }
}

struct watch {
    size_t calls_left;
    size_t largest_step;
};

static bool count_down(void *context, size_t count)
{
    struct watch *watch = context;
    watch->largest_step = count > watch->largest_step ? count : watch->largest_step;
    return --watch->calls_left > 0;
}

TEST(an_observed_sort_reports_small_steps_and_loses_no_item_when_abandoned)
{
    enum { COUNT = 30000 };
    struct item *items = heap_alloc(COUNT * sizeof *items);
    struct watch watch = {0};
    for (size_t calls = 1; watch.calls_left == 0; calls += 3) {
        for (size_t i = 0; i < COUNT; i++) {
            items[i] = (struct item){.prefix = i % 5 == 0 ? i : 0, .tie = i * 7919 % COUNT};
        }
        watch.calls_left = calls;
        radix_sort_observed(items, COUNT, sizeof *items, compare_ties,
                            (struct sort_observer){count_down, &watch});
        bool is_seen[COUNT] = {0};
        for (size_t i = 0; i < COUNT; i++) {
            REQUIRE(!is_seen[items[i].tie]);
            REQUIRE(watch.calls_left == 0 || i == 0 || compare_items(&items[i - 1], &items[i]) < 0);
            is_seen[items[i].tie] = true;
        }
    }
    EXPECT(watch.largest_step <= 8192);
    heap_free(items);
}
