/* Spreads background work over time, so that requests find the loop free between its slices. */
#ifndef Q_NODE_CONTEXT_THROTTLE_H
#define Q_NODE_CONTEXT_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed: work may begin. Rates are bytes a second; 0 = no limit. */
struct throttle {
    uint64_t free_at_us;
};

/* Bytes to do in one go: a millisecond's, and `most` at most. */
static inline size_t throttle_slice(uint64_t rate, size_t most)
{
    return rate > 0 && rate / 1000 < most ? rate / 1000 + 1 : most;
}

/* So many bytes were done. Idle time earns no credit. */
static inline void throttle_spend(struct throttle *throttle,
                                  uint64_t rate,
                                  uint64_t now_ms,
                                  size_t size)
{
    if (rate > 0) {
        const uint64_t from_us =
            throttle->free_at_us > now_ms * 1000 ? throttle->free_at_us : now_ms * 1000;
        throttle->free_at_us = from_us + size * UINT64_C(1000000) / rate;
    }
}

/* When the next slice is due; not before now. */
static inline uint64_t throttle_due_ms(const struct throttle *throttle, uint64_t now_ms)
{
    return throttle->free_at_us / 1000 > now_ms ? throttle->free_at_us / 1000 : now_ms;
}

#endif
