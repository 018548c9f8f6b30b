#include "base/os/fiber.h"
#include "harness/test.h"

#include <stdint.h>

#define STEPS 3

struct counter {
    struct fiber fiber;
    int count;
    uintptr_t frame;
};

/* Yields after each step, and goes on even if it is told to stop. */
static void count_steps(void *context)
{
    struct counter *counter = context;
    counter->frame = (uintptr_t)__builtin_frame_address(0);
    for (int i = 0; i < STEPS; i++) {
        counter->count += fiber_yield(&counter->fiber) ? 1 : 10;
    }
}

static bool resume(struct counter *counter)
{
    return fiber_resume(&counter->fiber, count_steps, counter);
}

TEST(a_function_runs_from_one_yield_to_the_next)
{
    struct counter counter = {0};
    for (int i = 0; i < STEPS; i++) {
        EXPECT(!resume(&counter) && counter.fiber.is_under_way && counter.count == i);
    }
    EXPECT(resume(&counter) && !counter.fiber.is_under_way && counter.count == STEPS);
    fiber_deinit(&counter.fiber);
}

TEST(a_cancelled_function_is_not_suspended_again_and_the_next_one_gets_its_stack)
{
    struct counter counter = {0};
    EXPECT(!resume(&counter) && !resume(&counter));
    fiber_cancel(&counter.fiber);
    EXPECT(!counter.fiber.is_under_way && counter.count == 21);
    const uintptr_t frame = counter.frame;
    EXPECT(!resume(&counter) && !resume(&counter) && counter.count == 22);
    EXPECT(counter.frame == frame);
    fiber_cancel(&counter.fiber);
    fiber_deinit(&counter.fiber);
}

TEST(a_function_can_be_told_to_stop_before_it_begins)
{
    struct counter counter = {.fiber.must_stop = true};
    EXPECT(resume(&counter) && counter.count == 10 * STEPS && !counter.fiber.must_stop);
    fiber_deinit(&counter.fiber);
}
