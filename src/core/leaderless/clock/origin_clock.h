/* Issues a node's timestamps, which never repeat or decrease, even across a crash.
 *
 * Each write and heartbeat promises that no earlier write will follow; peers would discard one as
 * already applied. Logging every promise would cost a sync each. So the log reserves timestamps up
 * to a *ceiling*, every 750 ms, and a restarted node continues above it. That node stamps nothing
 * until its clock has reached the old ceiling, or its writes would win over later ones. It still
 * reads and replicates.
 *
 * One wrong clock must not drag the others along for good. So timestamps that are ahead by more
 * than the allowed drift are neither accepted nor issued.
 */
#ifndef Q_CORE_LEADERLESS_CLOCK_ORIGIN_CLOCK_H
#define Q_CORE_LEADERLESS_CLOCK_ORIGIN_CLOCK_H

#include "core/hlc/hlc.h"

/* How far ahead the ceiling is set. Much longer than an fdatasync; writes wait this long after a
 * restart. */
#define ORIGIN_CLOCK_RESERVE_MS 1500
/* How far ahead the ceiling is while the log is slow. */
#define ORIGIN_CLOCK_RESERVE_MS_MAX 2000
/* Default limit on drift. NTP keeps clocks within about 10 ms; virtual machines may jump by 100
 * ms. */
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
/* Returns a new ceiling to log, or 0 if none is due. Call it in every turn of the node's loop, and
 * call origin_clock_reserved once the ceiling is durable. */
hlc_time origin_clock_reserve(struct origin_clock *clock, uint64_t wall_ms);
void origin_clock_reserved(struct origin_clock *clock, hlc_time ceiling);

/* Issues a timestamp above all issued or observed ones, and above `after`. Returns Q_EAGAIN,
 * without a change, if none can be issued yet: the ceiling is not durable, or the wall clock has
 * not caught up. */
int origin_clock_stamp(struct origin_clock *clock,
                       uint64_t wall_ms,
                       hlc_time after,
                       hlc_time *out_time);
/* Observes a peer's timestamp, so that later stamps are above it. False if it is too far ahead of
 * the wall clock; the peer must then send it again later. */
bool origin_clock_take(struct origin_clock *clock, uint64_t wall_ms, hlc_time time);

#endif
