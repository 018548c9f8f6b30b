/* Hybrid logical clock (Kulkarni et al. 2014): wall time that never goes back and never repeats.
 *
 * A time is milliseconds since 1970 in the upper 48 bits and a counter in the lower 16. The counter
 * may overflow into the milliseconds: order and uniqueness are guaranteed, while closeness to the
 * wall clock is approximate. Pure; the caller owns the clock.
 */
#ifndef Q_CORE_HLC_HLC_H
#define Q_CORE_HLC_HLC_H

#include "base/ids.h"

#include <stdbool.h>

#define HLC_MS_MAX ((UINT64_C(1) << (64 - HLC_COUNTER_BITS)) - 1)

/* A zeroed clock has issued no time yet. */
struct hlc {
    hlc_time last; /* Largest time issued or observed. */
};

/* Returns a time that is greater than every time issued or observed before, and not below
 * `wall_ms`. A wall time beyond HLC_MS_MAX (year 10889) is clamped. */
hlc_time hlc_now(struct hlc *hlc, uint64_t wall_ms);

/* Makes all later times of this clock greater than `other`. Check `other` with hlc_is_ahead first:
 * a time from the far future would move this clock there permanently. */
void hlc_observe(struct hlc *hlc, hlc_time other);

/* Whether `other` is more than `drift_ms` ahead of `wall_ms`. */
bool hlc_is_ahead(hlc_time other, uint64_t wall_ms, uint64_t drift_ms);

static inline uint64_t hlc_to_ms(hlc_time time)
{
    return time >> HLC_COUNTER_BITS;
}

/* Returns the first time of millisecond `ms`, which is clamped to HLC_MS_MAX. */
hlc_time hlc_from_ms(uint64_t ms);

#endif
