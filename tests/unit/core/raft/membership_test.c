/* Changes of membership (chapter 4 of the dissertation), one rule at a time, on one replica. */
#include "harness/raft_one.h"

#include <string.h>

static struct one one;
static uint8_t memory[8][RAFT_CONFIGURATION_SIZE_MAX];
static size_t used;

static struct raft_configuration members(size_t voters, node_id learner)
{
    struct raft_configuration c;
    raft_configuration_first(&c, voters);
    if (learner != NODE_NONE) {
        c.learners[c.learner_count++] = learner;
    }
    return c;
}

static int propose(const struct raft_configuration *target, raft_index *out_index)
{
    REQUIRE(used < sizeof memory / sizeof memory[0]);
    struct writer w = writer_of(memory[used++], sizeof memory[0]);
    return raft_propose_configuration(&one.raft, 1, target, &w, out_index);
}

static raft_index must_propose(const struct raft_configuration *target)
{
    raft_index index = 0;
    REQUIRE(propose(target, &index) == Q_OK);
    return index;
}

/* Everything goes out, is durable here, and is acknowledged by `from`, who holds all of it. */
static void save_and_ack(node_id from)
{
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, from, one.raft.log.last_index);
    one_collect(&one);
}

/* Leader 1 of voters 1..3, its no-op committed; learner 4 has all of the log. */
static void lead_with_learner(void)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const struct raft_configuration with_learner = members(3, 4);
    (void)must_propose(&with_learner);
    save_and_ack(2);
    one_ack(&one, 4, one.raft.log.last_index);
    one_collect(&one);
    REQUIRE(one.raft.commit_index == one.raft.log.last_index);
}

/* What a leader would send: an entry of a configuration, at prev_index + 1. */
static void append_configuration(const struct raft_configuration *c, struct raft_message message)
{
    REQUIRE(used < sizeof memory / sizeof memory[0]);
    struct writer w = writer_of(memory[used], sizeof memory[0]);
    raft_configuration_encode(c, &w);
    const struct raft_entry entry = {.term = message.term,
                                     .hlc = 1000 + message.prev_index,
                                     .kind = RAFT_ENTRY_CONFIG,
                                     .payload = bytes_of(memory[used++], writer_size(&w))};
    message.kind = RAFT_MSG_APPEND;
    message.to = 1;
    message.entry_count = 1;
    raft_receive(&one.raft, one.now_ms, &message, &entry);
}

/* ---- proposing ---- */

TEST(only_a_leader_changes_members)
{
    used = 0;
    one_start_empty(&one, 3);
    const struct raft_configuration target = members(3, 4);
    raft_index index = 77;
    EXPECT(propose(&target, &index) == Q_ENOTLEADER && index == 77);
}

/* raft-dev, July 2015: before an entry of its term is committed a leader may not know what is. */
TEST(no_change_before_the_first_commit_of_the_term)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win(&one);
    const struct raft_configuration target = members(3, 4);
    raft_index index = 0;
    EXPECT(propose(&target, &index) == Q_EUNAVAILABLE);
    EXPECT(one.raft.log.last_index == 1 && one.raft.progress_count == 3);
    save_and_ack(2);
    EXPECT(propose(&target, &index) == Q_OK && index == 2);
}

TEST(one_change_at_a_time)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const struct raft_configuration first = members(3, 4);
    const struct raft_configuration second = members(3, 5);
    raft_index index = 0;
    (void)must_propose(&first);
    EXPECT(propose(&second, &index) == Q_EPENDING);
    save_and_ack(2);
    EXPECT(propose(&second, &index) == Q_OK);
}

TEST(no_change_while_leadership_is_transferred_nor_to_what_is)
{
    lead_with_learner();
    const struct raft_configuration same = members(3, 4);
    const struct raft_configuration none = {0};
    const struct raft_configuration target = members(3, NODE_NONE);
    raft_index index = 0;
    EXPECT(propose(&same, &index) == Q_EEXIST);
    EXPECT(propose(&none, &index) == Q_EINVAL);
    EXPECT(raft_transfer(&one.raft, one.now_ms, 2) == Q_OK);
    EXPECT(propose(&target, &index) == Q_EBUSY);
}

