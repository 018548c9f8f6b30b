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
    const size_t stride = 4;
    size_t step = 0;
    while (step + stride <= HISTOGRAM_STEPS && took_us > STEPS_US[step + stride - 1]) {
        step += stride;
    }
    while (step < HISTOGRAM_STEPS && took_us > STEPS_US[step]) {
        step++;
    }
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
