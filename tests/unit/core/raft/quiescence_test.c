/* Quiet groups: when they may be, that they cost nothing then, and what wakes them. */
#include "harness/raft_cluster.h"
#include "harness/raft_one.h"

static struct one one;
static struct cluster cluster;

#define QUIET_AFTER 200

static void reply_to_heartbeats(void)
{
    for (node_id id = 2; id <= 3; id++) {
        one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                                .from = id,
                                                .term = one.raft.hard.term});
    }
}

/* A leader whose followers hold and know everything and answer, for `ms`. */
static void idle(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 10) {
        one_advance(&one, 10);
        one_collect(&one);
        if (one_sent(&one, RAFT_MSG_HEARTBEAT, 2, 0) != NULL && !one.raft.quiet) {
            reply_to_heartbeats();
            one_collect(&one);
        }
    }
}

static void lead(void)
{
    one_start_empty(&one, 3);
    one.raft.config.quiet_after_ms = QUIET_AFTER;
    one_win_and_settle(&one);
    one_collect(&one); /* Tells the commit. */
    reply_to_heartbeats();
}

static void lead_quietly(void)
{
    lead();
    idle(QUIET_AFTER + 100);
    REQUIRE(one.raft.quiet);
}

/* ---- the leader ---- */

TEST(an_idle_leader_says_so_once_and_then_nothing)
{
    lead();
    size_t last_heartbeats = 0;
    for (int i = 0; i < 40; i++) {
        one_advance(&one, 10);
        one_collect(&one);
        const struct raft_effect *heartbeat = one_sent(&one, RAFT_MSG_HEARTBEAT, 2, 0);
        if (heartbeat != NULL && heartbeat->message.quiet) {
            EXPECT(heartbeat->message.commit == one.raft.log.last_index);
            EXPECT(one_sent(&one, RAFT_MSG_HEARTBEAT, 3, 0)->message.quiet);
            last_heartbeats++;
        } else if (heartbeat != NULL) {
            reply_to_heartbeats();
        }
    }
    EXPECT(last_heartbeats == 1 && one.raft.quiet);
    EXPECT(raft_next_deadline(&one.raft) == UINT64_MAX);
    for (int i = 0; i < 100; i++) {
        one_advance(&one, 100);
        one_collect(&one);
        EXPECT(one.count == 0 && one.raft.role == RAFT_LEADER); /* No CheckQuorum either. */
    }
}

TEST(without_the_setting_nobody_is_ever_quiet)
{
    lead();
    one.raft.config.quiet_after_ms = 0;
    idle(5000);
    EXPECT(raft_may_quiesce(&one.raft) && !one.raft.quiet);
    EXPECT(raft_next_deadline(&one.raft) <= one.now_ms + 50);
}

TEST(a_leader_with_something_to_do_is_not_quiet)
{
    lead();
    EXPECT(raft_may_quiesce(&one.raft));
    uint64_t context = 0;
    EXPECT(raft_read_index(&one.raft, &context) == Q_OK); /* A read waits. */
    EXPECT(!raft_may_quiesce(&one.raft));
    lead();
    const raft_index index = one_propose(&one, 10);
    EXPECT(!raft_may_quiesce(&one.raft)); /* Not durable. */
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 2, index);
    EXPECT(one.raft.commit_index == index && !raft_may_quiesce(&one.raft)); /* 3 lacks it. */
    one_ack(&one, 3, index);
    EXPECT(!raft_may_quiesce(&one.raft)); /* 3 does not know the commit. */
    one_collect(&one);
    EXPECT(raft_may_quiesce(&one.raft));
    EXPECT(raft_transfer(&one.raft, one.now_ms, 2) == Q_OK);
    EXPECT(!raft_may_quiesce(&one.raft));
}

TEST(a_leader_that_does_not_hear_a_follower_is_not_quiet)
{
    lead();
    one.raft.config.quiet_after_ms = 1000; /* Above what counts as heard lately. */
    for (int i = 0; i < 100; i++) {
        one_advance(&one, 50);
        one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                                .from = 2,
                                                .term = one.raft.hard.term});
        one_collect(&one);
    }
    EXPECT(one.raft.role == RAFT_LEADER && !one.raft.quiet && !raft_may_quiesce(&one.raft));
}

TEST(late_answers_and_strangers_do_not_wake_a_leader)
{
    lead_quietly();
    reply_to_heartbeats();
    one_ack(&one, 2, one.raft.log.last_index);
    /* Removed, and does not know it. */
    one_receive(&one, (struct raft_message){
                          .kind = RAFT_MSG_PRE_VOTE, .from = 9, .term = one.raft.hard.term + 1});
    one_collect(&one);
    EXPECT(one.raft.quiet && one.count == 0);
}