TEST(a_lagging_learner_may_trade_places_with_a_voter_that_no_commit_needs)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win(&one);
    save_and_ack(2);
    const struct raft_configuration with_learner = members(3, 4);
    (void)must_propose(&with_learner);
    save_and_ack(2);
    const struct raft_configuration refused[] = {
        {.voters = {1, 3, 4}, .voter_count = 3, .learners = {2}, .learner_count = 1},
        {.voters = {1, 2, 5}, .voter_count = 3, .learners = {3}, .learner_count = 1},
        {.voters = {1, 2, 4}, .voter_count = 3, .learners = {5}, .learner_count = 1},
        {.voters = {1, 2, 4}, .voter_count = 3}};
    raft_index index = 0;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        EXPECT(propose(&refused[i], &index) == Q_ELAGGING);
    }
    const struct raft_configuration exchanged = {
        .voters = {1, 2, 4}, .voter_count = 3, .learners = {3}, .learner_count = 1};
    index = must_propose(&exchanged);
    save_and_ack(2);
    EXPECT(one.raft.commit_index >= index);
}

TEST(half_of_the_voters_are_too_few_for_an_exchange)
{
    used = 0;
    one_start_empty(&one, 4);
    one_win(&one);
    save_and_ack(2);
    save_and_ack(3);
    const struct raft_configuration with_learner = members(4, 5);
    (void)must_propose(&with_learner);
    save_and_ack(2);
    save_and_ack(3);
    const struct raft_configuration exchanged = {
        .voters = {1, 2, 4, 5}, .voter_count = 4, .learners = {3}, .learner_count = 1};
    raft_index index = 0;
    EXPECT(propose(&exchanged, &index) == Q_ELAGGING);
    save_and_ack(4);
    EXPECT(propose(&exchanged, &index) == Q_OK);
}

TEST(a_new_voter_must_have_caught_up_as_a_learner)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    struct raft_configuration target = members(4, NODE_NONE);
    raft_index index = 0;
    EXPECT(propose(&target, &index) == Q_ELAGGING); /* Not even a learner. */
    const struct raft_configuration with_learner = members(3, 4);
    (void)must_propose(&with_learner);
    save_and_ack(2);
    EXPECT(propose(&target, &index) == Q_ELAGGING); /* Nothing heard of it. */
    one_ack(&one, 4, one.raft.log.last_index);
    EXPECT(propose(&target, &index) == Q_OK);
}

/* ---- learners ---- */

TEST(a_newcomer_begins_with_a_snapshot_and_one_of_the_first_with_the_log)
{
    used = 0;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const struct raft_configuration target = members(3, 4);
    (void)must_propose(&target);
    one_collect(&one);
    /* It is probed at the end of the log, refuses, and holds nothing. */
    const struct raft_effect *probe = one_sent(&one, RAFT_MSG_APPEND, 4, 0);
    EXPECT(probe != NULL && probe->message.prev_index == 2);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_APPEND_REPLY,
                                            .from = 4,
                                            .term = one.raft.hard.term,
                                            .index = 2,
                                            .session = probe->message.session,
                                            .reject = true});
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND, 4, 0) == NULL);
    const struct raft_effect *snapshot = one_effect(&one, RAFT_EFFECT_SNAPSHOT);
    EXPECT(snapshot != NULL && snapshot->to == 4 && snapshot->index == one.raft.applied_index);
}

TEST(learners_are_sent_to_and_not_counted)
{
    lead_with_learner();
    const raft_index index = one_propose(&one, 10);
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND, 4, 0) != NULL);
    one_persist(&one);
    one_ack(&one, 4, index);
    EXPECT(one.raft.commit_index == index - 1); /* One of three voters, and a learner. */
    one_ack(&one, 3, index);
    EXPECT(one.raft.commit_index == index);
}

