/* node/offline/recover/map: a recovery during a move between two cells of the one process that is
 * left, and during a leaderless reshard. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/control/disaster/recover.h"

static struct cluster_map map;

/* From node 1 to node 4; both are left, and hold the same. */
static struct cluster_shard recover(enum cluster_engine engine)
{
    maps_init(&map, 3, 0, 1, 3);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 1);
    const bool is_raft = engine == CLUSTER_ENGINE_RAFT;
    keyspace.replication = 3;
    keyspace.engine = engine;
    keyspace.level = CLUSTER_LEVEL_CAUSAL;
    keyspace.floor = CLUSTER_LEVEL_CAUSAL;
    (void)maps_add_keyspace(&map, keyspace, NULL);
    (void)maps_add_node(&map, 0);
    map.nodes[3].first_cell = map.nodes[0].nonce;
    map.shards[1].target = (struct cluster_members){3, {2, 3, 4}};
    struct recover_row row = {
        .group = 2,
        .term = 1,
        .last_term = 1,
        .last_index = 9,
        .members = {
            .voter_count = 3, .voters = {2, 3, 4}, .old_voter_count = 3, .old_voters = {1, 2, 3}}};
    struct recover_leaderless copy = {.group = 2, .is_whole = true};
    struct recover_survey surveys[2];
    for (size_t i = 0; i < 2; i++) {
        surveys[i] = (struct recover_survey){.self = map.nodes[3 * i].id,
                                             .nonce = map.nodes[3 * i].nonce,
                                             .cluster_id = map.cluster_id,
                                             .map = &map,
                                             .rows = &row,
                                             .row_count = is_raft,
                                             .leaderless = &copy,
                                             .leaderless_count = !is_raft};
    }
    struct recover_plan plan;
    char error[400];
    REQUIRE(recover_plan_make(surveys, 2, &plan, error, sizeof error) == Q_OK);
    const struct cluster_shard shard = plan.map->shards[1];
    recover_plan_deinit(&plan);
    return shard;
}

TEST(a_raft_shard_goes_on_in_one_of_the_cells)
{
    const struct cluster_shard shard = recover(CLUSTER_ENGINE_RAFT);
    EXPECT(shard.replicas.count == 1 && shard.target.count == 1);
}

TEST(the_second_copy_of_a_leaderless_shard_is_drained)
{
    const struct cluster_shard shard = recover(CLUSTER_ENGINE_LEADERLESS);
    EXPECT(shard.replicas.count == 1 && cluster_members_have(&shard.abandoned, 4));
}

#define OLD_GROUP 2
#define NEW_GROUP 3
#define SEAL      1

static bool is_torn; /* Of the last plan. */

/* Recovers node 1 alone, while the leaderless shard OLD_GROUP is sealed for its successor. Returns
 * the group that has the keyspace's keys afterwards. */
static group_id recover_sealed(struct recover_leaderless *copies, size_t count)
{
    maps_init(&map, 3, 0, 1, 3);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 1);
    keyspace.replication = 3;
    keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    keyspace.level = CLUSTER_LEVEL_CAUSAL;
    keyspace.floor = CLUSTER_LEVEL_CAUSAL;
    (void)maps_add_keyspace(&map, keyspace, NULL);
    keyspace.number = 2;
    keyspace.name.text[0] = 'z';
    (void)maps_add_keyspace(&map, keyspace, NULL);
    map.keyspaces[2].succeeds = map.keyspaces[1].id;
    map.keyspaces[2].sealed = SEAL;
    struct recover_survey survey = {.self = map.nodes[0].id,
                                    .nonce = map.nodes[0].nonce,
                                    .cluster_id = map.cluster_id,
                                    .map = &map,
                                    .leaderless = copies,
                                    .leaderless_count = count};
    struct recover_plan plan;
    char error[400];
    REQUIRE(recover_plan_make(&survey, 1, &plan, error, sizeof error) == Q_OK);
    REQUIRE(plan.map->shard_count == 2 && plan.map->shards[1].keyspace == map.keyspaces[1].id);
    const group_id group = plan.map->shards[1].group;
    is_torn = plan.torn_keyspace == map.keyspaces[1].id;
    recover_plan_deinit(&plan);
    return group;
}

TEST(a_sealed_reshard_is_finished_if_only_its_new_shard_survives)
{
    struct recover_leaderless copy = {.group = NEW_GROUP, .filled = SEAL};
    EXPECT(recover_sealed(&copy, 1) == NEW_GROUP && !is_torn);
}

TEST(a_sealed_reshard_is_cancelled_if_its_old_shard_survives_or_the_new_one_is_not_filled)
{
    struct recover_leaderless copies[] = {{.group = NEW_GROUP, .filled = SEAL},
                                          {.group = OLD_GROUP, .is_whole = true}};
    EXPECT(recover_sealed(copies, 2) == OLD_GROUP);
    copies[0].filled = 0;
    EXPECT(recover_sealed(copies, 1) == OLD_GROUP);
}

TEST(if_both_sets_of_shards_may_have_writes_of_their_own_the_operator_chooses_one)
{
    for (int finishes = 0; finishes <= 1; finishes++) {
        struct recover_leaderless copies[] = {{.group = OLD_GROUP, .is_whole = true},
                                              {.group = NEW_GROUP, .filled = SEAL}};
        (void)recover_sealed(copies, 2);
        EXPECT(is_torn);
        struct recover_survey survey = {.map = &map, .leaderless = copies, .leaderless_count = 2};
        recover_choose_shards(&survey, 1, map.keyspaces[1].id, finishes);
        EXPECT(recover_sealed(copies, 2) == (finishes ? NEW_GROUP : OLD_GROUP) && !is_torn);
    }
}
