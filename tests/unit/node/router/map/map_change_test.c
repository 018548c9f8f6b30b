/* Changes of the cluster map, asked for at any node. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

static struct world world;

static void open_root(size_t count)
{
    world_prepare(&world, count);
    world.options.shard_count = 2;
    world.options.replication = 2;
    root_open(&world);
}

static struct cluster_command state_command(node_id id, enum cluster_node_state state)
{
    const struct cluster_node *node = cluster_map_node(root_map(&world), id);
    REQUIRE(node != NULL);
    return (struct cluster_command){
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = node->changed,
        .node = {.id = id, .state = state},
    };
}

static struct cluster_command drain(node_id id)
{
    return state_command(id, CLUSTER_NODE_DRAINING);
}

static enum cluster_node_state state_of(node_id id)
{
    return cluster_map_node(root_map(&world), id)->state;
}

static bool says(const struct asked_change *asked, const char *text)
{
    const bool is_there = strstr(asked->change.text, text) != NULL;
    if (!is_there) {
        print_message("# the text is: %s\n", asked->change.text);
    }
    return is_there;
}

TEST(any_node_changes_the_map)
{
    open_root(3);
    for (node_id id = 1; id <= 3; id++) {
        const uint64_t version = root_map(&world)->version;
        const enum cluster_node_state state = id == 2 ? CLUSTER_NODE_NORMAL : CLUSTER_NODE_DRAINING;
        const struct cluster_command command = state_command(1, state);
        struct asked_change asked;
        root_ask(&world, id, &asked, &command, 0);
        EXPECT(root_wait(&world, &asked) == Q_OK);
        EXPECT(asked.change.id == 1 && asked.change.version == version + 1);
        EXPECT(asked.change.text[0] == '\0');
        EXPECT(state_of(1) == state);
    }
    world_close(&world);
}

TEST(a_node_without_a_vote_changes_the_map)
{
    open_root(4); /* Three have a vote. */
    REQUIRE(groups_replica(world.places[4].node->groups, CLUSTER_GROUP_ROOT) == NULL);
    const struct cluster_command command = drain(2);
    EXPECT(root_change(&world, 4, &command) == Q_OK);
    EXPECT(state_of(2) == CLUSTER_NODE_DRAINING);
    /* One of those it may ask is gone: it finds the others. */
    const node_id gone = world_other(&world, root_leader(&world), 4);
    world_crash(&world, gone, 0);
    const struct cluster_command next = state_command(2, CLUSTER_NODE_NORMAL);
    EXPECT(root_change(&world, 4, &next) == Q_OK);
    world_close(&world);
}

TEST(a_repeated_command_changes_nothing_and_a_stale_one_is_told_so)
{
    open_root(3);
    const struct cluster_command command = drain(2);
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    const uint64_t version = root_map(&world)->version;
    struct asked_change asked;
    root_ask(&world, 3, &asked, &command, 0);
    EXPECT(root_wait(&world, &asked) == Q_OK && asked.change.version == version);
    struct cluster_command late = command;
    late.node.state = CLUSTER_NODE_REMOVING;
    root_ask(&world, 3, &asked, &late, 0);
    EXPECT(root_wait(&world, &asked) == Q_ESTALE);
    EXPECT(says(&asked, "look at it again") && asked.change.text[0] != 'S');
    EXPECT(root_map(&world)->version == version);
    world_close(&world);
}

TEST(a_refusal_says_why)
{
    open_root(3);
    const node_id nodes[] = {1, 2, 9};
    const struct cluster_command command = root_target(&world, GROUP_FIRST, nodes, 3);
    for (node_id id = 1; id <= 3; id++) {
        struct asked_change asked;
        root_ask(&world, id, &asked, &command, 0);
        EXPECT(root_wait(&world, &asked) == Q_EINVAL);
        EXPECT(says(&asked, "node 9 is no member and cannot be given a replica"));
    }
    world_close(&world);
}

TEST(without_a_majority_a_change_is_answered_in_time_and_surely_not_done)
{
    open_root(3);
    const node_id leader = root_leader(&world);
    const node_id other = world_other(&world, leader, leader);
    const struct cluster_command command = drain(leader);
    world_crash(&world, leader, 0);
    world_crash(&world, world_other(&world, leader, other), 0);
    struct asked_change asked;
    world_run_for(&world, 2000);
    const uint64_t from = world.now_ms;
    root_ask(&world, other, &asked, &command, 0);
    EXPECT(root_wait(&world, &asked) == Q_EUNAVAILABLE);
    EXPECT(world.now_ms - from <= 5000 && world.now_ms - from >= 4000);
    EXPECT(says(&asked, "a majority of nodes 1, 2, 3") && says(&asked, "nothing was done"));
    root_ask(&world, other, &asked, &command, 500);
    EXPECT(root_wait(&world, &asked) == Q_EUNAVAILABLE);
    EXPECT(world.now_ms - from <= 5500);
    world_close(&world);
}