TEST(learners_confirm_no_read_and_keep_no_leader)
{
    lead_with_learner();
    uint64_t context = 0;
    EXPECT(raft_read_index(&one.raft, &context) == Q_OK);
    one_collect(&one);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                            .from = 4,
                                            .term = one.raft.hard.term,
                                            .context = context});
    one_collect(&one);
    EXPECT(one_effect(&one, RAFT_EFFECT_READ) == NULL);
    for (int i = 0; i < 30 && one.raft.role == RAFT_LEADER; i++) {
        one_advance(&one, 50);
        one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                                .from = 4,
                                                .term = one.raft.hard.term});
    }
    EXPECT(one.raft.role == RAFT_FOLLOWER); /* CheckQuorum. */
}

TEST(a_learner_votes_when_asked_and_never_asks)
{
    const struct raft_configuration c = {
        .voter_count = 1, .voters = {2}, .learner_count = 1, .learners = {1}};
    const struct raft_config config = one_config();
    memset(&one, 0, sizeof one);
    one.now_ms = 1000;
    raft_init(&one.raft, &config, &c, one.slots, ONE_SLOTS, (struct raft_hard_state){0});
    raft_recovered(&one.raft, one.now_ms, 0);
    EXPECT(raft_next_deadline(&one.raft) == UINT64_MAX);
    one_advance(&one, 10000);
    one_collect(&one);
    EXPECT(one.count == 0 && one.raft.role == RAFT_FOLLOWER);
    /* Replica 3 is none of the voters we know: it may know better. */
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE, .from = 3, .term = 5});
    one_collect(&one);
    const struct raft_effect *vote = one_sent(&one, RAFT_MSG_VOTE_REPLY, 3, 0);
    EXPECT(vote != NULL && !vote->message.reject && vote->after_save > 0);
    /* It leads now, and says so. */
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 3, .term = 5});
    EXPECT(one.raft.leader == 3);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_TIMEOUT_NOW, .from = 3, .term = 5});
    EXPECT(one.raft.role == RAFT_FOLLOWER);
}

TEST(leadership_is_handed_to_voters_only)
{
    lead_with_learner();
    EXPECT(raft_transfer(&one.raft, one.now_ms, 4) == Q_EINVAL);
    EXPECT(raft_transfer(&one.raft, one.now_ms, 9) == Q_EINVAL);
    /* Voter 3 is to become a learner: no more. */
    struct raft_configuration target = members(2, 3);
    (void)must_propose(&target);
    EXPECT(raft_transfer(&one.raft, one.now_ms, 3) == Q_EINVAL);
    EXPECT(raft_transfer(&one.raft, one.now_ms, 2) == Q_OK);
}

/* What was acknowledged before counts after (willemt/raft bd54c09). */
TEST(a_promoted_learner_keeps_what_it_acknowledged)
{
    lead_with_learner();
    const raft_index held = raft_progress_of(&one.raft, 4)->match_index;
    const struct raft_configuration target = members(4, NODE_NONE);
    (void)must_propose(&target);
    EXPECT(held > 0 && raft_progress_of(&one.raft, 4)->match_index == held);
    EXPECT(raft_progress_of(&one.raft, 4)->state == RAFT_REPLICATE);
}

/* ---- joint configurations ---- */

TEST(a_joint_configuration_commits_by_both_majorities_and_is_left_by_itself)
{
    lead_with_learner();
    /* From 1 2 3 to 1 2 4; 3 becomes a learner. */
    struct raft_configuration target = members(2, 3);
    target.voters[target.voter_count++] = 4;
    const raft_index joint = must_propose(&target);
    raft_index index = 0;
    EXPECT(raft_configuration_is_joint(&one.raft.configuration));
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 3, joint); /* 1 and 3: a majority of the old voters only. */
    EXPECT(one.raft.commit_index == joint - 1);
    one_ack(&one, 4, joint); /* 1 and 4: of the new. */
    EXPECT(one.raft.commit_index == joint);
    EXPECT(propose(&target, &index) == Q_EJOINT);
    one_collect(&one);
    EXPECT(one.raft.log.last_index == joint + 1);
    EXPECT(raft_log_at(&one.raft.log, joint + 1)->kind == RAFT_ENTRY_LEAVE);
    EXPECT(raft_log_at(&one.raft.log, joint + 1)->payload.size == 0);
    EXPECT(raft_configuration_equal(&one.raft.configuration, &target));
    EXPECT(propose(&target, &index) == Q_EPENDING);
    one_persist(&one);
    one_ack(&one, 3, joint + 1); /* A learner by now. */
    EXPECT(one.raft.commit_index == joint);
    one_ack(&one, 2, joint + 1);
    EXPECT(one.raft.commit_index == joint + 1);
}

