/* Clusters that have lost a majority of their disks for ever, and go on from the rest. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"
#include "node/raft/checksum/quarantine.h"

#include <string.h>

#define KEYS 40

static struct world world;
static struct rescue_case rescue;

static struct node *node_at(node_id place)
{
    return world.places[place].node;
}

static void open_nodes(size_t count, uint32_t shards, uint32_t replication)
{
    world_prepare(&world, count);
    world.dials = true;
    world.options.shard_count = shards;
    world.options.replication = replication;
    for (node_id id = 1; id <= count; id++) {
        world_start(&world, id);
    }
    (void)world_settle(&world);
    world_run_for(&world, 2000);
}

static void crash_all(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        if (node_at(id) != NULL) {
            world_crash(&world, id, 0);
        }
    }
}

static void key_of(unsigned number, char out[16])
{
    (void)snprintf(out, 16, "key-%u", number);
}

static group_id group_of(node_id at, unsigned number)
{
    char key[16];
    key_of(number, key);
    return node_group_of_key(node_at(at)->ctx, KEYSPACE_NONE, bytes_of_text(key));
}

/* Answered with success in the end: leaders have yet to be elected. */
static void set(node_id at, const char *key, const char *value)
{
    struct answer answer = {0};
    for (int tries = 0; tries < 10 && (tries == 0 || answer.item.kind == REPLY_ERROR); tries++) {
        answer_set(&world, at, &answer, key, value);
        answer_wait(&world, &answer);
    }
    REQUIRE(answer_starts(&answer, "OK"));
    answer_deinit(&answer);
}

/* `value` NULL: it must not be there. */
static void expect_stored(node_id at, const char *key, const char *value)
{
    struct answer answer = {0};
    for (int tries = 0; tries < 10 && (tries == 0 || answer.item.kind == REPLY_ERROR); tries++) {
        answer_get(&world, at, &answer, key);
        answer_wait(&world, &answer);
    }
    if (value == NULL) {
        REQUIRE(answer.item.kind == REPLY_NIL);
    } else {
        REQUIRE(answer_starts(&answer, value));
    }
    answer_deinit(&answer);
}

static void set_all(node_id at)
{
    char key[16];
    for (unsigned i = 0; i < KEYS; i++) {
        key_of(i, key);
        set(at, key, key);
    }
}

static void survive(const node_id *places, size_t count)
{
    rescue_case_open(&rescue, &world, places, count);
    for (size_t i = 0; i < count; i++) {
        rescue_case_apply(&rescue, &world, places[i]);
    }
    for (size_t i = 0; i < count; i++) {
        world_start(&world, places[i]);
    }
}

/* Every group of these places has one leader, and all its replicas the same state. */
static void expect_equal_states(const node_id *places, size_t count)
{
    world_run_for(&world, 3000);
    for (group_id group = CLUSTER_GROUP_ROOT; group < 64; group++) {
        uint64_t hash = 0;
        for (size_t i = 0; i < count; i++) {
            const uint64_t here = node_state_hash(node_at(places[i])->groups, group);
            REQUIRE(hash == 0 || here == 0 || here == hash);
            hash = here != 0 ? here : hash;
        }
    }
}

