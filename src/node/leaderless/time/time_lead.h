/* Converts between times of day and leaderless time (core/leaderless/clock/median_clock.h).
 *
 * Stored deadlines are in leaderless time, which keeps a lead when the wall clocks are set back.
 * The lead is added to every time of day that comes in (EXAT, PXAT, restore), and subtracted from
 * every one that goes out (EXPIRETIME, backups).
 */
#ifndef Q_NODE_LEADERLESS_TIME_TIME_LEAD_H
#define Q_NODE_LEADERLESS_TIME_TIME_LEAD_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

/* Between a time of day and leaderless time, both in ms since 1970; 0 means never, and stays 0. */
static inline uint64_t leaderless_time_from_real(uint64_t real_ms, uint64_t lead_ms)
{
    return real_ms == 0 ? 0 : real_ms + lead_ms;
}

static inline uint64_t leaderless_time_to_real(uint64_t common_ms, uint64_t lead_ms)
{
    return common_ms > lead_ms ? common_ms - lead_ms : common_ms > 0;
}
/* How far leaderless time is ahead of real time. */
uint64_t leaderless_time_lead_ms(const struct leaderless_shards *shards);

#endif
