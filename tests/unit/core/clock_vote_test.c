/* The median of clocks. */
#include "base/prng.h"
#include "core/hlc/clock_vote.h"
#include "harness/test.h"

TEST(a_sample_agrees_within_its_round_trip_and_the_tolerance)
{
    const struct clock_sample sample = {.offset_ms = 1000, .round_trip_ms = 40};
    EXPECT(clock_sample_agrees(sample, 1000 - CLOCK_TOLERANCE_MS));
    EXPECT(!clock_sample_agrees(sample, 999 - CLOCK_TOLERANCE_MS));
    EXPECT(clock_sample_agrees(sample, 1040 + CLOCK_TOLERANCE_MS));
    EXPECT(!clock_sample_agrees(sample, 1041 + CLOCK_TOLERANCE_MS));
}

TEST(of_two_clocks_the_earlier_one_wins)
{
    const struct clock_sample samples[] = {{.offset_ms = 5000}, {-7, 3}};
    const struct clock_sample median = clock_vote_median(samples, 2);
    EXPECT(median.offset_ms == -7 && median.round_trip_ms == 3);
}

TEST(a_minority_of_wrong_clocks_leaves_the_median_among_the_right_ones)
{
    struct prng prng;
    prng_init(&prng, 41);
    for (int round = 0; round < 2000; round++) {
        struct clock_sample samples[9];
        const size_t count = 1 + (size_t)prng_below(&prng, 9);
        const size_t wrong = (size_t)prng_below(&prng, (count + 1) / 2);
        const size_t first = (size_t)prng_below(&prng, count);
        for (size_t i = 0; i < count; i++) {
            const int64_t error_ms = i < wrong ? (int64_t)prng_below(&prng, 2000000) - 1000000 : 0;
            samples[(first + i) % count] = (struct clock_sample){
                (int64_t)prng_below(&prng, 10) + error_ms, (uint32_t)prng_below(&prng, 10)};
        }
        const struct clock_sample median = clock_vote_median(samples, count);
        EXPECT(median.offset_ms >= 0 && median.offset_ms + median.round_trip_ms < 20);
    }
}
