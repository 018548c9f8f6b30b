/* The clock that stamps a node's writes: never a time twice, not after a crash either.
 *
 * DESIGN
 *
 * What a node tells its peers is "no write of mine up to here but these", by its writes and by
 * beats while it has none. A write below such a promise would be taken for known, and be lost. So
 * the clock gives out times up to a ceiling only, which the log holds, and after a start it goes on
 * above the ceiling. A log record every 750 ms is enough for all writes.
 *
 * Nobody believes a time far ahead of his own wall clock: one node's wrong clock would drag all
 * others along for good. So what comes in is refused when it is ahead by more than the drift, and
 * this clock does not give out such a time either: peers would refuse the write, and it would be
 * stuck.
 *
 * A restarted node stamps nothing until its wall clock has reached the old ceiling, because a write
 * stamped in the future would win over later writes of other nodes. It still reads and replicates.
 */
#ifndef Q_CORE_LEADERLESS_ORIGIN_CLOCK_H
#define Q_CORE_LEADERLESS_ORIGIN_CLOCK_H

#include "core/hlc/hlc.h"

#include <stddef.h>

/* How far ahead the ceiling is. Long against an fdatasync; writes wait so long after a restart. */
#define ORIGIN_CLOCK_RESERVE_MS 1500
/* How far ahead the ceiling is while the log is slow, and in releases before 0.3.0. */
#define ORIGIN_CLOCK_RESERVE_MS_MAX 2000
/* Default of the largest drift: NTP keeps within some 10 ms, virtual machines may jump by 100. */
#define ORIGIN_CLOCK_DRIFT_MS 500

struct origin_clock {
    struct hlc hlc;
    hlc_time ceiling;     /* Durable. Invariant: no time above it was ever given out. */
    hlc_time asked;       /* The newest ceiling on its way through the log. */
    uint64_t resume_ms;   /* The ceiling at the start: no stamps before this wall time. */
    uint64_t asked_at_ms; /* Wall time; 0 once that reservation has been timed. */
    bool is_log_slow;     /* The last reservation took over half of ORIGIN_CLOCK_RESERVE_MS. */
    uint32_t drift_ms;
};

/* `ceiling` is what the log holds: 0 for a new origin. */
void origin_clock_init(struct origin_clock *clock, hlc_time ceiling, uint32_t drift_ms);
/* The ceiling that is to be made durable now, then told with origin_clock_reserved; 0 = none. Call
 * it every turn. */
hlc_time origin_clock_reserve(struct origin_clock *clock, uint64_t wall_ms);
void origin_clock_reserved(struct origin_clock *clock, hlc_time ceiling);

/* A time above every one given out or taken, and above `after`. Q_OK, or Q_EAGAIN when there is
 * none now: the ceiling is not durable yet, or the wall clock has not got there. Nothing was
 * promised then. */
int origin_clock_stamp(struct origin_clock *clock,
                       uint64_t wall_ms,
                       hlc_time after,
                       hlc_time *out_time);
/* A time that came from outside: later stamps are above it. False, and it is not taken, when it is
 * too far ahead of the wall; whoever sent it has to send it again later. */
bool origin_clock_take(struct origin_clock *clock, uint64_t wall_ms, hlc_time time);

/* How far this clock is ahead of its peers' (behind: negative), in ms: the median, because one of
 * them may be wrong. 0 without peers. Sorts `offsets_ms`. */
int64_t origin_clock_offset(int64_t *offsets_ms, size_t count);
/* True when that is so much (80 % of the drift) that peers will soon refuse what this node writes:
 * it should stop taking writes and say so. */
bool origin_clock_is_off(const struct origin_clock *clock, int64_t offset_ms);

#endif
