/* What binds a replica that was taken away with its log and is added again. */
#include "harness/raft_one.h"

static struct one one;

/* Replica 1 of three: an empty log, and what it promised before. */
static void start_bound(raft_term term, raft_index index)
{
    const struct raft_config config = one_config();
    struct raft_configuration members;
    raft_configuration_first(&members, 3);
    memset(&one, 0, sizeof one);
    one.now_ms = 1000;
    raft_init(&one.raft, &config, &members, one.slots, ONE_SLOTS,
              (struct raft_hard_state){.term = 5, .vote = 2});
    raft_recover_promise(&one.raft, term, index);
    raft_recovered(&one.raft, one.now_ms, 0);
}

/* What it answers to a candidate of that term whose log ends so. */
static bool grants(enum raft_message_kind kind,
                   raft_term term,
                   raft_term last_term,
                   raft_index last)
{
    one_advance(&one, 5000); /* No leader is heard. */
    one_collect(&one);
    one_receive(
        &one,
        (struct raft_message){
            .kind = kind, .from = 3, .term = term, .prev_index = last, .prev_term = last_term});
    one_persist(&one);
    one_collect(&one);
    const struct raft_effect *reply =
        one_sent(&one, kind == RAFT_MSG_VOTE ? RAFT_MSG_VOTE_REPLY : RAFT_MSG_PRE_VOTE_REPLY, 3, 0);
    REQUIRE(reply != NULL);
    return !reply->message.reject;
}

TEST(who_lacks_what_was_promised_gets_no_vote)
{
    start_bound(4, 100);
    EXPECT(!grants(RAFT_MSG_PRE_VOTE, 6, 4, 99));
    EXPECT(!grants(RAFT_MSG_VOTE, 6, 4, 99));
    EXPECT(!grants(RAFT_MSG_VOTE, 7, 3, 200));
    EXPECT(!grants(RAFT_MSG_VOTE, 8, 0, 0)); /* As empty as this log. */
    EXPECT(grants(RAFT_MSG_PRE_VOTE, 9, 4, 100));
    EXPECT(grants(RAFT_MSG_VOTE, 9, 4, 100));
    start_bound(4, 100);
    EXPECT(grants(RAFT_MSG_VOTE, 6, 5, 1));
}

TEST(the_vote_of_the_term_is_kept)
{
    start_bound(4, 100);
    EXPECT(!grants(RAFT_MSG_VOTE, 5, 5, 200)); /* Voted for 2. */
}

TEST(who_lacks_it_itself_does_not_stand)
{
    start_bound(4, 100);
    one_advance(&one, 5000);
    one_collect(&one);
    EXPECT(one.raft.role == RAFT_FOLLOWER && one.count == 0);
    EXPECT(raft_next_deadline(&one.raft) == UINT64_MAX);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5});
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 5});
    EXPECT(one.raft.role == RAFT_FOLLOWER);
    start_bound(0, 0);
    one_advance(&one, 5000);
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
}

TEST(a_promise_ends_when_what_is_durable_keeps_it)
{
    start_bound(4, 3);
    one_append(&one, (struct raft_message){.from = 2, .term = 5}, 4, 2);
    one_collect(&one);
    one_persist(&one);
    EXPECT(one.raft.promised_term == 4 && one.raft.promised_index == 3); /* One short. */
    one_append(&one, (struct raft_message){.from = 2, .term = 5, .prev_index = 2, .prev_term = 4},
               4, 1);
    one_collect(&one);
    EXPECT(one.raft.promised_term == 4);                 /* Not durable yet, ... */
    EXPECT(raft_next_deadline(&one.raft) != UINT64_MAX); /* ... but here. */
    one_persist(&one);
    EXPECT(one.raft.promised_term == 0 && one.raft.promised_index == 0);
    start_bound(4, 300);
    one_append(&one, (struct raft_message){.from = 2, .term = 5}, 5, 1); /* A later term. */
    one_collect(&one);
    one_persist(&one);
    EXPECT(one.raft.promised_term == 0);
}