TEST(the_last_of_three_nodes_serves_all_that_was_written)
{
    open_nodes(3, 1, 3);
    set_all(1);
    world_run_for(&world, 1500);
    const raft_index committed = node_raft(node_at(2)->groups, GROUP_FIRST)->commit_index;
    set(1, "last", "value");
    world_run_for(&world, 500);
    crash_all();
    const node_id left[] = {2};
    survive(left, 1);
    const struct recover_group *group = rescue_case_group(&rescue, GROUP_FIRST);
    EXPECT(group->fate == RECOVER_FORCED && group->source == 2);
    /* Nothing of the state was persistent, but the log knows. */
    EXPECT(group->certain_index >= committed && committed > KEYS);
    char key[16];
    for (unsigned i = 0; i < KEYS; i++) {
        key_of(i, key);
        expect_stored(2, key, key);
    }
    set(2, "new", "value");
    expect_stored(2, "new", "value");
    const struct cluster_map *map = node_map(node_at(2)->ctx);
    EXPECT(map->node_count == 1 && map->cluster_id == rescue.plan.map->cluster_id);
    EXPECT(map->cluster_id != rescue.plan.former_id);

    /* And after another start, as of any node. */
    world_crash(&world, 2, 0);
    world_start(&world, 2);
    expect_stored(2, "new", "value");
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(before_it_is_recovered_the_rest_answers_that_there_is_no_majority)
{
    open_nodes(3, 1, 3);
    set(1, "key", "value");
    crash_all();
    world_start(&world, 2);
    struct answer answer = {0};
    answer_set(&world, 2, &answer, "key", "other");
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "CLUSTERDOWN"));
    answer_deinit(&answer);
    world_close(&world);
}

