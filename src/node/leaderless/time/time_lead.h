/* Converts between real (wall clock) time and leaderless time
 * (core/leaderless/clock/median_clock.h).
 *
 * Stored deadlines are in leaderless time, which never goes back. When the wall clocks are set
 * back, it stays ahead of them by an amount called the lead. The lead is added to every real time
 * that comes in (EXAT, PXAT, restore), and subtracted from every one that goes out (EXPIRETIME,
 * backups).
 */
#ifndef Q_NODE_LEADERLESS_TIME_TIME_LEAD_H
#define Q_NODE_LEADERLESS_TIME_TIME_LEAD_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

/* Both times are in ms since 1970. 0 means never, and stays 0. */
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
