#include "base/histogram.h"

static const uint64_t STEPS_US[HISTOGRAM_STEPS] = {
    100,   250,    500,    1000,   2500,    5000,    10000,   25000,
    50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000};

uint64_t histogram_step_us(size_t step)
{
    return STEPS_US[step];
}

void histogram_add(struct histogram *histogram, uint64_t took_us)
{
    _Static_assert(HISTOGRAM_STEPS == 16, "a binary search, unrolled");
    size_t step = took_us > STEPS_US[7] ? 8 : 0;
    step += took_us > STEPS_US[step + 3] ? 4 : 0;
    step += took_us > STEPS_US[step + 1] ? 2 : 0;
    step += took_us > STEPS_US[step] ? 1 : 0;
    step += took_us > STEPS_US[step] ? 1 : 0;
    histogram->counts[step]++;
    histogram->sum_us += took_us;
}

uint64_t histogram_count(const struct histogram *histogram)
{
    uint64_t count = 0;
    for (size_t i = 0; i <= HISTOGRAM_STEPS; i++) {
        count += histogram->counts[i];
    }
    return count;
}
