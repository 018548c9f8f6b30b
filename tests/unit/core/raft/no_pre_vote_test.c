/* core/raft with pre-vote switched off, on some replicas or on all. */
#include "base/err.h"
#include "core/raft/timer.h"
#include "harness/raft_cluster.h"
#include "harness/raft_one.h"

static struct cluster cluster_memory;

/* Three replicas that follow one leader. Returns that leader. */
static node_id start_three(struct cluster *cluster, struct raft_config config)
{
    cluster_init_config(cluster, config, 3, 3, 7);
    cluster_run(cluster, 3000);
    const node_id leader = cluster_leader(cluster);
    REQUIRE(leader != NODE_NONE);
    return leader;
}

static void commit_one(struct cluster *cluster)
{
    const node_id leader = cluster_leader(cluster);
    raft_index index = 0;
    REQUIRE(leader != NODE_NONE);
    REQUIRE(cluster_propose(cluster, leader, &index) == Q_OK);
    cluster_run(cluster, 200);
    REQUIRE(cluster->committed_to >= index);
}

TEST(a_cut_off_replica_raises_its_term_only_while_pre_vote_is_off)
{
    struct cluster *cluster = &cluster_memory;
    const node_id alone = start_three(cluster, cluster_config()) % 3 + 1;
    struct raft *raft = cluster_raft(cluster, alone);
    const raft_term term = raft->hard.term;
    const uint64_t period_ms = 5 * (uint64_t)raft->config.election_max_ms;
    cluster_isolate(cluster, alone, true);
    cluster_run(cluster, period_ms);
    EXPECT(raft->role == RAFT_PRE_CANDIDATE && raft->hard.term == term);
    raft_skip_pre_vote(raft, true);
    cluster_run(cluster, period_ms);
    EXPECT(raft->role == RAFT_CANDIDATE && raft->hard.term >= term + 4);
    const raft_term raised = raft->hard.term;
    raft_skip_pre_vote(raft, false);
    cluster_run(cluster, period_ms);
    EXPECT(raft->role == RAFT_PRE_CANDIDATE && raft->hard.term == raised);
    cluster_deinit(cluster);
}

TEST(a_replica_that_returns_with_a_higher_term_rejoins_and_loses_no_entry)
{
    struct cluster *cluster = &cluster_memory;
    for (int variant = 0; variant < 8; variant++) {
        struct raft_config config = cluster_config();
        config.quiet_after_ms = (variant & 1) != 0 ? 2 * config.election_min_ms : 0;
        config.lease_ms = (variant & 2) != 0 ? config.election_min_ms : 0;
        const node_id alone = start_three(cluster, config) % 3 + 1;
        for (node_id id = 1; id <= 3; id++) {
            raft_skip_pre_vote(cluster_raft(cluster, id), id == alone || (variant & 4) != 0);
        }
        struct raft *raft = cluster_raft(cluster, alone);
        cluster_isolate(cluster, alone, true);
        raft_wake(raft, cluster->now_ms);
        commit_one(cluster);
        cluster_run(cluster, 3000);
        const raft_term raised = raft->hard.term;
        EXPECT(raised > cluster_raft(cluster, cluster_leader(cluster))->hard.term);
        cluster_isolate(cluster, alone, false);
        cluster_run(cluster, 4000);
        commit_one(cluster);
        EXPECT(raft->leader == cluster_leader(cluster) && raft->hard.term > raised);
        EXPECT(raft->applied_index == cluster->committed_to);
        cluster_check_logs(cluster);
        cluster_deinit(cluster);
    }
}

/* Nothing else would tell the candidate of the later term, which it would reach only by one
 * timeout for each term between. */
TEST(a_candidate_of_an_earlier_term_is_told_the_present_one)
{
    static struct one one;
    one_start_empty(&one, 3);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 50});
    one_collect(&one);
    one_persist(&one);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE, .from = 3, .term = 4});
    one_collect(&one);
    const struct raft_effect *reply = one_sent(&one, RAFT_MSG_VOTE_REPLY, 3, 0);
    REQUIRE(reply != NULL);
    EXPECT(reply->message.reject && reply->message.term == 50);
}

TEST(a_candidate_that_cannot_win_does_not_restart_the_timers_of_others)
{
    static struct one one;
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const raft_term term = one.raft.hard.term + 1;
    one_receive(&one,
                (struct raft_message){.kind = RAFT_MSG_APPEND_REPLY, .from = 2, .term = term});
    raft_skip_pre_vote(&one.raft, true);
    const uint64_t due_ms = raft_next_deadline(&one.raft);
    one_advance(&one, one.raft.config.election_min_ms - 1);
    one_receive(&one, (struct raft_message){.kind = RAFT_MSG_VOTE, .from = 3, .term = term + 1});
    EXPECT(one.raft.hard.term == term + 1 && one.raft.hard.vote == NODE_NONE);
    EXPECT(raft_next_deadline(&one.raft) == due_ms);
}
