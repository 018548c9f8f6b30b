/* Chooses one time from the wall clocks of several nodes, so that a minority of wrong clocks has no
 * influence on it.
 *
 * Clocks are given as offsets from the local monotonic clock, which makes a sample usable for some
 * time after it was taken. Pure.
 */
#ifndef Q_CORE_HLC_CLOCK_VOTE_H
#define Q_CORE_HLC_CLOCK_VOTE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Clocks that differ by at most this much agree. NTP keeps clocks within about 10 ms, or 100 ms on
 * virtual machines. */
#define CLOCK_TOLERANCE_MS 250

/* The clock's offset lies in [offset_ms, offset_ms + round_trip_ms]. */
struct clock_sample {
    int64_t offset_ms;
    uint32_t round_trip_ms;
};

/* Whether the sampled clock may be within CLOCK_TOLERANCE_MS of that offset. */
bool clock_sample_agrees(struct clock_sample sample, int64_t offset_ms);

/* Returns the median of `count` > 0 samples, computed separately for both ends of their intervals.
 * With an even count it takes the earlier value: a time that is too late expires keys early, while
 * one that is too early only keeps them longer. */
struct clock_sample clock_vote_median(const struct clock_sample *samples, size_t count);

#endif