TEST(joint_voters_of_both_halves_elect)
{
    /* A follower whose log ends with a joint configuration: 1 2 3 -> 1 4 5. */
    used = 0;
    one_start_empty(&one, 3);
    struct raft_configuration joint = members(3, NODE_NONE);
    memcpy(joint.old_voters, joint.voters, sizeof joint.voters);
    joint.old_voter_count = 3;
    joint.voters[1] = 4;
    joint.voters[2] = 5;
    append_configuration(&joint, (struct raft_message){.from = 2, .term = 1});
    one_collect(&one);
    one_persist(&one);
    EXPECT(raft_configuration_equal(&one.raft.configuration, &joint)); /* Uncommitted, in force. */
    one_advance(&one, 1000);
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
    one_collect(&one);
    for (node_id id = 2; id <= 5; id++) {
        EXPECT(one_sent(&one, RAFT_MSG_PRE_VOTE, id, 0) != NULL);
    }
    const struct raft_message yes = {.kind = RAFT_MSG_PRE_VOTE_REPLY, .term = 2};
    struct raft_message reply = yes;
    reply.from = 2;
    one_receive(&one, reply);
    reply.from = 3;
    one_receive(&one, reply);
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE); /* All old voters; of the new ones only itself. */
    reply.from = 5;
    one_receive(&one, reply);
    EXPECT(one.raft.role == RAFT_CANDIDATE);
}

TEST(a_new_leader_leaves_the_joint_configuration_it_finds)
{
    used = 0;
    one_start_empty(&one, 3);
    struct raft_configuration joint = members(2, NODE_NONE);
    joint.old_voter_count = 3;
    memcpy(joint.old_voters, (node_id[]){1, 2, 3}, 3 * sizeof(node_id));
    append_configuration(&joint, (struct raft_message){.from = 2, .term = 1});
    one_collect(&one);
    one_persist(&one);
    one_win(&one);
    one_persist(&one);
    EXPECT(one.raft.log.last_index == 2); /* The no-op. */
    one_ack(&one, 2, 2);
    EXPECT(one.raft.commit_index == 2);
    one_collect(&one);
    EXPECT(one.raft.log.last_index == 3);
    EXPECT(raft_log_at(&one.raft.log, 3)->kind == RAFT_ENTRY_LEAVE);
}

/* ---- removal ---- */

static void remove_myself(void)
{
    lead_with_learner();
    /* 1 2 3 -> 2 3 4. */
    struct raft_configuration target = {.voter_count = 3, .voters = {2, 3, 4}};
    const raft_index joint = must_propose(&target);
    one_collect(&one);
    one_persist(&one);
    for (node_id id = 2; id <= 4; id++) {
        one_ack(&one, id, joint);
    }
    one_collect(&one);
    REQUIRE(one.raft.configuration_index == joint + 1);
}

TEST(a_removed_leader_goes_on_until_that_is_committed_and_tells_so_first)
{
    remove_myself();
    EXPECT(one.raft.role == RAFT_LEADER && one.raft.progress_count == 3);
    const raft_index last = one.raft.log.last_index;
    one_persist(&one);
    one_ack(&one, 2, last);
    one_collect(&one);
    EXPECT(one.raft.role == RAFT_LEADER); /* One of three: it does not count itself. */
    one_ack(&one, 3, last);
    one_collect(&one);
    EXPECT(one.raft.commit_index == last && one.raft.role == RAFT_FOLLOWER);
    const struct raft_effect *told = one_sent(&one, RAFT_MSG_APPEND, 2, 0);
    EXPECT(told != NULL && told->message.commit == last);
    EXPECT(one_sent(&one, RAFT_MSG_TIMEOUT_NOW, 0, 0) != NULL); /* Somebody takes over at once. */
    EXPECT(one_effect(&one, RAFT_EFFECT_ROLE) != NULL);
    one_advance(&one, 100000);
    EXPECT(one.raft.role == RAFT_FOLLOWER && raft_next_deadline(&one.raft) == UINT64_MAX);
}

