/* Replicas made to be where the map wants them. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define PATIENCE_MS 20000

static struct world world;

static void open_world(size_t nodes, uint32_t shards, uint32_t replication)
{
    world_prepare(&world, nodes);
    world.options.shard_count = shards;
    world.options.replication = replication;
    root_open(&world);
}

static const struct cluster_shard *shard(group_id group)
{
    return cluster_map_shard(root_map(&world), group);
}

static node_id leader_of(group_id group)
{
    node_id leader = NODE_NONE;
    raft_term term = 0;
    for (node_id id = 1; id <= world.count; id++) {
        const struct node *node = world.places[id].node;
        const struct raft *raft = node != NULL ? node_raft(node->groups, group) : NULL;
        if (raft != NULL && raft->role == RAFT_LEADER && raft->hard.term > term) {
            leader = id;
            term = raft->hard.term;
        }
    }
    return leader;
}

static node_id wait_for_leader(group_id group)
{
    for (int i = 0; i < PATIENCE_MS && leader_of(group) == NODE_NONE; i++) {
        world_step(&world);
    }
    REQUIRE(leader_of(group) != NODE_NONE);
    return leader_of(group);
}

static bool is_in_force(group_id group, const node_id *nodes, uint8_t count)
{
    struct cluster_members members = {.count = count};
    memcpy(members.nodes, nodes, count * sizeof *nodes);
    return cluster_members_same(&shard(group)->replicas, &members) &&
           !cluster_shard_is_moving(shard(group));
}

/* The members of a group as its leader has them: exactly these, and they vote. */
static bool are_members(group_id group, const node_id *nodes, uint8_t count)
{
    const node_id leader = leader_of(group);
    if (leader == NODE_NONE) {
        return false;
    }
    const struct raft_configuration *now =
        &node_raft(world.places[leader].node->groups, group)->configuration;
    bool all = now->voter_count == count && now->old_voter_count == 0 && now->learner_count == 0;
    for (uint8_t i = 0; i < count; i++) {
        all = all && raft_configuration_has_voter(now, nodes[i]);
    }
    return all;
}

static bool wait_in_force(group_id group, const node_id *nodes, uint8_t count)
{
    for (int i = 0; i < PATIENCE_MS; i++) {
        if (is_in_force(group, nodes, count) && are_members(group, nodes, count)) {
            return true;
        }
        world_step(&world);
    }
    return false;
}