TEST(a_change_in_the_log_of_a_leader_alone_is_in_doubt)
{
    open_root(3);
    const node_id leader = root_leader(&world);
    for (node_id id = 1; id <= 3; id++) {
        if (id != leader) {
            world_crash(&world, id, 0);
        }
    }
    const struct cluster_command command = drain(leader);
    struct asked_change asked;
    const uint64_t from = world.now_ms;
    root_ask(&world, leader, &asked, &command, 0);
    EXPECT(root_wait(&world, &asked) == Q_EUNKNOWN);
    EXPECT(world.now_ms - from <= 5000);
    EXPECT(says(&asked, "a majority of nodes 1, 2, 3") && says(&asked, "look at the cluster map"));
    world_close(&world);
}

TEST(a_change_survives_its_leader)
{
    open_root(3);
    const node_id leader = root_leader(&world);
    const node_id other = world_other(&world, leader, leader);
    const struct cluster_command command = drain(other);
    struct asked_change asked;
    root_ask(&world, other, &asked, &command, 0);
    EXPECT(asked.count == 0); /* On its way. */
    world_crash(&world, leader, 0);
    EXPECT(root_wait(&world, &asked) == Q_OK);
    EXPECT(state_of(other) == CLUSTER_NODE_DRAINING);
    world_close(&world);
}

TEST(a_cancelled_change_is_not_answered)
{
    open_root(3);
    const node_id other = world_other(&world, root_leader(&world), root_leader(&world));
    const struct cluster_command command = drain(1);
    struct asked_change asked;
    root_ask(&world, other, &asked, &command, 0);
    router_change_map_cancel(world.places[other].node->router, &asked.change);
    world_run_for(&world, 6000);
    EXPECT(asked.count == 0);
    router_change_map_cancel(world.places[other].node->router,
                             &asked.change); /* Once more: nothing. */
    world_close(&world);
}

TEST(a_change_that_waits_is_answered_when_its_node_stops)
{
    open_root(3);
    const node_id leader = root_leader(&world);
    const node_id other = world_other(&world, leader, leader);
    const struct cluster_command command = drain(other);
    struct asked_change proposed;
    struct asked_change parked;
    world_cut(&world, leader, 1, true);
    world_cut(&world, leader, 2, true);
    world_cut(&world, leader, 3, true);
    root_ask(&world, leader, &proposed, &command, 0);
    world_run_for(&world, 1500); /* It does not lead any more: the change waits for its next try. */
    root_ask(&world, leader, &parked, &command, 0);
    world_crash(&world, leader, 0);
    EXPECT(proposed.count == 1 && proposed.change.result == Q_EUNKNOWN);
    EXPECT(parked.count == 1 && parked.change.result == Q_EUNAVAILABLE);
    world_close(&world);
}

TEST(a_client_cannot_send_a_change)
{
    open_root(3);
    struct cluster_command command = drain(2);
    uint8_t bytes[4096];
    struct writer w = writer_of(bytes, sizeof bytes);
    cluster_command_write(&w, &command);
    const struct bytes args[] = {bytes_of(bytes, writer_size(&w))};
    struct answer answer = {0};
    answer_ask(&world, 1, &answer,
               (struct request){.op = OP_MAP_CHANGE, .args = args, .arg_count = 1}, 0);
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "ERR this is no command for the cluster map"));
    EXPECT(state_of(2) == CLUSTER_NODE_NORMAL);
    answer_deinit(&answer);
    world_close(&world);
}

TEST(before_the_cluster_is_known_there_is_no_map_to_change)
{
    world_prepare(&world, 3);
    root_start(&world, 1);
    EXPECT(node_map(world.places[1].node->ctx) == NULL);
    struct asked_change asked;
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE};
    root_ask(&world, 1, &asked, &command, 0);
    EXPECT(asked.count == 1 && asked.change.result == Q_EUNAVAILABLE);
    EXPECT(says(&asked, "does not know its cluster yet"));
    world_close(&world);
}
