/* Whom a replica votes for after the last batch of its log was dropped. */
#include "core/raft/cut_log.h"
#include "harness/raft_one.h"

static struct one one;

/* Replica 1, in term 5, with two entries of term 4. */
static void start(size_t voters, bool is_cut)
{
    one_start(&one, voters, (struct raft_hard_state){.term = 5}, (const raft_term[]){4, 4}, 2);
    if (is_cut) {
        raft_recover_cut(&one.raft);
    }
}

/* Whether it grants the request of a log that ends with entry `last` of term 4. */
static bool grants(enum raft_message_kind kind, node_id from, raft_term term, raft_index last)
{
    one_collect(&one);
    one_receive(&one,
                (struct raft_message){
                    .kind = kind, .from = from, .term = term, .prev_index = last, .prev_term = 4});
    one_collect(&one);
    const struct raft_effect *reply = one_sent(
        &one, kind == RAFT_MSG_VOTE ? RAFT_MSG_VOTE_REPLY : RAFT_MSG_PRE_VOTE_REPLY, from, 0);
    REQUIRE(reply != NULL);
    one_persist(&one);
    return !reply->message.reject;
}

/* Lets its timer run out, and grants it the pre-vote of node 2. */
static enum raft_role campaigns(void)
{
    one_advance(&one, 1000);
    one_collect(&one);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_PRE_VOTE_REPLY,
                                            .from = 2,
                                            .term = one.raft.hard.term + 1});
    one_collect(&one);
    return one.raft.role;
}

TEST(it_votes_only_for_the_most_complete_log_once_all_voters_have_told)
{
    start(3, true);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 6, 2));
    EXPECT(!grants(RAFT_MSG_VOTE, 2, 6, 2));
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 6, 3));
    EXPECT(grants(RAFT_MSG_PRE_VOTE, 3, 7, 3));
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 7, 2));
    EXPECT(!grants(RAFT_MSG_VOTE, 2, 7, 2));
    EXPECT(grants(RAFT_MSG_VOTE, 3, 8, 3));
}

TEST(it_does_not_vote_in_a_term_in_which_its_vote_may_be_lost)
{
    start(3, true);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 8, 2));
    EXPECT(one.raft.hard.term == 5); /* Node 3 may be the leader. */
    EXPECT(!grants(RAFT_MSG_VOTE, 3, 7, 2));
    EXPECT(one.raft.hard.term == 8);
    EXPECT(!grants(RAFT_MSG_VOTE, 3, 8, 2));
    EXPECT(grants(RAFT_MSG_VOTE, 3, 9, 2));
}

TEST(it_skips_the_term_of_a_candidacy_that_nobody_remembers)
{
    start(3, true);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 5, 2));
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 5, 2));
    EXPECT(!grants(RAFT_MSG_VOTE, 3, 6, 2));
    EXPECT(grants(RAFT_MSG_VOTE, 3, 7, 2));
    /* A sole voter may have led term 6, and sent entries of it to a learner. */
    start(1, true);
    EXPECT(campaigns() == RAFT_PRE_CANDIDATE && one.raft.hard.term == 6);
    /* Only a later batch has the candidacy, so another cut would make it skip term 7. */
    one_persist(&one);
    EXPECT(one.raft.role == RAFT_CANDIDATE && one.raft.hard.term == 7);
}

TEST(it_stands_only_with_the_most_complete_log_and_a_sole_voter_does_at_once)
{
    start(3, true);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 6, 1));
    EXPECT(campaigns() == RAFT_PRE_CANDIDATE);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 6, 3));
    EXPECT(campaigns() == RAFT_PRE_CANDIDATE);
    /* Node 3 has crashed, and lost what it had not saved. */
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 6, 2));
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 6, 1));
    EXPECT(campaigns() == RAFT_CANDIDATE);
    start(1, true);
    (void)campaigns();
    one_persist(&one);
    one_collect(&one);
    one_persist(&one);
    EXPECT(one.raft.role == RAFT_LEADER && !one.raft.cut.is_up);
}

TEST(a_transfer_of_leadership_does_not_get_around_the_wait)
{
    start(3, true);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5});
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 5});
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE && one.raft.hard.term == 5);
}

TEST(a_waived_voter_is_not_waited_for_whatever_it_has_told)
{
    start(3, true);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 6, 9));
    raft_cut_waive(&one.raft, 3);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 6, 2));
    EXPECT(grants(RAFT_MSG_PRE_VOTE, 2, 7, 2));
    (void)grants(RAFT_MSG_PRE_VOTE, 3, 7, 9);
    EXPECT(grants(RAFT_MSG_VOTE, 2, 7, 2));
}

TEST(the_doubt_ends_when_it_has_stored_what_the_leader_has)
{
    const struct raft_message heartbeat = {
        .kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5, .commit = 2, .index = 4};
    start(3, true);
    one_receive(&one, heartbeat);
    EXPECT(one.raft.commit_index == 0); /* The leader may have replaced these two entries. */
    for (raft_index last = 2; last < 4; last++) {
        one_append(
            &one,
            (struct raft_message){.from = 2, .term = 5, .prev_index = last, .prev_term = last + 2},
            5, 1);
        one_collect(&one);
        one_receive(&one, heartbeat);
        EXPECT(one.raft.cut.is_up);
        one_persist(&one);
        one_receive(&one, heartbeat);
    }
    EXPECT(!one.raft.cut.is_up && one.raft.commit_index == 2);
}

TEST(it_tells_its_log_to_a_stranger_but_not_at_every_request)
{
    start(3, true);
    (void)grants(RAFT_MSG_PRE_VOTE, 7, 6, 9);
    const struct raft_effect *told = one_sent(&one, RAFT_MSG_PRE_VOTE, 7, 0);
    EXPECT(told != NULL && told->message.prev_index == 2);
    (void)grants(RAFT_MSG_PRE_VOTE, 7, 6, 9);
    EXPECT(one_sent(&one, RAFT_MSG_PRE_VOTE, 7, 0) == NULL);
}

TEST(a_quarantined_replica_tells_its_log_and_stands_if_it_is_ahead_of_all)
{
    start(3, false);
    raft_quarantine(&one.raft, true);
    EXPECT(campaigns() == RAFT_FOLLOWER);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 2, 6, 1));
    EXPECT(one_sent(&one, RAFT_MSG_PRE_VOTE, 2, 0) != NULL);
    EXPECT(campaigns() == RAFT_FOLLOWER);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 3, 6, 1));
    EXPECT(campaigns() == RAFT_CANDIDATE);
    EXPECT(grants(RAFT_MSG_PRE_VOTE, 3, 7, 2));
    EXPECT(campaigns() == RAFT_FOLLOWER);
}
