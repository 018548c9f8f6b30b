/* The *heat* of a key: when it was last accessed and, under an LFU policy, how often. It has 30
 * bits, and is never 0.
 *
 *     otherwise   time in units of 4 ms, 30 bits
 *     LFU         frequency 8 bits | time in units of 512 ms, 22 bits
 *
 * Times wrap after 49 and 24 days, so a key that is idle for longer looks recently used, as in
 * Redis. The frequency is the logarithmic counter that Redis documents, with its default settings:
 * it starts at 5, rises ever more rarely, and falls by one about every minute.
 *
 * A key's *score* orders it for eviction: the lowest goes first. It changes only with an access,
 * and then rises. A *period* is the time in which a frequency falls by one. Without LFU, every
 * frequency is 0.
 *
 *     the period in which the frequency reaches 0 | 255 - frequency, 8 bits | ms in period, 16 bits
 */
#ifndef Q_DB_EVICTION_HEAT_H
#define Q_DB_EVICTION_HEAT_H

#include "base/min_max.h"

#include <stdbool.h>

#define HEAT_BITS 30
#define HEAT_MASK ((UINT32_C(1) << HEAT_BITS) - 1)

#define FREQUENCY_INITIAL     5
#define FREQUENCY_MAX         255
#define FREQUENCY_LOG_FACTOR  10
#define FREQUENCY_DECAY_SHIFT 16 /* A frequency falls at each multiple of 2^16 ms. */

/* An older access is recorded with this age, so that its time does not wrap at once. */
#define HEAT_AGE_MS_MAX (UINT64_C(1) << 30)
/* The start of a heat_clock. It exceeds every age, so times never fall below 0. */
#define HEAT_EPOCH_MS (UINT64_C(1) << 44)

struct heat_clock {
    uint64_t now_ms;
    bool has_frequency; /* The policy is LFU. */
};

static inline unsigned heat_tick_shift(struct heat_clock clock)
{
    return clock.has_frequency ? 9 : 2;
}

static inline uint32_t heat_tick_mask(struct heat_clock clock)
{
    return clock.has_frequency ? HEAT_MASK >> 8 : HEAT_MASK;
}

/* Ignores `frequency` unless the clock has one. */
static inline uint32_t heat_of(struct heat_clock clock, uint64_t used_at_ms, unsigned frequency)
{
    const uint64_t at_ms = max_u64(used_at_ms, clock.now_ms - HEAT_AGE_MS_MAX);
    const uint32_t ticks = (uint32_t)(at_ms >> heat_tick_shift(clock)) & heat_tick_mask(clock);
    const uint32_t heat = ticks | (clock.has_frequency ? frequency << (HEAT_BITS - 8) : 0);
    return heat != 0 ? heat : heat_tick_mask(clock); /* That is one tick earlier. */
}

static inline uint64_t heat_time_ms(struct heat_clock clock, uint32_t heat)
{
    const uint64_t now = clock.now_ms >> heat_tick_shift(clock);
    return (now - ((now - heat) & heat_tick_mask(clock))) << heat_tick_shift(clock);
}

/* Returns the score of a key that had `frequency` when it was last used. */
static inline uint64_t score_of(struct heat_clock clock, uint64_t used_at_ms, unsigned frequency)
{
    const uint64_t counted = clock.has_frequency ? frequency : 0;
    const uint64_t last_period = (used_at_ms >> FREQUENCY_DECAY_SHIFT) + counted;
    return (last_period << 8 | (FREQUENCY_MAX - counted)) << FREQUENCY_DECAY_SHIFT |
           (uint16_t)used_at_ms;
}

/* The score of heat 0 is 0. */
static inline uint64_t heat_score(struct heat_clock clock, uint32_t heat)
{
    return heat != 0 ? score_of(clock, heat_time_ms(clock, heat), heat >> (HEAT_BITS - 8)) : 0;
}

/* Returns the present frequency. */
static inline unsigned score_frequency(struct heat_clock clock, uint64_t score)
{
    return (unsigned)minus_u64(score >> (FREQUENCY_DECAY_SHIFT + 8),
                               clock.now_ms >> FREQUENCY_DECAY_SHIFT);
}

static inline uint64_t score_time_ms(uint64_t score)
{
    const uint64_t frequency = FREQUENCY_MAX - (uint8_t)(score >> FREQUENCY_DECAY_SHIFT);
    const uint64_t period = (score >> (FREQUENCY_DECAY_SHIFT + 8)) - frequency;
    return period << FREQUENCY_DECAY_SHIFT | (uint16_t)score;
}

#endif
