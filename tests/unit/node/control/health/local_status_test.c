/* node/control/health/local_status: who is heard of, who leads and who lags, as a node can tell. */
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/control/health/local_status.h"

static void open_three(struct world *world)
{
    world_prepare(world, 3);
    world->options.shard_count = 2;
    world->options.replication = 3;
    root_open(world);
    root_run_for(world, 2000);
}

TEST(members_are_alive_until_nothing_was_heard_of_them_for_a_while)
{
    struct world world;
    open_three(&world);
    struct node *node = world.places[1].node;
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(node_is_alive(node->control, id));
    }
    EXPECT(!node_is_alive(node->control, 4) && !node_is_alive(node->control, NODE_NONE));
    /* The connection stays: a process that is paused. */
    world_cut(&world, 1, 3, true);
    root_run_for(&world, PEER_HEARD_CONNECTED_MS - 2000);
    EXPECT(node_is_alive(node->control, 3));
    root_run_for(&world, 2100);
    EXPECT(!node_is_alive(node->control, 3) && node_is_alive(node->control, 2));
    EXPECT(node_may_answer(node->control, 3) && node_may_answer(node->control, 1) &&
           !node_may_answer(node->control, 4));
    world_cut(&world, 1, 3, false);
    root_run_for(&world, 1500);
    EXPECT(node_is_alive(node->control, 3));
    /* The connection breaks: a process that ended. */
    world_cut(&world, 1, 3, true);
    node_peer_changed(node, 3, false);
    root_run_for(&world, PEER_HEARD_BROKEN_MS + 500);
    EXPECT(!node_is_alive(node->control, 3) && !node_may_answer(node->control, 3));
    world_close(&world);
}

TEST(whoever_was_silent_is_asked_when_somebody_looks)
{
    struct world world;
    open_three(&world);
    struct node *node = world.places[1].node;
    world_cut(&world, 1, 3, true);
    root_run_for(&world, PEER_HEARD_CONNECTED_MS + 100);
    world_cut(&world, 1, 3, false);
    EXPECT(!node_is_alive(node->control, 3));
    node_ask_silent(node->control);
    root_run_for(&world, 20);
    EXPECT(node_is_alive(node->control, 3));
    world_close(&world);
}

/* The place of a group at a node, which has it. */
static size_t place_of(const struct node *node, group_id group)
{
    size_t place = 0;
    while (place < node_group_count(node->groups) && node_group_at(node->groups, place) != group) {
        place++;
    }
    REQUIRE(place < node_group_count(node->groups));
    return place;
}

TEST(all_agree_on_the_leaders_and_a_leader_knows_who_lags)
{
    struct world world;
    open_three(&world);
    for (group_id group = 0; group <= 2; group++) {
        const node_id leader = node_group_leader(world.places[1].node->control, group);
        EXPECT(leader != NODE_NONE);
        EXPECT(node_group_leader(world.places[2].node->control, group) == leader);
        EXPECT(node_group_leader(world.places[3].node->control, group) == leader);
    }
    EXPECT(node_group_leader(world.places[1].node->control, 3) == NODE_NONE);
    const group_id group = 1;
    const node_id leader = node_group_leader(world.places[1].node->control, group);
    const node_id other = world_other(&world, leader, NODE_NONE);
    struct node *node = world.places[leader].node;
    uint64_t lag = 9;
    EXPECT(node_group_lag(node->control, place_of(node, group), leader, &lag) && lag == 0);
    EXPECT(node_group_lag(node->control, place_of(node, group), other, &lag) && lag == 0);
    EXPECT(!node_group_lag(node->control, place_of(node, group), 4, &lag));
    const struct node *follower = world.places[other].node;
    EXPECT(!node_group_lag(follower->control, place_of(follower, group), leader, &lag));
    /* What is written while one of three is away, is what it lags behind. */
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, other, id, id != other);
    }
    uint64_t largest = 0;
    for (int i = 0; i < 20; i++) {
        char key[16];
        struct answer answer = {0};
        snprintf(key, sizeof key, "k%d", i);
        answer_set(&world, leader, &answer, key, "v");
        answer_wait(&world, &answer);
        EXPECT(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
    EXPECT(node_group_lag(node->control, place_of(node, group), other, &largest) && largest > 0);
    const uint64_t age_ms = node_group_lag_ms(node->control, place_of(node, group), other);
    root_run_for(&world, 1000);
    EXPECT(node_group_lag_ms(node->control, place_of(node, group), other) == age_ms + 1000);
    world_close(&world);
}

/* The first entry of a term has no time of its own, and a new leader knows no follower's log. */
TEST(a_member_that_has_not_answered_a_new_leader_lags_since_the_election)
{
    for (int has_old_writes = 0; has_old_writes <= 1; has_old_writes++) {
        struct world world;
        open_three(&world);
        for (int i = 0; has_old_writes && i < 8; i++) {
            char key[16];
            struct answer answer = {0};
            snprintf(key, sizeof key, "k%d", i);
            answer_set(&world, 1, &answer, key, "v");
            answer_wait(&world, &answer);
            answer_deinit(&answer);
        }
        root_run_for(&world, 3000);
        const node_id gone = node_group_leader(world.places[1].node->control, 1);
        world_crash(&world, gone, 0);
        root_run_for(&world, 2500);
        const node_id other = world_other(&world, gone, NODE_NONE);
        const node_id leader = node_group_leader(world.places[other].node->control, 1);
        REQUIRE(leader != NODE_NONE && leader != gone);
        const struct node *node = world.places[leader].node;
        const uint64_t age_ms = node_group_lag_ms(node->control, place_of(node, 1), gone);
        EXPECT(age_ms > 0 && age_ms <= 2500);
        uint64_t lag = 0;
        EXPECT(node_group_lag(node->control, place_of(node, 1), gone, &lag) && lag == 1);
        root_run_for(&world, 1000);
        EXPECT(node_group_lag_ms(node->control, place_of(node, 1), gone) == age_ms + 1000);
        world_close(&world);
    }
}

/* Of all groups but that of the map. */
static uint64_t count_requests(const struct node *node)
{
    uint64_t sum = 0;
    uint64_t count = 0;
    group_id group = 0;
    for (size_t i = 0; node_shard_requests(node->control, i, &group, &count); i++) {
        sum += group != CLUSTER_GROUP_ROOT ? count : 0;
    }
    return sum;
}

TEST(requests_count_where_clients_sent_them_whoever_leads)
{
    struct world world;
    open_three(&world);
    uint64_t before[4] = {0};
    for (node_id id = 1; id <= 3; id++) {
        before[id] = count_requests(world.places[id].node);
    }
    for (int i = 0; i < 8; i++) { /* Keys of both shards, whose leaders may be others. */
        char key[16];
        struct answer answer = {0};
        snprintf(key, sizeof key, "k%d", i);
        answer_set(&world, 1, &answer, key, "v");
        answer_wait(&world, &answer);
        EXPECT(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
    EXPECT(count_requests(world.places[1].node) == before[1] + 8);
    EXPECT(count_requests(world.places[2].node) == before[2]);
    EXPECT(count_requests(world.places[3].node) == before[3]);
    world_close(&world);
}
