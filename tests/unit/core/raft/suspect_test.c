/* core/raft/suspect: a follower that has evidence that its leader has failed. */
#include "core/raft/suspect.h"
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

/* A node asks with a log of that length. Returns the answer, or NULL. */
static const struct raft_effect *ask(struct one *one, node_id from, raft_index last_index)
{
    one_receive(one, (struct raft_message){.kind = RAFT_MSG_PRE_VOTE,
                                           .from = from,
                                           .term = 6,
                                           .prev_index = last_index,
                                           .prev_term = 5});
    one_collect(one);
    return one_sent(one, RAFT_MSG_PRE_VOTE_REPLY, from, 0);
}

/* Follows node 2, with two entries. */
static void start_with_log(struct one *one)
{
    start(one);
    one_append(one, (struct raft_message){.from = 2, .term = 5}, 5, 2);
    one_collect(one);
    one_persist(one);
}

static void learn_of_exit_and_ask(struct one *one)
{
    raft_peer_exited(&one->raft, one->now_ms, 2);
    one_advance(one, 26);
    REQUIRE(one->raft.role == RAFT_PRE_CANDIDATE && one->raft.hard.term == 5);
}

TEST(only_the_leaders_exit_opens_the_vote_and_only_until_it_is_heard)
{
    static struct one one;
    start_with_log(&one);
    raft_peer_exited(&one.raft, one.now_ms, 3);
    EXPECT(left_ms(&one) == 540 && ask(&one, 3, 2) == NULL);
    raft_peer_exited(&one.raft, one.now_ms, 2);
    EXPECT(left_ms(&one) <= 26);
    const struct raft_effect *answer = ask(&one, 3, 2);
    EXPECT(answer != NULL && !answer->message.reject);
    raft_peer_exited(&one.raft, one.now_ms, 2);
    EXPECT(left_ms(&one) == 540); /* It leaves the election to node 3. */
    hear_leader(&one);
    EXPECT(ask(&one, 3, 2) == NULL);
}

TEST(an_exit_wakes_a_quiet_follower)
{
    static struct one one;
    start_with_log(&one);
    one_receive(&one,
                (struct raft_message){
                    .kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5, .commit = 2, .quiet = true});
    REQUIRE(one.raft.quiet);
    learn_of_exit_and_ask(&one);
    EXPECT(!one.raft.quiet);
}

TEST(the_longer_log_asks_again_when_the_shorter_one_learns_of_the_exit)
{
    static struct one one;
    start_with_log(&one);
    learn_of_exit_and_ask(&one);
    const struct raft_effect *answer = ask(&one, 3, 1);
    EXPECT(answer != NULL && answer->message.reject);
    one_advance(&one, 26);
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_PRE_VOTE, 3, 0) != NULL);
}

TEST(of_two_crossing_requests_the_longer_log_or_else_the_lower_id_goes_on)
{
    static struct one one;
    start_with_log(&one);
    learn_of_exit_and_ask(&one);
    EXPECT(ask(&one, 3, 2) != NULL && one.raft.role == RAFT_PRE_CANDIDATE);
    EXPECT(ask(&one, 3, 3) != NULL && one.raft.role == RAFT_FOLLOWER);
    EXPECT(left_ms(&one) >= 300 - 26); /* One election timeout, counted from the leader's exit. */
}

TEST(a_node_that_asks_again_and_again_delays_the_campaign_by_one_timeout_at_most)
{
    static struct one one;
    start_with_log(&one);
    raft_peer_exited(&one.raft, one.now_ms, 2);
    for (int ms = 0; ms < 540; ms += 20) {
        REQUIRE(ask(&one, 3, 2) != NULL && one.raft.role == RAFT_FOLLOWER);
        one_advance(&one, 20);
    }
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
    EXPECT(ask(&one, 3, 3) != NULL && one.raft.role == RAFT_PRE_CANDIDATE);
}