TEST(a_snapshot_keeps_a_promise_when_it_goes_far_enough)
{
    struct raft_configuration members;
    raft_configuration_first(&members, 3);
    start_bound(4, 100);
    EXPECT(raft_restore(&one.raft, 99, 4, &members));
    EXPECT(one.raft.promised_index == 100);
    EXPECT(raft_restore(&one.raft, 100, 4, &members));
    EXPECT(one.raft.promised_index == 0);
}

TEST(a_promise_of_a_later_term_than_the_hard_state_raises_it)
{
    start_bound(7, 3);
    EXPECT(one.raft.hard.term == 7 && one.raft.hard.vote == NODE_NONE);
    raft_check(&one.raft);
}

/* ---- the leader's side ---- */

static uint8_t payloads[8][RAFT_CONFIGURATION_SIZE_MAX];
static size_t payload_count;

/* Learner 4 comes, or goes. */
static raft_index change(bool with_learner)
{
    struct raft_configuration target;
    raft_configuration_first(&target, 3);
    if (with_learner) {
        target.learner_count = 1;
        target.learners[0] = 4;
    }
    REQUIRE(payload_count < sizeof payloads / sizeof payloads[0]);
    struct writer w = writer_of(payloads[payload_count++], sizeof payloads[0]);
    raft_index index = 0;
    REQUIRE(raft_propose_configuration(&one.raft, 1, &target, &w, &index) == Q_OK);
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 2, index);
    one_collect(&one);
    return index;
}

TEST(what_was_acknowledged_before_a_removal_does_not_count_after_it)
{
    payload_count = 0;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const raft_index added = change(true);
    const struct raft_message early = {.kind = RAFT_MSG_APPEND_REPLY,
                                       .from = 4,
                                       .term = one.raft.hard.term,
                                       .index = added,
                                       .session = added};
    one_receive(&one, early);
    EXPECT(raft_progress_of(&one.raft, 4)->match_index == added);
    (void)change(false);
    const raft_index again = change(true);
    EXPECT(raft_progress_of(&one.raft, 4)->match_index == 0);
    one_receive(&one, early); /* It was late. */
    EXPECT(raft_progress_of(&one.raft, 4)->match_index == 0);
    struct raft_message now = early;
    now.session = again;
    one_receive(&one, now);
    EXPECT(raft_progress_of(&one.raft, 4)->match_index == added);
}

/* A node that was behind with the map has retired it while it was a member. */
TEST(a_follower_that_lost_what_it_acknowledged_is_sent_all_of_it_again)
{
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const raft_index last = one_propose(&one, 10);
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 2, last);
    one_ack(&one, 3, last);
    one_collect(&one);
    EXPECT(one.raft.commit_index == last && raft_progress_of(&one.raft, 3)->match_index == last);
    raft_peer_unreachable(&one.raft, 3);
    one_collect(&one);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_APPEND_REPLY,
                                            .from = 3,
                                            .term = one.raft.hard.term,
                                            .index = last,
                                            .reject = true});
    EXPECT(raft_progress_of(&one.raft, 3)->match_index == 0);
    EXPECT(one.raft.commit_index == last);
    one_collect(&one);
    const struct raft_effect *again = one_sent(&one, RAFT_MSG_APPEND, 3, 0);
    EXPECT(again != NULL && again->message.prev_index == 0 && again->last == last);
}

TEST(a_follower_says_which_session_it_answers)
{
    one_start_empty(&one, 3);
    one_append(&one, (struct raft_message){.from = 2, .term = 5, .session = 7}, 5, 1);
    one_collect(&one);
    one_persist(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND_REPLY, 2, 0)->message.session == 7);
    one_append(
        &one,
        (struct raft_message){.from = 2, .term = 5, .prev_index = 9, .prev_term = 5, .session = 8},
        5, 1);
    one_collect(&one);
    const struct raft_effect *refused = one_sent(&one, RAFT_MSG_APPEND_REPLY, 2, 0);
    EXPECT(refused->message.reject && refused->message.session == 8);
}
