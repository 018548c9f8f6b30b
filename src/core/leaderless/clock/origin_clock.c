#include "core/leaderless/clock/origin_clock.h"

#include "base/check.h"
#include "base/err.h"

void origin_clock_init(struct origin_clock *clock, hlc_time ceiling, uint32_t drift_ms)
{
    *clock = (struct origin_clock){
        .hlc = {.last = ceiling},
        .ceiling = ceiling,
        .asked = ceiling,
        .resume_ms = hlc_to_ms(ceiling),
        .drift_ms = drift_ms,
    };
}

hlc_time origin_clock_reserve(struct origin_clock *clock, uint64_t wall_ms)
{
    if (clock->asked_at_ms != 0 && clock->ceiling == clock->asked) {
        clock->is_log_slow = wall_ms > clock->asked_at_ms + ORIGIN_CLOCK_RESERVE_MS / 2;
        clock->asked_at_ms = 0;
    }
    const uint64_t ahead_ms =
        clock->is_log_slow ? ORIGIN_CLOCK_RESERVE_MS_MAX : ORIGIN_CLOCK_RESERVE_MS;
    /* Based on the wall clock alone, so that a node that restarts in a loop does not run ever
     * further ahead. */
    if (clock->asked >= hlc_from_ms(wall_ms + ahead_ms / 2)) {
        return 0;
    }
    clock->asked = hlc_from_ms(wall_ms + ahead_ms);
    clock->asked_at_ms = wall_ms;
    return clock->asked;
}

void origin_clock_reserved(struct origin_clock *clock, hlc_time ceiling)
{
    Q_CHECK(ceiling <= clock->asked);
    clock->ceiling = ceiling > clock->ceiling ? ceiling : clock->ceiling;
}

int origin_clock_stamp(struct origin_clock *clock,
                       uint64_t wall_ms,
                       hlc_time after,
                       hlc_time *out_time)
{
    struct hlc next = clock->hlc;
    hlc_observe(&next, after);
    const hlc_time time = hlc_now(&next, wall_ms);
    if (wall_ms < clock->resume_ms || time > clock->ceiling ||
        hlc_is_ahead(time, wall_ms, clock->drift_ms)) {
        return Q_EAGAIN;
    }
    clock->hlc = next;
    *out_time = time;
    return Q_OK;
}

bool origin_clock_take(struct origin_clock *clock, uint64_t wall_ms, hlc_time time)
{
    if (hlc_is_ahead(time, wall_ms, clock->drift_ms)) {
        return false;
    }
    hlc_observe(&clock->hlc, time);
    return true;
}