TEST(lost_nodes_that_come_back_are_told_and_stop_even_when_they_are_a_majority)
{
    open_nodes(3, 1, 3);
    set(1, "key", "value");
    crash_all();
    const node_id left[] = {1};
    survive(left, 1);
    set(1, "key", "newer");
    for (node_id id = 2; id <= 3; id++) {
        world.places[id].may_fail = true;
        world_start(&world, id);
    }
    world_run_for(&world, 10000);
    for (node_id id = 2; id <= 3; id++) {
        const char *error = "";
        EXPECT(node_health(node_at(id)->ctx, &error) == Q_EGONE);
        EXPECT(strstr(error, "given up as lost") != NULL && strstr(error, "--join") != NULL);
    }
    expect_stored(1, "key", "newer");
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(a_survivor_that_is_behind_is_not_chosen_and_follows_the_one_that_is)
{
    open_nodes(5, 1, 5);
    set(1, "key", "old");
    const node_id leader = world_leader(&world);
    const node_id behind = leader % 5 + 1;
    const node_id ahead = behind % 5 + 1;
    for (node_id id = 1; id <= 5; id++) {
        world_cut(&world, behind, id, id != behind);
    }
    set(leader, "key", "new");
    set_all(leader);
    world_run_for(&world, 500);
    crash_all();
    memset(world.cut, 0, sizeof world.cut);
    const node_id left[] = {behind, ahead};
    survive(left, 2);
    const struct recover_group *group = rescue_case_group(&rescue, GROUP_FIRST);
    EXPECT(group->fate == RECOVER_FORCED && group->source == ahead);
    expect_stored(behind, "key", "new");
    expect_equal_states(left, 2);
    EXPECT(node_raft(node_at(behind)->groups, GROUP_FIRST)->log.last_index > 0);
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(survivors_that_are_a_quorum_without_the_source_elect_no_second_leader)
{
    open_nodes(3, 1, 3);
    set(1, "key", "old");
    world_run_for(&world, 500);
    crash_all();
    const node_id left[] = {1, 2, 3};
    rescue_case_open(&rescue, &world, left, 3);
    /* The plan that follows if all three logs are cut. */
    struct recover_group *group = &rescue.plan.groups[1];
    REQUIRE(group->group == GROUP_FIRST && group->source == 1);
    group->fate = RECOVER_FORCED;
    for (node_id id = 1; id <= 3; id++) {
        rescue_case_apply(&rescue, &world, id);
        world_cut(&world, 1, id, id != 1);
    }
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 10000);
    for (node_id id = 2; id <= 3; id++) {
        EXPECT(node_raft(node_at(id)->groups, GROUP_FIRST)->role != RAFT_LEADER);
    }
    memset(world.cut, 0, sizeof world.cut);
    set(3, "key", "new");
    expect_equal_states(left, 3);
    rescue_case_close(&rescue);
    world_close(&world);
}

/* It is ahead of the other one, so it cannot follow with what it has. */
TEST(a_replica_whose_state_is_wrong_is_no_source_and_begins_anew)
{
    open_nodes(5, 1, 5);
    set(1, "key", "old");
    world_run_for(&world, 500);
    const node_id leader = world_leader(&world);
    const node_id behind = leader % 5 + 1;
    const node_id wrong = behind % 5 + 1;
    for (node_id id = 1; id <= 5; id++) {
        world_cut(&world, behind, id, id != behind);
    }
    set(leader, "key", "new");
    world_run_for(&world, 500);
    for (node_id id = 1; id <= 5; id++) {
        world_cut(&world, wrong, id, id != wrong);
    }
    quarantine_raise(groups_replica(node_at(wrong)->groups, GROUP_FIRST));
    world_run_for(&world, 50);
    crash_all();
    memset(world.cut, 0, sizeof world.cut);
    const node_id left[] = {behind, wrong};
    survive(left, 2);
    EXPECT(rescue_case_group(&rescue, GROUP_FIRST)->source == behind);
    expect_stored(wrong, "key", "old");
    set(wrong, "key", "newer");
    expect_equal_states(left, 2);
    const struct raft *raft = node_raft(node_at(wrong)->groups, GROUP_FIRST);
    EXPECT(!node_is_quarantined(node_at(wrong)->groups, GROUP_FIRST));
    EXPECT(raft->applied_index == node_raft(node_at(behind)->groups, GROUP_FIRST)->applied_index);
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(a_later_term_counts_for_more_than_a_longer_log)
{
    struct recover_row longer = {.last_term = 3, .last_index = 90};
    const struct recover_row later = {.last_term = 4, .last_index = 20};
    EXPECT(recover_compare_logs(&longer, &later) < 0);
    EXPECT(recover_compare_logs(&later, &longer) > 0);
    longer.last_term = 4;
    EXPECT(recover_compare_logs(&longer, &later) > 0);
    EXPECT(recover_compare_logs(&later, &later) == 0);
}

/* Of five nodes three are lost; each group is on three in a row. */
TEST(groups_that_keep_a_majority_lose_nothing_and_the_others_what_the_plan_says)
{
    group_id groups[KEYS];
    size_t fates[3] = {0};
    open_nodes(5, 16, 3);
    set_all(1);
    for (unsigned i = 0; i < KEYS; i++) {
        groups[i] = group_of(1, i);
    }
    world_run_for(&world, 1000);
    crash_all();
    const node_id left[] = {1, 2};
    survive(left, 2);
    char key[16];
    for (size_t i = 0; i < rescue.plan.group_count; i++) {
        fates[rescue.plan.groups[i].fate]++;
    }
    print_message("# whole %zu, forced %zu, empty %zu\n", fates[RECOVER_WHOLE],
                  fates[RECOVER_FORCED], fates[RECOVER_EMPTY]);
    EXPECT(fates[RECOVER_WHOLE] > 0 && fates[RECOVER_FORCED] > 0 && fates[RECOVER_EMPTY] > 0);
    for (unsigned i = 0; i < KEYS; i++) {
        const struct recover_group *group = rescue_case_group(&rescue, groups[i]);
        key_of(i, key);
        expect_stored(2, key, group->fate == RECOVER_EMPTY ? NULL : key);
        set(1, key, "again");
        expect_stored(2, key, "again");
    }
    expect_equal_states(left, 2);
    rescue_case_close(&rescue);
    world_close(&world);
}

static void join_by_the_first(const struct world_place *place, struct node_options *options)
{
    if (place->id == 3) {
        options->address_count = 0;
        options->contact_count = 1;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
    }
}

TEST(a_new_node_that_joins_gets_replicas_of_all)
{
    open_nodes(3, 4, 3);
    set_all(1);
    world_run_for(&world, 500);
    crash_all();
    const node_id left[] = {1};
    survive(left, 1);
    world_wipe(&world, 3);
    world.tweak = join_by_the_first;
    world_start(&world, 3);
    for (int i = 0; i < 60000 && node_group_count(node_at(3)->groups) < 4; i++) {
        world_step(&world);
    }
    EXPECT(node_group_count(node_at(3)->groups) >= 4);
    world_run_for(&world, 10000);
    for (size_t i = 0; i < node_group_count(node_at(3)->groups); i++) {
        const group_id group = node_group_at(node_at(3)->groups, i);
        EXPECT(raft_configuration_has_voter(&node_raft(node_at(3)->groups, group)->configuration,
                                            node_self(node_at(3)->ctx)));
    }
    const node_id both[] = {1, 3};
    expect_equal_states(both, 2);
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(a_directory_that_ran_again_or_is_not_in_the_plan_is_refused)
{
    open_nodes(3, 1, 3);
    set(1, "key", "value");
    crash_all();
    const node_id left[] = {1};
    rescue_case_open(&rescue, &world, left, 1);
    char error[512];
    const struct recover_disk other = rescue_disk_of(&world.places[2]);
    EXPECT(recover_apply(&other, &rescue.plan, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "made without this directory") != NULL);

    world_start(&world, 1);
    world_start(&world, 2);
    set(1, "key", "newer");
    crash_all();
    const struct recover_disk disk = rescue_disk_of(&world.places[1]);
    EXPECT(recover_apply(&disk, &rescue.plan, error, sizeof error) == Q_ESTALE);
    EXPECT(strstr(error, "make a new plan") != NULL);
    world_start(&world, 1); /* It is as it was. */
    world_start(&world, 2);
    expect_stored(1, "key", "newer");
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(a_plan_that_is_applied_twice_changes_nothing_more)
{
    open_nodes(3, 2, 3);
    set(1, "key", "value");
    crash_all();
    const node_id left[] = {1};
    survive(left, 1);
    set(1, "key", "newer");
    world_crash(&world, 1, 0);
    rescue_case_apply(&rescue, &world, 1);
    world_start(&world, 1);
    EXPECT(node_cluster_id(node_at(1)->ctx) == rescue.plan.map->cluster_id);
    expect_stored(1, "key", "newer");
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(surveys_are_read_back_from_their_bytes_and_damaged_ones_are_refused)
{
    open_nodes(3, 4, 2);
    crash_all();
    const node_id left[] = {3, 1};
    rescue_case_open(&rescue, &world, left, 2);
    struct buf bytes = {0};
    struct rescue_case again = {.count = 2};
    for (size_t i = 0; i < 2; i++) {
        buf_clear(&bytes);
        recover_survey_write(&rescue.surveys[1 - i], &bytes);
        EXPECT(recover_survey_read(buf_bytes(&bytes), &again.surveys[i]) == Q_OK);
    }
    char error[512];
    EXPECT(recover_plan_make(again.surveys, 2, &again.plan, error, sizeof error) == Q_OK);
    EXPECT(again.plan.hash == rescue.plan.hash);
    EXPECT(again.plan.map->cluster_id == rescue.plan.map->cluster_id);

    struct recover_survey none;
    const struct bytes all = buf_bytes(&bytes);
    for (size_t size = 0; size < all.size; size += 7) {
        EXPECT(recover_survey_read(bytes_of(all.data, size), &none) == Q_ECORRUPT);
    }
    buf_deinit(&bytes);
    rescue_case_close(&again);
    rescue_case_close(&rescue);
    world_close(&world);
}

TEST(directories_that_do_not_belong_together_are_refused)
{
    open_nodes(3, 1, 3);
    crash_all();
    struct recover_survey surveys[2];
    struct recover_plan plan;
    char error[512];
    rescue_look(&world, 1, &surveys[0]);
    rescue_look(&world, 1, &surveys[1]);
    EXPECT(recover_plan_make(surveys, 2, &plan, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "two directories are node 1") != NULL);
    surveys[1].self = 2;
    EXPECT(recover_plan_make(surveys, 2, &plan, error, sizeof error) == Q_EINVAL);
    surveys[1].cluster_id++;
    EXPECT(recover_plan_make(surveys, 2, &plan, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "of two clusters") != NULL);
    recover_survey_deinit(&surveys[0]);
    recover_survey_deinit(&surveys[1]);
    world_close(&world);
}