/* The voters that remain may not have the entry, and then they need this one's vote, which they do
 * not get because its log is longer: only it can win. */
TEST(who_is_removed_by_an_uncommitted_entry_still_campaigns)
{
    remove_myself();
    raft_tick(&one.raft, one.now_ms += 700);
    raft_tick(&one.raft, one.now_ms += 700);
    EXPECT(one.raft.role == RAFT_FOLLOWER); /* CheckQuorum. */
    EXPECT(raft_next_deadline(&one.raft) != UINT64_MAX);
    one_collect(&one);
    one_persist(&one);
    one_advance(&one, 1000);
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
    const raft_term term = one.raft.hard.term + 1;
    one_receive(&one,
                (struct raft_message){.kind = RAFT_MSG_PRE_VOTE_REPLY, .from = 2, .term = term});
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE); /* One of the three voters. */
    one_receive(&one,
                (struct raft_message){.kind = RAFT_MSG_PRE_VOTE_REPLY, .from = 3, .term = term});
    EXPECT(one.raft.role == RAFT_CANDIDATE);
    one_collect(&one);
    one_persist(&one);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE_REPLY, .from = 2, .term = term});
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE_REPLY, .from = 3, .term = term});
    EXPECT(one.raft.role == RAFT_LEADER);
    one_collect(&one);
    one_ack(&one, 2, one.raft.log.last_index);
    one_ack(&one, 3, one.raft.log.last_index);
    one_collect(&one);
    EXPECT(one.raft.role == RAFT_FOLLOWER && raft_next_deadline(&one.raft) == UINT64_MAX);
}

/* PreVote and the live leader (sections 4.2.3 and 9.6) keep a removed replica harmless. */
TEST(a_removed_replica_deposes_nobody)
{
    lead_with_learner();
    const struct raft_configuration target = members(2, NODE_NONE);
    (void)must_propose(&target);
    save_and_ack(2);
    save_and_ack(2);
    EXPECT(one.raft.progress_count == 2 && one.raft.commit_index == one.raft.log.last_index);
    const raft_term term = one.raft.hard.term;
    one_receive(&one,
                (struct raft_message){.kind = RAFT_MSG_PRE_VOTE, .from = 3, .term = term + 1});
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE, .from = 3, .term = term + 1});
    one_collect(&one);
    EXPECT(one.count == 0 && one.raft.role == RAFT_LEADER && one.raft.hard.term == term);
    /* Its late acknowledgements count for nothing. */
    const raft_index index = one_propose(&one, 10);
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 3, index);
    one_ack(&one, 4, index);
    EXPECT(one.raft.commit_index == index - 1);
}

/* ---- what is in force ---- */

TEST(a_cut_tail_takes_its_configuration_along)
{
    used = 0;
    one_start_empty(&one, 3);
    const struct raft_configuration first = members(3, 4);
    const struct raft_configuration second = members(3, 5);
    append_configuration(&first, (struct raft_message){.from = 2, .term = 1});
    append_configuration(
        &second, (struct raft_message){.from = 2, .term = 1, .prev_index = 1, .prev_term = 1});
    EXPECT(raft_configuration_equal(&one.raft.configuration, &second));
    one_append(&one, (struct raft_message){.from = 3, .term = 2, .prev_index = 1, .prev_term = 1},
               2, 1);
    EXPECT(raft_configuration_equal(&one.raft.configuration, &first));
    EXPECT(one.raft.configuration_index == 1 && one.raft.progress_count == 4);
    one_append(&one, (struct raft_message){.from = 2, .term = 3}, 3, 1);
    EXPECT(raft_configuration_equal(&one.raft.configuration, &one.raft.base));
    EXPECT(one.raft.configuration_index == 0 && one.raft.progress_count == 3);
}

