/* A histogram of durations, with fixed buckets ("steps") at round values that suit alerts. */
#ifndef Q_BASE_HISTOGRAM_H
#define Q_BASE_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_STEPS 16

/* A zeroed histogram is empty. */
struct histogram {
    uint64_t counts[HISTOGRAM_STEPS + 1]; /* The last counts durations above all steps. */
    uint64_t sum_us;
};

/* Upper bound of a step, in microseconds: 100, 250, 500, 1000 ... 10 s. */
uint64_t histogram_step_us(size_t step);
void histogram_add(struct histogram *histogram, uint64_t took_us);
uint64_t histogram_count(const struct histogram *histogram);

#endif