static void set_target(group_id group, const node_id *nodes, uint8_t count)
{
    const struct cluster_command command = root_target(&world, group, nodes, count);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

/* Sets as many keys as given, all over the groups. */
static void write_keys(node_id at, int count, const char *value)
{
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        struct answer answer = {0};
        answer_set(&world, at, &answer, key, value);
        for (int j = 0; j < PATIENCE_MS && answer.count == 0; j++) {
            world_step(&world);
        }
        REQUIRE(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
}

static void expect_keys(node_id at, int count, const char *value)
{
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        struct answer answer = {0};
        answer_get(&world, at, &answer, key);
        for (int j = 0; j < PATIENCE_MS && answer.count == 0; j++) {
            world_step(&world);
        }
        REQUIRE(answer_starts(&answer, value));
        answer_deinit(&answer);
    }
}

TEST(a_group_moves_to_its_target_with_all_it_holds)
{
    open_world(4, 2, 2);
    write_keys(1, 40, "before");
    const node_id old[] = {shard(1)->replicas.nodes[0], shard(1)->replicas.nodes[1]};
    const node_id other = world_other(&world, old[0], old[1]);
    const node_id wanted[] = {old[0], other};
    const uint64_t epoch = shard(1)->epoch;
    set_target(1, wanted, 2);
    EXPECT(wait_in_force(1, wanted, 2));
    EXPECT(shard(1)->epoch == epoch + 1);
    expect_keys(4, 40, "before");
    write_keys(2, 40, "after");
    expect_keys(3, 40, "after");
    world_close(&world);
}

TEST(a_leader_that_is_not_wanted_any_more_hands_over)
{
    open_world(5, 1, 3);
    const node_id leader = wait_for_leader(1);
    node_id wanted[3];
    uint8_t count = 0;
    for (node_id id = 1; id <= 5 && count < 3; id++) {
        if (id != leader) {
            wanted[count++] = id;
        }
    }
    write_keys(leader, 10, "v");
    set_target(1, wanted, 3);
    EXPECT(wait_in_force(1, wanted, 3));
    EXPECT(wait_for_leader(1) != leader);
    expect_keys(leader, 10, "v");
    world_close(&world);
}

TEST(all_members_may_change_at_once)
{
    open_world(4, 1, 2);
    write_keys(1, 10, "v");
    const struct cluster_members old = shard(1)->replicas;
    node_id wanted[2];
    uint8_t count = 0;
    for (node_id id = 1; id <= 4; id++) {
        if (!cluster_members_have(&old, id)) {
            wanted[count++] = id;
        }
    }
    REQUIRE(count == 2);
    set_target(1, wanted, 2);
    EXPECT(wait_in_force(1, wanted, 2));
    expect_keys(1, 10, "v");
    world_close(&world);
}

TEST(a_group_may_grow_and_shrink)
{
    open_world(5, 1, 1);
    write_keys(1, 10, "v");
    const node_id all[] = {1, 2, 3, 4, 5};
    set_target(1, all, 5);
    EXPECT(wait_in_force(1, all, 5));
    const node_id one[] = {4};
    set_target(1, one, 1);
    EXPECT(wait_in_force(1, one, 1));
    expect_keys(1, 10, "v");
    world_close(&world);
}

TEST(a_group_does_not_shrink_onto_a_node_that_has_just_died)
{
    open_world(3, 1, 3);
    const node_id leader = wait_for_leader(1);
    const node_id dead = world_other(&world, leader, root_leader(&world));
    write_keys(leader, 10, "v");
    world_crash(&world, dead, 0);
    set_target(1, &dead, 1);
    world_run_for(&world, 3000);
    EXPECT(are_members(1, (node_id[]){1, 2, 3}, 3));
    write_keys(leader, 10, "w");
    world_close(&world);
}

TEST(the_voters_of_the_map_move_like_any_group)
{
    open_world(4, 1, 2);
    const node_id leader = root_leader(&world);
    const node_id stays = world_other(&world, leader, 4);
    const node_id third = 6 - leader - stays;
    const node_id wanted[] = {stays, third, 4};
    set_target(CLUSTER_GROUP_ROOT, wanted, 3);
    EXPECT(wait_in_force(CLUSTER_GROUP_ROOT, wanted, 3));
    EXPECT(root_leader(&world) != leader);
    /* And it goes on. */
    const node_id shard_nodes[] = {leader, 4};
    set_target(1, shard_nodes, 2);
    EXPECT(wait_in_force(1, shard_nodes, 2));
    world_close(&world);
}

TEST(a_target_is_reached_though_a_member_is_dead)
{
    open_world(5, 1, 3);
    const node_id leader = wait_for_leader(1);
    write_keys(leader, 10, "v");
    node_id dead = shard(1)->replicas.nodes[0];
    dead = dead == leader ? shard(1)->replicas.nodes[1] : dead;
    world_crash(&world, dead, 0);
    node_id wanted[3];
    uint8_t count = 0;
    for (size_t i = 0; i < 3; i++) {
        if (shard(1)->replicas.nodes[i] != dead) {
            wanted[count++] = shard(1)->replicas.nodes[i];
        }
    }
    for (node_id id = 1; id <= 5 && count < 3; id++) {
        if (!cluster_members_have(&shard(1)->replicas, id)) {
            wanted[count++] = id;
        }
    }
    set_target(1, wanted, 3);
    EXPECT(wait_in_force(1, wanted, 3));
    expect_keys(leader, 10, "v");
    world_close(&world);
}

TEST(a_target_that_is_given_up_leaves_nothing_behind)
{
    open_world(4, 1, 2);
    const struct cluster_members old = shard(1)->replicas;
    const node_id dead = world_other(&world, old.nodes[0], old.nodes[1]);
    const uint64_t epoch = shard(1)->epoch;
    world_crash(&world, dead, 0);
    const node_id wanted[] = {old.nodes[0], dead};
    set_target(1, wanted, 2);
    world_run_for(&world, 2000);
    EXPECT(!is_in_force(1, wanted, 2));
    const struct raft *raft = node_raft(world.places[leader_of(1)].node->groups, 1);
    EXPECT(raft->configuration.learner_count == 1 && raft->configuration.voter_count == 2);
    set_target(1, old.nodes, 2);
    EXPECT(shard(1)->abandoned.count == 1);
    EXPECT(wait_in_force(1, old.nodes, 2));
    EXPECT(shard(1)->epoch == epoch + 1 && shard(1)->abandoned.count == 0);
    world_close(&world);
}

TEST(the_move_goes_on_under_the_next_leader)
{
    open_world(5, 1, 3);
    const node_id leader = wait_for_leader(1);
    write_keys(leader, 10, "v");
    node_id wanted[3];
    uint8_t count = 0;
    for (node_id id = 5; id >= 1 && count < 3; id--) {
        if (id != leader) {
            wanted[count++] = id;
        }
    }
    const struct cluster_command command = root_target(&world, 1, wanted, 3);
    /* At any moment of the move. */
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    world_run_for(&world, 150);
    world_crash(&world, leader, 0);
    EXPECT(wait_in_force(1, wanted, 3));
    expect_keys(wanted[0], 10, "v");
    world_close(&world);
}

static const struct raft_configuration *configuration_of(node_id leader, group_id group)
{
    return &node_raft(world.places[leader].node->groups, group)->configuration;
}

/* Nodes that have no replica of the group, into `out`. */
static void others_of(group_id group, node_id *out, size_t count)
{
    size_t found = 0;
    for (node_id id = 1; id <= world.count && found < count; id++) {
        if (!cluster_members_have(&shard(group)->replicas, id)) {
            out[found++] = id;
        }
    }
    REQUIRE(found == count);
}

/* The network loses what has entries of the group of keys, on its way to `judge_context` or, when
 * that is NULL, to anybody. */
static enum world_verdict lose_entries(struct world *of, const struct world_message *message)
{
    const node_id *to = of->judge_context;
    struct reader r = reader_of(bytes_of(message->body, message->size));
    struct peer_header header;
    peer_header_read(&r, &header);
    group_id group = 0;
    struct bytes said;
    while (!r.failed && (header.type == PEER_RAFT || header.type == PEER_RAFT_BATCH) &&
           (to == NULL || *to == message->to) && peer_raft_next(&r, header.type, &group, &said)) {
        if (group == GROUP_FIRST && raft_message_entry_count(said) > 0) {
            return WORLD_DROP;
        }
    }
    return WORLD_PASS;
}

TEST(a_group_does_not_shrink_onto_a_voter_that_answers_but_takes_no_entries)
{
    open_world(3, 1, 3);
    const node_id leader = wait_for_leader(1);
    node_id wanted[] = {leader, world_other(&world, leader, root_leader(&world))};
    write_keys(leader, 10, "u");
    world.judge = lose_entries;
    world.judge_context = &wanted[1];
    write_keys(leader, 10, "v");
    set_target(1, wanted, 2);
    world_run_for(&world, 3000);
    EXPECT(are_members(1, (node_id[]){1, 2, 3}, 3));
    write_keys(leader, 10, "w");
    world.judge = NULL;
    EXPECT(wait_in_force(1, wanted, 2));
    expect_keys(wanted[1], 10, "w");
    world_close(&world);
}

TEST(a_placement_is_not_reported_before_its_members_are_committed)
{
    open_world(5, 1, 3);
    const node_id leader = wait_for_leader(1);
    node_id wanted[3] = {leader};
    others_of(1, wanted + 1, 2);
    set_target(1, wanted, 3);
    for (int i = 0; i < PATIENCE_MS && !raft_configuration_is_joint(configuration_of(leader, 1));
         i++) {
        world_step(&world);
    }
    REQUIRE(raft_configuration_is_joint(configuration_of(leader, 1)));
    /* Everybody is there, and confirms who leads, but nobody gets to know of the new members. */
    world.judge = lose_entries;
    world_run_for(&world, 1000);
    EXPECT(cluster_shard_is_moving(shard(1)));
    world.judge = NULL;
    EXPECT(wait_in_force(1, wanted, 3));
    world_close(&world);
}

TEST(who_is_kept_votes_all_the_time)
{
    open_world(5, 1, 3);
    wait_for_leader(1);
    const struct cluster_members old = shard(1)->replicas;
    node_id wanted[3] = {old.nodes[0], old.nodes[1]};
    others_of(1, wanted + 2, 1);
    const struct cluster_command command = root_target(&world, 1, wanted, 3);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    bool kept = true;
    for (int i = 0; i < PATIENCE_MS && !is_in_force(1, wanted, 3); i++) {
        world_step(&world);
        const node_id leader = leader_of(1);
        for (size_t j = 0; j < 2 && leader != NODE_NONE; j++) {
            kept =
                kept && raft_configuration_keeps_voter(configuration_of(leader, 1), old.nodes[j]);
        }
    }
    EXPECT(kept);
    EXPECT(is_in_force(1, wanted, 3));
    world_close(&world);
}

static void expect_promotion_after_catch_up(void **state_, uint8_t replicas_before)
{
    open_world(4, 1, replicas_before);
    write_keys(1, 10, "v");
    const node_id leader = wait_for_leader(1);
    node_id wanted[2] = {leader};
    others_of(1, wanted + 1, 1);
    const struct raft *raft = node_raft(world.places[leader].node->groups, 1);
    const raft_index written = raft->commit_index;
    set_target(1, wanted, 2);
    const struct raft_progress *newcomer = NULL;
    for (int i = 0; i < PATIENCE_MS && (newcomer == NULL || newcomer->match_index < written); i++) {
        world_step(&world);
        newcomer = raft_progress_of(raft, wanted[1]);
    }
    REQUIRE(newcomer != NULL && newcomer->match_index >= written);
    /* It has the state as of a moment ago; what comes after that gets lost. */
    world.judge = lose_entries;
    world.judge_context = &wanted[1];
    write_keys(leader, 10, "w");
    world_run_for(&world, 1000);
    EXPECT(raft->role == RAFT_LEADER);
    EXPECT(!raft_configuration_has_voter(&raft->configuration, wanted[1]));
    write_keys(leader, 10, "x"); /* Nobody waits for it. */
    world.judge = NULL;
    EXPECT(wait_in_force(1, wanted, 2));
    expect_keys(wanted[1], 10, "x");
    world_close(&world);
}

TEST(who_comes_votes_when_it_holds_what_was_committed)
{
    expect_promotion_after_catch_up(state_, 2);
    expect_promotion_after_catch_up(state_, 1); /* No voter leaves, so readiness is not checked. */
}

/* The fourth node gets no map. */
static enum world_verdict keep_map(struct world *of, const struct world_message *message)
{
    (void)of;
    const bool is_map = world_message_type(message) == PEER_MAP;
    return is_map && message->to == 4 ? WORLD_DROP : WORLD_PASS;
}

TEST(a_leader_with_an_older_map_does_not_undo_what_was_placed)
{
    open_world(4, 1, 3); /* The fourth has no vote on the map, and hears of it from others alone. */
    const node_id before[] = {1, 2, 4};
    set_target(1, before, 3);
    REQUIRE(wait_in_force(1, before, 3));
    if (leader_of(1) != 1) {
        node_transfer(world.places[leader_of(1)].node->groups, 1, 1);
        root_run_for(&world, 500);
    }
    REQUIRE(leader_of(1) == 1);
    root_run_for(&world, 2000); /* All know that map. */
    world.judge = keep_map;
    const node_id after[] = {1, 3, 4};
    set_target(1, after, 3);
    REQUIRE(wait_in_force(1, after, 3));
    node_transfer(world.places[1].node->groups, 1, 4);
    root_run_for(&world, 500);
    REQUIRE(leader_of(1) == 4);
    REQUIRE(node_map(world.places[4].node->ctx)->version < root_map(&world)->version);
    root_run_for(&world, 3000);
    EXPECT(are_members(1, after, 3));
    world.judge = NULL;
    root_run_for(&world, 3000);
    EXPECT(are_members(1, after, 3) && is_in_force(1, after, 3));
    world_close(&world);
}