TEST(compaction_moves_the_base_along)
{
    lead_with_learner();
    const struct raft_configuration without = members(3, NODE_NONE);
    const struct raft_configuration with = members(3, 4);
    const raft_index index = must_propose(&without);
    save_and_ack(2);
    raft_compact(&one.raft, index - 1);
    EXPECT(raft_configuration_equal(&one.raft.base, &with));
    EXPECT(raft_configuration_equal(&one.raft.configuration, &without));
    raft_compact(&one.raft, index);
    EXPECT(raft_configuration_equal(&one.raft.base, &without));
    EXPECT(raft_configuration_equal(&one.raft.configuration, &without));
    raft_check(&one.raft);
}

TEST(a_snapshot_brings_its_configuration_and_a_kept_tail_a_newer_one)
{
    used = 0;
    one_start_empty(&one, 3);
    const struct raft_configuration in_snapshot = members(2, 4);
    const struct raft_configuration in_tail = members(3, 5);
    EXPECT(raft_restore(&one.raft, 10, 3, &in_snapshot));
    EXPECT(raft_configuration_equal(&one.raft.base, &in_snapshot));
    EXPECT(raft_configuration_equal(&one.raft.configuration, &in_snapshot));
    raft_check(&one.raft);
    one_append(&one, (struct raft_message){.from = 2, .term = 3, .prev_index = 10, .prev_term = 3},
               3, 1);
    append_configuration(
        &in_tail, (struct raft_message){.from = 2, .term = 3, .prev_index = 11, .prev_term = 3});
    EXPECT(raft_restore(&one.raft, 11, 3, &in_snapshot)); /* The log holds 11: 12 stays. */
    EXPECT(raft_configuration_equal(&one.raft.base, &in_snapshot));
    EXPECT(raft_configuration_equal(&one.raft.configuration, &in_tail));
    raft_check(&one.raft);
}

TEST(who_knows_no_members_takes_a_snapshot_and_no_log_from_its_beginning)
{
    const struct raft_configuration none = {0};
    const struct raft_configuration told = {
        .voter_count = 1, .voters = {2}, .learner_count = 1, .learners = {1}};
    const struct raft_config config = one_config();
    memset(&one, 0, sizeof one);
    one.now_ms = 1000;
    raft_init(&one.raft, &config, &none, one.slots, ONE_SLOTS, (struct raft_hard_state){0});
    raft_recovered(&one.raft, one.now_ms, 0);
    one_append(&one, (struct raft_message){.from = 2, .term = 1}, 1, 1);
    EXPECT(one.raft.log.last_index == 0 && one.raft.leader == 2);
    one_append(&one, (struct raft_message){.from = 2, .term = 1, .prev_index = 3, .prev_term = 1},
               1, 1);
    one_collect(&one);
    const struct raft_effect *refused = one_sent(&one, RAFT_MSG_APPEND_REPLY, 2, 0);
    EXPECT(refused != NULL && refused->message.reject && refused->message.hint_index == 0);
    EXPECT(raft_restore(&one.raft, 3, 1, &told));
    one_append(&one, (struct raft_message){.from = 2, .term = 1, .prev_index = 3, .prev_term = 1},
               1, 1);
    EXPECT(one.raft.log.last_index == 4);
    one_collect(&one);
}

TEST(the_configuration_at_an_index_is_that_of_the_entries_up_to_it)
{
    lead_with_learner();
    struct raft_configuration target = members(2, 3);
    target.voters[target.voter_count++] = 4;
    const raft_index joint = must_propose(&target);
    save_and_ack(2);
    one_ack(&one, 4, joint);
    one_collect(&one);
    EXPECT(one.raft.log.last_index == joint + 1);
    const struct raft_configuration first = members(3, NODE_NONE);
    const struct raft_configuration with = members(3, 4);
    struct raft_configuration at;
    EXPECT(raft_configuration_at(&one.raft, 0, &at) == 0 && raft_configuration_equal(&at, &first));
    EXPECT(raft_configuration_at(&one.raft, 1, &at) == 0 && raft_configuration_equal(&at, &first));
    EXPECT(raft_configuration_at(&one.raft, 2, &at) == 2 && raft_configuration_equal(&at, &with));
    EXPECT(raft_configuration_at(&one.raft, joint, &at) == joint &&
           raft_configuration_is_joint(&at));
    EXPECT(raft_configuration_at(&one.raft, joint + 1, &at) == joint + 1 &&
           raft_configuration_equal(&at, &target));
}
