#include "base/os/timer_heap.h"
#include "base/prng.h"
#include "harness/test.h"

enum { COUNT = 200, STEPS = 20000, TIMES = 50 };

/* The index of the earliest time, the lowest of equal ones. */
static size_t earliest(const uint64_t due_ms[COUNT])
{
    size_t first = 0;
    for (size_t i = 1; i < COUNT; i++) {
        first = due_ms[i] < due_ms[first] ? i : first;
    }
    return first;
}

TEST(timers_come_due_by_time_and_rank_whatever_was_set_moved_and_cleared)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct timer_heap heap = {0};
    struct timer timers[COUNT];
    uint64_t due_ms[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        timers[i] = (struct timer){.rank = i};
        due_ms[i] = UINT64_MAX;
    }
    for (size_t step = 0; step < STEPS; step++) {
        const size_t chosen = prng_below(&prng, COUNT);
        due_ms[chosen] = prng_chance(&prng, 1, 4) ? UINT64_MAX : prng_below(&prng, TIMES);
        timer_heap_set(&heap, &timers[chosen], due_ms[chosen]);
        REQUIRE(timer_is_set(&timers[chosen]) == (due_ms[chosen] != UINT64_MAX));
        const size_t first = earliest(due_ms);
        REQUIRE(timer_heap_next_ms(&heap) == due_ms[first]);
        const uint64_t now_ms = prng_below(&prng, TIMES / 2);
        const bool is_due = due_ms[first] <= now_ms;
        REQUIRE(timer_heap_take(&heap, now_ms) == (is_due ? &timers[first] : NULL));
        due_ms[first] = is_due ? UINT64_MAX : due_ms[first];
    }
    EXPECT(heap.count > COUNT / 8);
    timer_heap_deinit(&heap);
}