TEST(a_follower_that_declines_wakes_the_leader)
{
    lead_quietly();
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                            .from = 3,
                                            .term = one.raft.hard.term,
                                            .quiet = true});
    EXPECT(!one.raft.quiet && raft_next_deadline(&one.raft) <= one.now_ms + 50);
    one_collect(&one);
    const struct raft_effect *heartbeat = one_sent(&one, RAFT_MSG_HEARTBEAT, 2, 0);
    EXPECT(heartbeat != NULL && !heartbeat->message.quiet);
}

TEST(a_woken_leader_needs_a_quorum_as_of_now)
{
    lead_quietly();
    one.now_ms += 100000;
    raft_wake(&one.raft, one.now_ms);
    one_advance(&one, 500);
    EXPECT(one.raft.role == RAFT_LEADER);
    one_advance(&one, 100);
    EXPECT(one.raft.role == RAFT_FOLLOWER); /* Nobody answered in election_max_ms. */
    lead_quietly();
    one.now_ms += 100000;
    raft_wake(&one.raft, one.now_ms);
    reply_to_heartbeats();
    one_advance(&one, 600);
    EXPECT(one.raft.role == RAFT_LEADER);
}

TEST(a_proposal_wakes_and_is_replicated)
{
    lead_quietly();
    one.now_ms += 100000;
    raft_wake(&one.raft, one.now_ms);
    const raft_index index = one_propose(&one, 10);
    one_advance(&one, 1);
    EXPECT(one.raft.role == RAFT_LEADER);
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND, 2, 0) != NULL);
    one_persist(&one);
    one_ack(&one, 2, index);
    EXPECT(one.raft.commit_index == index);
    one_collect(&one);
    reply_to_heartbeats();
}

/* ---- a follower ---- */

static struct raft_message last_heartbeat(raft_index commit)
{
    return (struct raft_message){
        .kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1, .commit = commit, .quiet = true};
}

/* A follower of 2 in term 1 with one entry, durable and known to be committed. */
static void follow(void)
{
    one_start_empty(&one, 3);
    one_append(&one, (struct raft_message){.from = 2, .term = 1, .commit = 1}, 1, 1);
    one_collect(&one);
    one_persist(&one);
    one_collect(&one);
}

TEST(a_follower_that_has_everything_stops_its_timer)
{
    follow();
    EXPECT(raft_next_deadline(&one.raft) < UINT64_MAX);
    one_receive(&one, last_heartbeat(1));
    one_collect(&one);
    EXPECT(one.raft.quiet && one.count == 0);
    EXPECT(raft_next_deadline(&one.raft) == UINT64_MAX);
    one_advance(&one, 1000000);
    EXPECT(one.raft.role == RAFT_FOLLOWER && one.raft.leader == 2);
}

TEST(a_follower_that_lacks_something_declines)
{
    follow();
    one_receive(&one, last_heartbeat(0)); /* The leader knows less: a late one. */
    one_collect(&one);
    const struct raft_effect *reply = one_sent(&one, RAFT_MSG_HEARTBEAT_REPLY, 2, 0);
    EXPECT(!one.raft.quiet && reply != NULL && reply->message.quiet);
    /* Its disk is not done. */
    one_append(&one, (struct raft_message){.from = 2, .term = 1, .prev_index = 1, .prev_term = 1},
               1, 1);
    one_collect(&one);
    one_receive(&one, last_heartbeat(2));
    one_collect(&one);
    EXPECT(!one.raft.quiet && one_sent(&one, RAFT_MSG_HEARTBEAT_REPLY, 2, 0)->message.quiet);
}

/* Found by seed 860189: the followers waited for the heartbeats of a leader that was quiet. */
TEST(a_late_copy_of_what_its_leader_said_does_not_wake_a_follower)
{
    follow();
    one_receive(&one, last_heartbeat(1));
    EXPECT(one.raft.quiet);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_APPEND, .from = 2, .term = 1});
    one_collect(&one);
    EXPECT(one.raft.quiet);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1});
    one_collect(&one);
    EXPECT(one.raft.quiet && raft_next_deadline(&one.raft) == UINT64_MAX);
    /* One of now does. */
    one_receive(&one,
                (struct raft_message){
                    .kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1, .commit = 1, .index = 1});
    EXPECT(!one.raft.quiet);
}

/* The heartbeat may be a late one of a leader that is quiet by now. */
TEST(a_follower_that_a_heartbeat_wakes_tells_its_leader)
{
    follow();
    one_receive(&one, last_heartbeat(1));
    const struct raft_message heartbeat = {
        .kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1, .commit = 1, .index = 1};
    for (int i = 0; i < 2; i++) {
        one_receive(&one, heartbeat);
        one_collect(&one);
        EXPECT(one_sent(&one, RAFT_MSG_HEARTBEAT_REPLY, 2, 0)->message.quiet == (i == 0));
    }
}

TEST(who_wakes_a_follower_starts_its_timer_and_nothing_else)
{
    follow();
    one_receive(&one, last_heartbeat(1));
    one.now_ms += 100000;
    raft_wake(&one.raft, one.now_ms);
    EXPECT(raft_next_deadline(&one.raft) >= one.now_ms + 300);
    EXPECT(raft_next_deadline(&one.raft) <= one.now_ms + 600);
    one_advance(&one, 600);
    EXPECT(one.raft.role == RAFT_PRE_CANDIDATE);
}

