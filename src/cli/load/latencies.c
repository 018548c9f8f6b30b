#include "cli/load/latencies.h"

#define EXACT_BELOW (2u << LATENCIES_BITS)

static size_t bucket_of(uint64_t us)
{
    if (us < EXACT_BELOW) {
        return us;
    }
    const size_t shift = (size_t)(63 - LATENCIES_BITS - __builtin_clzll(us));
    return (shift << LATENCIES_BITS) + (us >> shift);
}

void latencies_add(struct latencies *latencies, uint64_t took_us, uint64_t count)
{
    latencies->buckets[bucket_of(took_us)] += count;
    latencies->count += count;
    latencies->max_us = took_us > latencies->max_us ? took_us : latencies->max_us;
}

uint64_t latencies_quantile_us(const struct latencies *latencies, unsigned per_mille)
{
    const size_t last = bucket_of(latencies->max_us);
    uint64_t seen = 0;
    for (size_t i = 0; i < last; i++) {
        seen += latencies->buckets[i];
        if (seen * 1000 >= latencies->count * per_mille) {
            return latencies_bucket_us(i);
        }
    }
    return latencies->max_us;
}

uint64_t latencies_bucket_us(size_t bucket)
{
    if (bucket < EXACT_BELOW) {
        return bucket;
    }
    const size_t shift = (bucket >> LATENCIES_BITS) - 1;
    const uint64_t mantissa = bucket - (shift << LATENCIES_BITS);
    return ((mantissa + 1) << shift) - 1;
}
