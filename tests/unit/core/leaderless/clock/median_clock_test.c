/* core/leaderless/clock/median_clock: announcements that are queued or overtaken. */
#include "core/leaderless/clock/median_clock.h"
#include "harness/test.h"

#define EPOCH_MS INT64_C(1700000000000)

/* Delivers what a peer with the right time has announced at `sent_ms`. */
static void deliver(struct median_sample *sample, uint64_t sent_ms, uint64_t now_ms)
{
    const struct median_clock peer = {.phase = MEDIAN_FOLLOWING};
    median_sample_update(sample, median_clock_announce(&peer, EPOCH_MS + sent_ms, true), now_ms);
}

/* Returns a clock's error after two seconds in which both peers' messages take `delay_ms`. */
static int64_t error_after(int64_t error_ms, uint64_t delay_ms)
{
    struct median_clock clock = {.phase = MEDIAN_FOLLOWING, .offset_ms = EPOCH_MS + error_ms};
    struct median_sample samples[2] = {0};
    for (uint64_t now_ms = 1000; now_ms < 3000; now_ms += MEDIAN_CLOCK_ADJUST_MS) {
        deliver(&samples[0], now_ms - delay_ms, now_ms);
        deliver(&samples[1], now_ms - delay_ms, now_ms);
        const struct median_view view = {.now_ms = now_ms,
                                         .exact_now_ms = now_ms,
                                         .cluster_offset_ms = EPOCH_MS,
                                         .samples = samples,
                                         .sample_count = 2,
                                         .node_count = 3,
                                         .is_cluster_confirmed = true};
        REQUIRE(median_clock_adjust(&clock, &view).stepped_ms == 0);
    }
    return clock.offset_ms - EPOCH_MS;
}

TEST(queued_messages_do_not_pull_a_clock_behind_cluster_time)
{
    EXPECT(error_after(0, 300) == 0);
    EXPECT(error_after(150, 300) == 0);
}

TEST(an_overtaken_announcement_is_ignored_for_a_second)
{
    struct median_sample sample = {0};
    deliver(&sample, 5000, 5000);
    deliver(&sample, 4300, 5999);
    EXPECT(sample.offset_ms == EPOCH_MS);
    deliver(&sample, 4300, 6000);
    EXPECT(sample.offset_ms == EPOCH_MS - 1700);
}

/* The node hears one starting peer of three, which is no majority (seed 97000095). */
TEST(a_wall_clock_that_was_corrected_during_a_restart_is_not_corrected_again)
{
    const struct median_record record = {.ceiling = hlc_from_ms(EPOCH_MS),
                                         .wall_error_ms = -3600000};
    const struct median_clock peer = {.phase = MEDIAN_LISTENING};
    struct median_clock clock;
    struct median_sample sample = {0};
    median_clock_init(&clock, &record, true);
    for (uint64_t now_ms = 1000; now_ms < 4000; now_ms += MEDIAN_CLOCK_ADJUST_MS) {
        median_sample_update(&sample, median_clock_announce(&peer, EPOCH_MS + now_ms, true),
                             now_ms);
        const struct median_view view = {.now_ms = now_ms,
                                         .exact_now_ms = now_ms,
                                         .cluster_offset_ms = EPOCH_MS,
                                         .wall_offset_ms = EPOCH_MS,
                                         .samples = &sample,
                                         .sample_count = 1,
                                         .node_count = 4,
                                         .awaited_count = 4,
                                         .is_cluster_settled = true};
        (void)median_clock_adjust(&clock, &view);
    }
    EXPECT(median_clock_is_set(&clock) && clock.offset_ms == EPOCH_MS);
}

/* Returns the error of a starting clock that hears one starting peer of two. A majority confirms
 * cluster time only briefly, with the error `majority_ms`. */
static int64_t error_after_brief_majority(int64_t wall_error_ms, int64_t majority_ms)
{
    const struct median_record record = {.ceiling = hlc_from_ms(EPOCH_MS)};
    const struct median_clock peer = {.phase = MEDIAN_LISTENING};
    struct median_clock clock;
    struct median_sample sample = {0};
    median_clock_init(&clock, &record, true);
    for (uint64_t now_ms = 1000; now_ms <= 3000; now_ms += MEDIAN_CLOCK_ADJUST_MS) {
        median_sample_update(&sample, median_clock_announce(&peer, EPOCH_MS + now_ms, true),
                             now_ms);
        const bool is_confirmed = now_ms >= 1500 && now_ms < 2000;
        const int64_t offset_ms = EPOCH_MS + (is_confirmed ? majority_ms : wall_error_ms);
        const struct median_view view = {.now_ms = now_ms,
                                         .exact_now_ms = now_ms,
                                         .cluster_offset_ms = offset_ms,
                                         .wall_offset_ms = offset_ms,
                                         .samples = &sample,
                                         .sample_count = 1,
                                         .node_count = 3,
                                         .awaited_count = 3,
                                         .is_cluster_settled = is_confirmed || now_ms == 3000,
                                         .is_cluster_confirmed = is_confirmed};
        (void)median_clock_adjust(&clock, &view);
        /* Peers must not take a wrong time from this clock either. */
        REQUIRE(now_ms < 2000 || clock.offset_ms == EPOCH_MS);
    }
    REQUIRE(median_clock_is_set(&clock));
    return clock.offset_ms - EPOCH_MS;
}

/* Seed 99300024. */
TEST(a_starting_clock_does_not_stay_ahead_with_a_majority_that_has_gone)
{
    EXPECT(error_after_brief_majority(0, 500000) == 0);
}

TEST(a_starting_clock_does_not_return_to_a_fast_wall_clock_that_was_outvoted)
{
    EXPECT(error_after_brief_majority(500000, 0) == 0);
}
