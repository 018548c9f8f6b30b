/* core/raft/election: a follower that has lost the connection to its leader. */
#include "harness/raft_one.h"

static void hear_leader(struct one *one)
{
    one_receive(one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5});
}

/* Follows node 2, with a timeout of 300 + 240 ms. */
static void start(struct one *one)
{
    one_start_empty(one, 3);
    hear_leader(one);
    one->raft.election_timeout_ms = 540;
    hear_leader(one);
}

static uint64_t left_ms(const struct one *one)
{
    return raft_next_deadline(&one->raft) - one->now_ms;
}

TEST(only_the_random_share_shrinks_and_only_until_the_leader_is_heard)
{
    static struct one one;
    start(&one);
    raft_suspect(&one.raft, one.now_ms, 3);
    EXPECT(left_ms(&one) == 540);
    raft_suspect(&one.raft, one.now_ms, 2);
    raft_suspect(&one.raft, one.now_ms, 2);
    EXPECT(left_ms(&one) == 380);
    hear_leader(&one);
    EXPECT(left_ms(&one) == 540);
}

TEST(followers_that_learn_of_it_late_do_not_all_campaign_at_once)
{
    static struct one one;
    start(&one);
    one_advance(&one, 400);
    raft_suspect(&one.raft, one.now_ms, 2);
    EXPECT(left_ms(&one) == 140);
}

TEST_MAIN(CASE(only_the_random_share_shrinks_and_only_until_the_leader_is_heard),
          CASE(followers_that_learn_of_it_late_do_not_all_campaign_at_once))