/* 3 missed the last heartbeat. The leader may not hear 3, so it is woken, and gets time to answer.
 */
TEST(a_quiet_follower_helps_nobody_against_its_leader_at_once)
{
    follow();
    one_receive(&one, last_heartbeat(1));
    one.now_ms += 100000;
    const struct raft_message question = {
        .kind = RAFT_MSG_PRE_VOTE, .from = 3, .term = 2, .prev_index = 1, .prev_term = 1};
    one_receive(&one, question);
    one_collect(&one);
    const struct raft_effect *awake = one_sent(&one, RAFT_MSG_HEARTBEAT_REPLY, one.raft.leader, 0);
    EXPECT(one.count == 1 && awake != NULL && awake->message.quiet && !one.raft.quiet);
    EXPECT(raft_next_deadline(&one.raft) < UINT64_MAX);
    one_advance(&one, 299);
    one_receive(&one, question);
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_PRE_VOTE_REPLY, 3, 0) == NULL);
    one_advance(&one, 1);
    one_receive(&one, question); /* The leader had its time. */
    one_collect(&one);
    EXPECT(one.raft.role != RAFT_FOLLOWER || one_sent(&one, RAFT_MSG_PRE_VOTE_REPLY, 3, 0) != NULL);
}

/* ---- all together ---- */

static void quiet_cluster(void)
{
    struct raft_config config = cluster_config();
    config.quiet_after_ms = QUIET_AFTER;
    cluster_init_config(&cluster, config, 3, 3, 1);
    cluster_run(&cluster, 3000);
    for (node_id id = 1; id <= 3; id++) {
        REQUIRE(cluster_raft(&cluster, id)->quiet);
    }
}

TEST(a_quiet_cluster_costs_nothing_and_works_at_once)
{
    quiet_cluster();
    const node_id leader = cluster_leader(&cluster);
    const raft_term term = cluster_raft(&cluster, leader)->hard.term;
    for (int i = 0; i < 1000; i++) {
        cluster_advance(&cluster, 50);
        cluster_collect_all(&cluster);
        EXPECT(cluster.packet_count == 0);
    }
    raft_index index = 0;
    EXPECT(cluster_propose(&cluster, leader, &index) == Q_OK);
    EXPECT(cluster_read(&cluster, leader) == Q_OK);
    cluster_settle(&cluster); /* No time passes. */
    EXPECT(cluster_raft(&cluster, leader)->commit_index == index);
    EXPECT(cluster.nodes[leader].reads_served == 1);
    cluster_run(&cluster, 3000);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(cluster_raft(&cluster, id)->quiet && cluster_raft(&cluster, id)->hard.term == term);
    }
    cluster_deinit(&cluster);
}

TEST(a_lost_last_heartbeat_costs_no_election)
{
    struct raft_config config = cluster_config();
    config.quiet_after_ms = QUIET_AFTER;
    cluster_init_config(&cluster, config, 3, 3, 1);
    cluster_run(&cluster, 1000);
    node_id leader = cluster_leader(&cluster);
    raft_index index = 0;
    EXPECT(cluster_propose(&cluster, leader, &index) == Q_OK);
    cluster_run(&cluster, 60);
    const raft_term term = cluster_raft(&cluster, leader)->hard.term;
    const node_id victim = leader == 3 ? 2 : 3;
    bool lost = false;
    for (int i = 0; i < 400; i++) {
        cluster_advance(&cluster, 5);
        cluster_collect_all(&cluster);
        for (size_t at = cluster.packet_count; at > 0 && !lost; at--) {
            const struct raft_message *message = &cluster.packets[at - 1].message;
            if (message->kind == RAFT_MSG_HEARTBEAT && message->quiet && message->to == victim) {
                cluster_drop(&cluster, at - 1);
                lost = true;
            }
        }
        cluster_settle(&cluster);
    }
    cluster_run(&cluster, 3000);
    EXPECT(lost && cluster_leader(&cluster) == leader);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(cluster_raft(&cluster, id)->quiet && cluster_raft(&cluster, id)->hard.term == term);
    }
    cluster_deinit(&cluster);
}

TEST(when_a_quiet_leader_dies_its_followers_elect_once_they_are_told)
{
    quiet_cluster();
    const node_id dead = cluster_leader(&cluster);
    cluster_crash(&cluster, dead);
    cluster_run(&cluster, 3000); /* The fixture watches the node, as the node will. */
    EXPECT(cluster_leader(&cluster) != NODE_NONE && cluster_leader(&cluster) != dead);
    cluster_restart(&cluster, dead);
    cluster_run(&cluster, 3000);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(cluster_raft(&cluster, id)->quiet);
    }
    cluster_deinit(&cluster);
}
