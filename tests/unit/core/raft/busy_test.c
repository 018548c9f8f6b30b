/* core/raft/busy: stalls postpone timeouts, but not without end. */
#include "core/raft/busy.h"
#include "harness/raft_one.h"

#define STALLS 40

static void hear_leader(struct one *one)
{
    one_receive(one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5});
    one_collect(one);
    one_persist(one); /* A replica with a stuck disk would never campaign. */
}

static void pass_time(struct one *one)
{
    one_advance(one, 200);
    one_collect(one);
}

static void start_leading(struct one *one)
{
    one_start_empty(one, 3);
    one_win(one);
    one_persist(one);
}

TEST(a_follower_waits_for_one_stall_of_its_leader_however_long)
{
    static struct one one;
    one_start_empty(&one, 3);
    hear_leader(&one);
    for (int i = 0; i < STALLS; i++) {
        raft_peer_is_busy(&one.raft, one.now_ms, 2, i == 0);
        pass_time(&one);
    }
    EXPECT(one.raft.role == RAFT_FOLLOWER);
}

TEST(a_follower_waits_for_many_stalls_if_its_leader_is_heard_between_them)
{
    static struct one one;
    one_start_empty(&one, 3);
    for (int i = 0; i < STALLS; i++) {
        hear_leader(&one);
        for (int j = 0; j < 5; j++) {
            raft_peer_is_busy(&one.raft, one.now_ms, 2, j == 0);
            pass_time(&one);
        }
        EXPECT(one.raft.role == RAFT_FOLLOWER);
    }
}

TEST(the_stalls_of_a_former_leader_do_not_prevent_an_election)
{
    static struct one one;
    one_start_empty(&one, 3);
    hear_leader(&one);
    for (int i = 0; i < STALLS; i++) {
        raft_peer_is_busy(&one.raft, one.now_ms, 2, true);
        one_receive(&one, (struct raft_message){.kind = RAFT_MSG_PRE_VOTE, .from = 2, .term = 6});
        pass_time(&one);
    }
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
}

TEST(the_stalls_of_a_follower_that_never_replies_do_not_keep_a_leader)
{
    static struct one one;
    start_leading(&one);
    for (int i = 0; i < STALLS; i++) {
        raft_peer_is_busy(&one.raft, one.now_ms, 2, true);
        pass_time(&one);
    }
    EXPECT(one.raft.role != RAFT_LEADER);
}

TEST(a_leader_that_stalls_again_and_again_stays_only_while_a_quorum_replies)
{
    static struct one one;
    start_leading(&one);
    for (int i = 0; i < 2 * STALLS; i++) {
        raft_was_busy(&one.raft, one.now_ms);
        if (i < STALLS) {
            REQUIRE(one.raft.role == RAFT_LEADER);
            one_ack(&one, 2, 1);
        }
        pass_time(&one);
    }
    EXPECT(one.raft.role != RAFT_LEADER);
}
