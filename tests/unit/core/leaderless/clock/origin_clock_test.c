/* core/leaderless/clock/origin_clock: no time is given out twice, and none from the future. */
#include "base/err.h"
#include "core/leaderless/clock/origin_clock.h"
#include "harness/test.h"

#define WALL UINT64_C(1000000)

/* A clock at work since WALL. */
static struct origin_clock started(void)
{
    struct origin_clock clock;
    origin_clock_init(&clock, 0, ORIGIN_CLOCK_DRIFT_MS);
    origin_clock_reserved(&clock, origin_clock_reserve(&clock, WALL));
    return clock;
}

TEST(nothing_is_stamped_before_the_ceiling_is_durable)
{
    struct origin_clock clock;
    hlc_time time = 0;
    origin_clock_init(&clock, 0, ORIGIN_CLOCK_DRIFT_MS);
    const hlc_time ceiling = origin_clock_reserve(&clock, WALL);
    EXPECT(hlc_to_ms(ceiling) == WALL + ORIGIN_CLOCK_RESERVE_MS);
    EXPECT(origin_clock_reserve(&clock, WALL) == 0); /* It is on its way. */
    EXPECT(origin_clock_stamp(&clock, WALL, 0, &time) == Q_EAGAIN);
    origin_clock_reserved(&clock, ceiling);
    EXPECT(origin_clock_stamp(&clock, WALL, 0, &time) == Q_OK && time == hlc_from_ms(WALL));
    /* When the log hangs, stamps end at the ceiling. */
    const uint64_t end = WALL + ORIGIN_CLOCK_RESERVE_MS;
    EXPECT(origin_clock_stamp(&clock, end, 0, &time) == Q_OK && time == ceiling);
    EXPECT(origin_clock_stamp(&clock, end, 0, &time) == Q_EAGAIN);
}

TEST(a_ceiling_is_renewed_when_half_of_it_is_used)
{
    struct origin_clock clock = started();
    EXPECT(origin_clock_reserve(&clock, WALL + ORIGIN_CLOCK_RESERVE_MS / 2) == 0);
    EXPECT(origin_clock_reserve(&clock, WALL + ORIGIN_CLOCK_RESERVE_MS / 2 + 1) != 0);
}

TEST(after_a_start_all_stamps_are_above_the_ceiling_and_not_before_their_time)
{
    struct origin_clock clock = started();
    const hlc_time ceiling = clock.ceiling;
    origin_clock_init(&clock, ceiling, ORIGIN_CLOCK_DRIFT_MS);
    hlc_time time = 0;
    uint64_t wall = WALL;
    while (origin_clock_stamp(&clock, wall, 0, &time) == Q_EAGAIN) {
        const hlc_time next = origin_clock_reserve(&clock, wall);
        if (next != 0) {
            origin_clock_reserved(&clock, next);
        }
        wall++;
    }
    EXPECT(time > ceiling);
    EXPECT(wall == WALL + ORIGIN_CLOCK_RESERVE_MS && hlc_to_ms(time) == wall);
}

TEST(restarting_in_a_loop_does_not_climb_away_from_the_wall)
{
    struct origin_clock clock = started();
    for (int i = 0; i < 100; i++) {
        origin_clock_init(&clock, clock.ceiling, ORIGIN_CLOCK_DRIFT_MS);
        origin_clock_reserved(&clock, origin_clock_reserve(&clock, WALL + 1));
    }
    EXPECT(hlc_to_ms(clock.ceiling) <= WALL + 1 + ORIGIN_CLOCK_RESERVE_MS);
}

TEST(a_time_beyond_the_drift_is_neither_taken_nor_given)
{
    struct origin_clock clock = started();
    hlc_time time = 0;
    const hlc_time last = hlc_from_ms(WALL + ORIGIN_CLOCK_DRIFT_MS);
    EXPECT(!origin_clock_take(&clock, WALL, hlc_from_ms(WALL + ORIGIN_CLOCK_DRIFT_MS + 1)));
    EXPECT(origin_clock_stamp(&clock, WALL, 0, &time) == Q_OK && time == hlc_from_ms(WALL));
    EXPECT(origin_clock_take(&clock, WALL, last));
    EXPECT(origin_clock_stamp(&clock, WALL, 0, &time) == Q_OK && time == last + 1);
    /* `after` is what a client has seen: a refusal leaves no trace. */
    EXPECT(origin_clock_stamp(&clock, WALL, last + (1 << HLC_COUNTER_BITS), &time) == Q_EAGAIN);
    EXPECT(origin_clock_stamp(&clock, WALL, 0, &time) == Q_OK && time == last + 2);
}

TEST(a_clock_that_was_set_back_waits_for_the_wall)
{
    struct origin_clock clock = started();
    hlc_time time = 0;
    EXPECT(origin_clock_stamp(&clock, WALL + 900, 0, &time) == Q_OK);
    EXPECT(origin_clock_stamp(&clock, WALL + 399, 0, &time) == Q_EAGAIN);
    EXPECT(origin_clock_stamp(&clock, WALL + 400, 0, &time) == Q_OK);
    EXPECT(time == hlc_from_ms(WALL + 900) + 1);
}

/* The milliseconds without a stamp during four reservations, each of which takes `sync_ms`. */
static size_t count_pauses(struct origin_clock *clock, uint64_t *wall, uint64_t sync_ms)
{
    size_t pauses = 0;
    for (size_t renewals = 0; renewals < 4;) {
        const hlc_time ceiling = origin_clock_reserve(clock, *wall);
        for (uint64_t ms = ceiling != 0 ? sync_ms : 1; ms > 0; ms--) {
            hlc_time time = 0;
            pauses += origin_clock_stamp(clock, (*wall)++, 0, &time) != Q_OK;
        }
        origin_clock_reserved(clock, ceiling);
        renewals += ceiling != 0;
    }
    return pauses;
}

TEST(a_slow_log_reserves_further_ahead_until_it_is_fast_again)
{
    struct origin_clock clock = started();
    uint64_t wall = WALL;
    EXPECT(count_pauses(&clock, &wall, 950) > 0);
    EXPECT(count_pauses(&clock, &wall, 950) == 0);
    EXPECT(count_pauses(&clock, &wall, 5) == 0);
    EXPECT(hlc_to_ms(clock.ceiling) <= wall + ORIGIN_CLOCK_RESERVE_MS);
}
