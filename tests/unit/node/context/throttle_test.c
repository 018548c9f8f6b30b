/* node/context/throttle: the rate is kept, whatever the size of the slices. */
#include "harness/test.h"
#include "node/context/throttle.h"

#define RATE 1000000

TEST(a_second_of_slices_is_the_rate_also_after_a_long_rest)
{
    for (size_t slice = 10; slice <= 100000; slice *= 10) {
        struct throttle throttle = {0};
        size_t done = 0;
        for (uint64_t now_ms = 60000; now_ms < 61000; now_ms = throttle_due_ms(&throttle, now_ms)) {
            throttle_spend(&throttle, RATE, now_ms, slice);
            done += slice;
        }
        EXPECT(done == RATE);
    }
}

TEST(without_a_rate_nothing_waits_and_slices_are_whole)
{
    struct throttle throttle = {0};
    throttle_spend(&throttle, 0, 5, RATE);
    EXPECT(throttle_due_ms(&throttle, 5) == 5 && throttle_slice(0, 4096) == 4096);
    EXPECT(throttle_slice(RATE, 4096) == 1001 && throttle_slice(RATE, 100) == 100);
}

TEST_MAIN(CASE(a_second_of_slices_is_the_rate_also_after_a_long_rest),
          CASE(without_a_rate_nothing_waits_and_slices_are_whole))
