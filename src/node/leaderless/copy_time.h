/* How the common time of leaderless shards (copy_clock.h) follows cluster time
 * (node/links/cluster_clock.h, docs/decisions/0041).
 *
 * Versions and stored deadlines are in the common time, which never goes back. When it is behind a
 * confirmed cluster time it steps forward. When it is ahead it keeps its *lead*, which is added to
 * every time of day that comes in (EXAT, PXAT, restore) and taken off every one that goes out
 * (EXPIRETIME, backups). The lead is a whole number of seconds, so that all nodes find the same.
 */
#ifndef Q_NODE_LEADERLESS_COPY_TIME_H
#define Q_NODE_LEADERLESS_COPY_TIME_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. */
struct copy_time {
    uint64_t lead_ms;
    uint64_t saved_lead_ms; /* As the log has it. */
    uint64_t off_since_ms;  /* A step or another lead seems due since then; 0 = none does. */
    uint64_t stepped_to_ms; /* The common time after the last step of this process. */
    bool is_recovered;      /* The lead is from the log. */
    /* This node has stepped, and tells the others to follow until all have: the clocks may be set
     * back before they see for themselves, and they would refuse its writes for as long. */
    bool is_stepping;
    bool saved_is_stepping;
};

/* The lead that a common time with that offset from the monotonic clock has. */
uint64_t copy_time_lead_of(struct copies *copies, int64_t ahead_ms);
/* Steps, or finds the lead. `median_ahead_ms`: the median of the nodes' common times, as an offset
 * from the monotonic clock. Does nothing before cluster version 2. */
void copy_time_follow(struct copies *copies, int64_t median_ahead_ms);
/* Sets the common time forward to that offset from the monotonic clock. */
void copy_time_step(struct copies *copies, int64_t ahead_ms);
/* What the common time should be, as an offset from the monotonic clock. */
int64_t copy_time_target(struct copies *copies);

/* Between a time of day and the common time, both in ms since 1970; 0 means never, and stays 0. */
static inline uint64_t copy_time_from_real(uint64_t real_ms, uint64_t lead_ms)
{
    return real_ms == 0 ? 0 : real_ms + lead_ms;
}

static inline uint64_t copy_time_to_real(uint64_t common_ms, uint64_t lead_ms)
{
    return common_ms > lead_ms ? common_ms - lead_ms : common_ms > 0;
}
/* How far the time of copies is ahead of real time. */
uint64_t copy_time_lead_ms(const struct copies *copies);

#endif
