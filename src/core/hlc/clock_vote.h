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

/* Clocks that differ by no more agree. NTP stays within some 10 ms, virtual machines within 100. */
#define CLOCK_TOLERANCE_MS 250

/* The clock's offset lies in [offset_ms, offset_ms + round_trip_ms]. */
struct clock_sample {
    int64_t offset_ms;
    uint32_t round_trip_ms;
};

/* Whether the sampled clock may be within CLOCK_TOLERANCE_MS of that offset. */
bool clock_sample_agrees(struct clock_sample sample, int64_t offset_ms);

/* The median of `count` > 0 samples, of both ends separately. Of an even number the earlier one: a
 * time that is too late deletes keys, one that is too early only keeps them longer. */
struct clock_sample clock_vote_median(const struct clock_sample *samples, size_t count);

#endif
