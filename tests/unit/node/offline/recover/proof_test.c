/* node/offline/recover/proof: nodes 1 and 2 are surveyed, and the others are lost. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/offline/recover/proof.h"

#define SHARD 1 /* A group, and also its index among the rows and in the plan. */

static const struct cluster_members EVEN = {4, {1, 2, 3, 4}};
static const struct raft_configuration TWO_AND_TWO = {.voter_count = 4, .voters = {1, 2, 3, 4}};

static struct cluster_map map;
static struct cluster_map older;
static struct recover_row rows[2][2];
static struct recover_leaderless copies[2];
static struct recover_survey surveys[2];
static struct node_set unchecked;
static struct recover_proof proof;

static void place(struct cluster_shard *shard, struct cluster_members members)
{
    shard->replicas = members;
    shard->target = members;
    shard->first = members;
}

static void prepare(void)
{
    maps_init(&map, 6, 0, 1, 4);
    place(&map.root, EVEN);
    place(&map.shards[0], EVEN);
    map.cluster_version = CLUSTER_VERSION_7;
    unchecked.count = 0;
    for (size_t i = 0; i < 2; i++) {
        for (group_id group = 0; group < 2; group++) {
            rows[i][group] = (struct recover_row){
                .group = group, .term = 2, .last_term = 2, .last_index = 9, .members = TWO_AND_TWO};
        }
        surveys[i] = (struct recover_survey){.self = map.nodes[i].id,
                                             .nonce = map.nodes[i].nonce,
                                             .cluster_id = map.cluster_id,
                                             .map = &map,
                                             .root_map = &map,
                                             .rows = rows[i],
                                             .row_count = 2};
    }
}

static bool is_lossless(size_t survey_count)
{
    struct recover_plan plan;
    char error[400];
    REQUIRE(recover_plan_make(surveys, survey_count, &plan, error, sizeof error) == Q_OK);
    recover_proof_make(&plan, &unchecked, &proof);
    recover_plan_deinit(&plan);
    return proof.is_lossless;
}

static void add_keyspace(enum cluster_engine engine, enum cluster_level floor)
{
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 1);
    keyspace.replication = 4;
    if (engine == CLUSTER_ENGINE_LEADERLESS) {
        keyspace.engine = engine;
        keyspace.level = floor;
        keyspace.floor = floor;
    }
    cluster_map_copy(&older, &map);
    (void)maps_add_keyspace(&map, keyspace, NULL);
    place(&map.shards[1], EVEN);
    for (size_t i = 0; i < 2 && engine == CLUSTER_ENGINE_LEADERLESS; i++) {
        copies[i] = (struct recover_leaderless){.group = map.shards[1].group, .is_whole = true};
        surveys[i].leaderless = &copies[i];
        surveys[i].leaderless_count = 1;
    }
}

TEST(two_of_four_voters_prove_it_and_one_does_not)
{
    prepare();
    rows[1][SHARD].last_index = 3;
    EXPECT(is_lossless(2));
    EXPECT(!is_lossless(1) && proof.risks[0] == RECOVER_RISK_UNSURVEYED &&
           proof.risks[SHARD] == RECOVER_RISK_UNSURVEYED);
}

TEST(a_map_that_the_lost_nodes_commit_alone_is_at_risk)
{
    prepare();
    const struct raft_configuration three = {.voter_count = 3, .voters = {1, 3, 4}};
    rows[0][0].members = three;
    rows[1][0].members = three;
    EXPECT(!is_lossless(2) && proof.risks[0] != RECOVER_SAFE && proof.risks[SHARD] == RECOVER_SAFE);
}

TEST(an_old_map_puts_no_group_at_risk)
{
    prepare();
    map.cluster_version = CLUSTER_VERSION_6;
    EXPECT(is_lossless(2) && proof.risks[0] == RECOVER_SAFE);
}

TEST(either_half_of_a_joint_configuration_in_the_best_log_can_put_a_shard_at_risk)
{
    const struct raft_configuration joints[] = {
        {.voter_count = 4,
         .voters = {1, 3, 4, 5},
         .old_voter_count = 4,
         .old_voters = {1, 2, 3, 4}},
        {.voter_count = 4,
         .voters = {1, 2, 3, 4},
         .old_voter_count = 4,
         .old_voters = {1, 3, 4, 5}},
        {.voter_count = 4,
         .voters = {1, 2, 3, 5},
         .old_voter_count = 4,
         .old_voters = {1, 2, 3, 4}},
    };
    for (size_t i = 0; i < 3; i++) {
        prepare();
        rows[1][SHARD].members = joints[i];
        rows[1][SHARD].last_index++;
        EXPECT(is_lossless(2) == (i == 2));
    }
}

TEST(what_only_a_quarantined_survivor_has_is_not_called_safe)
{
    prepare();
    rows[0][SHARD].is_fenced = true;
    rows[0][SHARD].committed_index = 8;
    rows[1][SHARD].last_index = 5;
    rows[1][SHARD].committed_index = 4;
    struct recover_plan plan;
    char error[400];
    REQUIRE(recover_plan_make(surveys, 2, &plan, error, sizeof error) == Q_OK);
    EXPECT(plan.groups[SHARD].source == 2 && plan.groups[SHARD].certain_index == 4);
    recover_plan_deinit(&plan);
}

TEST(a_leaderless_replica_that_may_lack_confirmed_writes_counts_as_unsurveyed)
{
    prepare();
    add_keyspace(CLUSTER_ENGINE_LEADERLESS, CLUSTER_LEVEL_QUORUM);
    EXPECT(is_lossless(2));
    copies[1].is_behind = true;
    EXPECT(!is_lossless(2));
}

TEST(emptied_rolled_back_damaged_and_refilling_replicas_count_as_unsurveyed)
{
    for (int fault = 0; fault < 5; fault++) {
        prepare();
        struct recover_row *row = &rows[1][SHARD];
        surveys[1].row_count = fault == 0 ? 1 : 2;
        row->is_behind = fault == 1;
        row->is_fenced = fault == 2;
        if (fault == 3) {
            row->last_index = 3;
            row->members = (struct raft_configuration){
                .voter_count = 3, .voters = {1, 3, 4}, .learner_count = 1, .learners = {2}};
        }
        if (fault == 4) {
            REQUIRE(node_set_add(&unchecked, 2));
        }
        EXPECT(!is_lossless(2) && proof.risks[SHARD] == RECOVER_RISK_UNSURVEYED);
    }
}

TEST(a_shard_that_only_the_log_of_the_map_shows_is_judged_by_its_first_replicas)
{
    prepare();
    add_keyspace(CLUSTER_ENGINE_RAFT, CLUSTER_LEVEL_QUORUM);
    surveys[0].map = &older;
    surveys[1].map = &older;
    EXPECT(is_lossless(2));
    place(&map.shards[1], (struct cluster_members){4, {1, 3, 4, 5}});
    EXPECT(!is_lossless(2) && proof.risks[2] == RECOVER_RISK_UNSURVEYED);
}

TEST(a_leaderless_shard_is_safe_only_if_its_floor_needs_a_complete_survivor)
{
    prepare();
    add_keyspace(CLUSTER_ENGINE_LEADERLESS, CLUSTER_LEVEL_CAUSAL);
    EXPECT(!is_lossless(2) && proof.risks[SHARD] == RECOVER_SAFE);
    prepare();
    add_keyspace(CLUSTER_ENGINE_LEADERLESS, CLUSTER_LEVEL_QUORUM);
    EXPECT(is_lossless(2));
    copies[1].is_whole = false;
    EXPECT(!is_lossless(2));
}
