/* core/raft/collect: which appends wait for company, and that none waits for long. */
#include "core/raft/shortcuts.h"
#include "harness/raft_one.h"

#define LINGER_MS 3

/* A leader of three that has just sent one entry to both followers, and synced it. */
static raft_index start_busy(struct one *one)
{
    one_start_empty(one, 3);
    one_win_and_settle(one);
    one->raft.config.linger_ms = LINGER_MS;
    const raft_index index = one_propose(one, 10);
    one_collect(one);
    one_persist(one);
    REQUIRE(one_sent(one, RAFT_MSG_APPEND, 2, 0) != NULL);
    REQUIRE(one_sent(one, RAFT_MSG_APPEND, 3, 0) != NULL);
    return index;
}

/* Of the append to a follower in the last collect; -1 = there was none. */
static int entries_to(const struct one *one, node_id to)
{
    const struct raft_effect *sent = one_sent(one, RAFT_MSG_APPEND, to, 0);
    return sent != NULL ? (int)sent->message.entry_count : -1;
}

TEST(entries_gather_until_the_follower_has_answered_or_the_time_is_up)
{
    static struct one one;
    const raft_index index = start_busy(&one);
    for (int i = 0; i < 5; i++) {
        (void)one_propose(&one, 10);
        one_collect(&one);
        EXPECT(entries_to(&one, 2) == -1 && entries_to(&one, 3) == -1);
        EXPECT(one_effect(&one, RAFT_EFFECT_SAVE) == NULL);
    }
    one_ack(&one, 2, index);
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == 5 && entries_to(&one, 3) == -1);
    EXPECT(one_effect(&one, RAFT_EFFECT_SAVE) != NULL);
    EXPECT(raft_next_deadline(&one.raft) == one.now_ms + LINGER_MS);
    one_advance(&one, LINGER_MS);
    one_collect(&one);
    EXPECT(entries_to(&one, 3) == 5);
}

TEST(a_commit_index_alone_is_told_when_no_entry_has_come_to_take_it_along)
{
    static struct one one;
    const raft_index index = start_busy(&one);
    one_ack(&one, 2, index);
    one_collect(&one);
    EXPECT(one.raft.commit_index == index && entries_to(&one, 2) == -1);
    EXPECT(raft_next_deadline(&one.raft) == one.now_ms + LINGER_MS);
    one_advance(&one, LINGER_MS);
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == 0 && entries_to(&one, 3) == 0);
    EXPECT(raft_next_deadline(&one.raft) > one.now_ms + LINGER_MS);
}

TEST(a_spare_follower_waits_and_takes_over_when_the_fast_one_falls_silent)
{
    static struct one one;
    const raft_index first = start_busy(&one);
    one_ack(&one, 2, first);
    one_ack(&one, 3, first);
    const raft_index second = one_propose(&one, 10);
    one_collect(&one);
    one_persist(&one);
    EXPECT(entries_to(&one, 2) == 1 && entries_to(&one, 3) == -1);
    one_advance(&one, LINGER_MS);
    one_collect(&one);
    EXPECT(entries_to(&one, 3) == 1);
    one_ack(&one, 3, second);
    (void)one_propose(&one, 10);
    one_collect(&one);
    EXPECT(one.raft.commit_index == second && entries_to(&one, 3) == 1);
}

TEST(a_backlog_of_several_messages_leaves_together)
{
    static struct one one;
    one_ack(&one, 2, start_busy(&one));
    for (int i = 0; i < 3; i++) {
        (void)one_propose(&one, 900);
    }
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND, 2, 2) != NULL);
}

TEST(the_commit_of_a_lone_write_is_told_at_once)
{
    static struct one one;
    one_ack(&one, 2, start_busy(&one));
    one_advance(&one, (uint64_t)2 * LINGER_MS);
    const raft_index lone = one_propose(&one, 10);
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 2, lone);
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == 0 && entries_to(&one, 3) == 0);
}

TEST(a_spare_follower_waits_four_times_as_long_while_commits_go_on)
{
    static struct one one;
    const raft_index first = start_busy(&one);
    one_ack(&one, 2, first);
    one_ack(&one, 3, first);
    for (int ms = 1; ms <= 4 * LINGER_MS; ms++) {
        one_advance(&one, 1);
        const raft_index index = one_propose(&one, 10);
        one_collect(&one);
        EXPECT(entries_to(&one, 3) == (ms < 4 * LINGER_MS ? -1 : ms));
        one_persist(&one);
        one_ack(&one, 2, index);
    }
}

TEST(a_leader_without_followers_holds_nothing_and_sleeps_on)
{
    static struct one one;
    one_start_empty(&one, 1);
    for (int i = 0; i < 10 && one.raft.commit_index == 0; i++) {
        one_advance(&one, one.raft.config.election_max_ms);
        one_collect(&one);
        one_persist(&one);
    }
    REQUIRE(one.raft.role == RAFT_LEADER);
    const uint64_t deadline_ms = raft_next_deadline(&one.raft);
    EXPECT(!raft_hold_appends(&one.raft) && raft_next_deadline(&one.raft) == deadline_ms);
}

TEST_MAIN(CASE(a_leader_without_followers_holds_nothing_and_sleeps_on),
          CASE(a_spare_follower_waits_four_times_as_long_while_commits_go_on),
          CASE(the_commit_of_a_lone_write_is_told_at_once),
          CASE(entries_gather_until_the_follower_has_answered_or_the_time_is_up),
          CASE(a_commit_index_alone_is_told_when_no_entry_has_come_to_take_it_along),
          CASE(a_spare_follower_waits_and_takes_over_when_the_fast_one_falls_silent),
          CASE(a_backlog_of_several_messages_leaves_together))
