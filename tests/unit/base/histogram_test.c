#include "base/histogram.h"
#include "harness/test.h"

TEST(a_time_is_counted_in_the_first_step_that_is_long_enough)
{
    struct histogram histogram = {0};
    histogram_add(&histogram, 0);
    histogram_add(&histogram, histogram_step_us(0));
    histogram_add(&histogram, histogram_step_us(0) + 1);
    histogram_add(&histogram, histogram_step_us(HISTOGRAM_STEPS - 1));
    histogram_add(&histogram, UINT32_MAX);
    EXPECT(histogram.counts[0] == 2 && histogram.counts[1] == 1);
    EXPECT(histogram.counts[HISTOGRAM_STEPS - 1] == 1 && histogram.counts[HISTOGRAM_STEPS] == 1);
    EXPECT(histogram_count(&histogram) == 5);
    for (size_t i = 1; i < HISTOGRAM_STEPS; i++) {
        EXPECT(histogram_step_us(i - 1) < histogram_step_us(i));
        struct histogram edges = {0};
        histogram_add(&edges, histogram_step_us(i - 1) + 1);
        histogram_add(&edges, histogram_step_us(i));
        EXPECT(edges.counts[i] == 2);
    }
}
