/* core/raft/pacing: writers are slowed for a healthy follower, and for no other. */
#include "harness/raft_one.h"

#define PERIOD_MS 100
#define RUN_MS    600
#define CLIENTS   8

static struct one one;

static void start(void)
{
    one_start_empty(&one, 3);
    one.raft.config.pacing_period_ms = PERIOD_MS;
    one_win_and_settle(&one);
}

static raft_index lag(void)
{
    return one.raft.commit_index - raft_progress_of(&one.raft, 3)->match_index;
}

/* For RUN_MS, clients offer an entry each millisecond. Follower 2 takes them at once, and follower
 * 3 one in `gap_ms` (0 = none). Returns how many were committed. */
static raft_index run(uint64_t gap_ms)
{
    const raft_index before = one.raft.commit_index;
    const struct raft_progress *slow = raft_progress_of(&one.raft, 3);
    for (uint64_t ms = 0; ms < RUN_MS; ms++) {
        one_advance(&one, 1);
        if (one.raft.log.last_index - one.raft.commit_index < CLIENTS) {
            (void)one_propose(&one, 900);
        }
        one_collect(&one);
        one_persist(&one);
        one_ack(&one, 2, one.raft.log.last_index);
        if (gap_ms > 0 && ms % gap_ms == 0 && slow->match_index + 1 < slow->next_index) {
            one_ack(&one, 3, slow->match_index + 1);
        }
        if (slow->match_index <= one.raft.applied_index) {
            raft_compact(&one.raft, slow->match_index);
        }
    }
    return one.raft.commit_index - before;
}

TEST(a_follower_at_half_the_speed_stays_close_and_writers_get_its_rate)
{
    start();
    (void)run(2);
    for (int round = 0; round < 5; round++) {
        EXPECT(run(2) > RUN_MS * 2 / 5);
        EXPECT(lag() < (raft_index)2 * PERIOD_MS);
    }
    (void)run(1);
    (void)run(1);
    EXPECT(run(1) >= RUN_MS);
}

TEST(a_dead_or_very_slow_follower_does_not_slow_writers)
{
    start();
    EXPECT(run(0) == RUN_MS);
    start();
    EXPECT(run(5) == RUN_MS);
}

TEST(writers_are_released_when_the_follower_that_paced_them_dies)
{
    start();
    (void)run(3);
    REQUIRE(one.raft.pacing.rate > 0);
    EXPECT(run(0) > RUN_MS - 2 * PERIOD_MS);
}
