/* cli/connect/deadline: only lower bounds of time are checked, which load cannot break. */
#include "cli/connect/deadline.h"
#include "harness/test.h"

#include <limits.h>

TEST(a_deadline_that_is_reached_ends_the_loop_without_a_pause)
{
    EXPECT(!deadline_pause(0, INT_MAX));
    EXPECT(!deadline_pause(clock_monotonic_ms(), INT_MAX));
}

TEST(a_loop_ends_only_at_its_deadline_and_pauses_in_each_round)
{
    for (int pause_ms = 1; pause_ms <= 16; pause_ms *= 2) {
        const uint64_t until_ms = clock_monotonic_ms() + 10;
        int rounds = 0;
        while (deadline_pause(until_ms, pause_ms)) {
            rounds++;
            EXPECT(rounds <= 10 / pause_ms + 1);
        }
        EXPECT(clock_monotonic_ms() >= until_ms);
    }
}
