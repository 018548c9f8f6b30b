/* core/raft/timer: timeouts that are brought forward or put off by hand. */
#include "core/raft/timer.h"
#include "harness/raft_one.h"

static void start_following(struct one *one, bool is_quiet)
{
    struct raft_message heartbeat = {.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5};
    one_start_empty(one, 3);
    one_receive(one, heartbeat);
    one_collect(one);
    one_persist(one);
    heartbeat.quiet = is_quiet;
    one_receive(one, heartbeat);
    one_collect(one);
    REQUIRE(one->raft.quiet == is_quiet);
}

TEST(an_expired_timer_starts_a_pre_vote_also_in_a_quiet_group)
{
    static struct one one;
    for (int is_quiet = 0; is_quiet < 2; is_quiet++) {
        start_following(&one, is_quiet);
        EXPECT(raft_timer_expire(&one.raft, one.now_ms));
        one_advance(&one, 0);
        EXPECT(one.raft.role == RAFT_PRE_CANDIDATE && one.raft.hard.term == 5);
    }
}

TEST(a_replica_that_may_not_campaign_has_no_timer)
{
    static struct one one;
    start_following(&one, false);
    raft_quarantine(&one.raft, true);
    EXPECT(!raft_timer_exists(&one.raft) && !raft_timer_expire(&one.raft, one.now_ms));
    EXPECT(!raft_timer_postpone(&one.raft, one.now_ms + 10000));
}

TEST(only_a_timer_that_is_due_is_postponed)
{
    static struct one one;
    start_following(&one, false);
    const uint64_t due_ms = raft_next_deadline(&one.raft);
    EXPECT(!raft_timer_postpone(&one.raft, due_ms - 1) && raft_next_deadline(&one.raft) == due_ms);
    EXPECT(raft_timer_postpone(&one.raft, due_ms));
    raft_tick(&one.raft, due_ms);
    EXPECT(one.raft.role == RAFT_FOLLOWER);
    EXPECT(raft_next_deadline(&one.raft) == due_ms + one.raft.election_timeout_ms);
    raft_timer_restart(&one.raft, due_ms + 7);
    EXPECT(raft_next_deadline(&one.raft) == due_ms + 7 + one.raft.election_timeout_ms);
}

TEST(a_leader_without_a_majority_stays_while_its_check_is_postponed)
{
    static struct one one;
    one_start_empty(&one, 3);
    one_win(&one);
    EXPECT(!raft_timer_expire(&one.raft, one.now_ms));
    const uint32_t period_ms = one.raft.config.election_max_ms;
    for (int i = 0; i < 4; i++) {
        EXPECT(!raft_timer_postpone(&one.raft, one.now_ms + period_ms));
        one_advance(&one, period_ms);
    }
    EXPECT(one.raft.role == RAFT_LEADER);
    one_advance(&one, period_ms);
    one_advance(&one, period_ms);
    EXPECT(one.raft.role != RAFT_LEADER);
}
