/* A histogram of latencies with a high dynamic range, after Gil Tene's HdrHistogram.
 *
 * Each power of two is divided into 128 equal buckets: every value is kept to within 1/128, and
 * those below 256 exactly. The 16 buckets of base/histogram are enough for alerts, but too coarse
 * to compare two p99s.
 */
#ifndef Q_CLI_LOAD_LATENCIES_H
#define Q_CLI_LOAD_LATENCIES_H

#include <stddef.h>
#include <stdint.h>

#define LATENCIES_BITS    7
#define LATENCIES_BUCKETS ((size_t)(64 - LATENCIES_BITS + 1) << LATENCIES_BITS)

/* A zeroed struct is an empty histogram. */
struct latencies {
    uint64_t count;
    uint64_t max_us;
    uint64_t buckets[LATENCIES_BUCKETS];
};

/* Adds a value `count` times; count > 0. Cannot fail. */
void latencies_add(struct latencies *latencies, uint64_t took_us, uint64_t count);
/* Returns the latency that `per_mille` of 1,000 values do not exceed (990 gives p99), never rounded
 * down. Returns 0 if the histogram is empty. */
uint64_t latencies_quantile_us(const struct latencies *latencies, unsigned per_mille);
/* Returns the largest value that falls into a bucket. */
uint64_t latencies_bucket_us(size_t bucket);

#endif
