/* The planner at the leader of group 0, and leaders that the map prefers. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define PATIENCE_MS 60000
#define DEAD_MS     UINT64_C(2000)

static struct world world;

static void prepare_world(size_t nodes, uint32_t shards, uint32_t replication)
{
    world_prepare(&world, nodes);
    world.options.shard_count = shards;
    world.options.replication = replication;
    world.options.dead_after_ms = DEAD_MS;
}

static void open_world(size_t nodes, uint32_t shards, uint32_t replication)
{
    prepare_world(nodes, shards, replication);
    root_open(&world);
}

static void set_state(node_id id, enum cluster_node_state state)
{
    const struct cluster_node *node = cluster_map_node(root_map(&world), id);
    REQUIRE(node != NULL);
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = node->changed,
        .node = {.id = id, .state = state},
    };
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

static size_t load_of(node_id id)
{
    return cluster_map_node_load(root_map(&world), id);
}

static bool is_voter(node_id id)
{
    return cluster_members_have(&root_map(&world)->root.replicas, id);
}

static size_t moving(void)
{
    const struct cluster_map *map = root_map(&world);
    size_t count = cluster_shard_is_moving(&map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        count += cluster_shard_is_moving(&map->shards[i]);
    }
    return count;
}

static struct node_move_status status_at(node_id id)
{
    struct node_move_status status;
    node_move_status(world.places[id].node->control, &status);
    return status;
}

TEST(a_drained_node_is_emptied_and_gets_its_share_again)
{
    prepare_world(4, 8, 2);
    world.options.watch_ms = DEAD_MS / 2; /* As servers do, nodes without a common shard ask. */
    root_open(&world);
    EXPECT(load_of(4) == 4); /* 16 replicas on four nodes; the map's voters are 1 to 3. */
    EXPECT(status_at(1).misplaced == 0 && status_at(1).moving == 0 && status_at(1).planned == 0);
    set_state(4, CLUSTER_NODE_DRAINING);
    world_run_for(&world, 200);
    EXPECT(status_at(3).misplaced > 0); /* Whichever node is asked. */
    for (int i = 0; i < PATIENCE_MS && (load_of(4) > 0 || moving() > 0); i++) {
        world_step(&world);
    }
    EXPECT(load_of(4) == 0 && moving() == 0);
    set_state(4, CLUSTER_NODE_NORMAL);
    for (int i = 0; i < PATIENCE_MS && (load_of(4) < 4 || moving() > 0); i++) {
        world_step(&world);
    }
    EXPECT(load_of(4) == 4 && moving() == 0);
    world_run_for(&world, 3000);
    EXPECT(moving() == 0);
    for (node_id id = 1; id <= 4; id++) {
        const struct node_move_status status = status_at(id);
        EXPECT(status.misplaced == 0 && status.moving == 0 && status.planned == 0);
    }
    world_close(&world);
}

TEST(a_removed_node_leaves_when_it_holds_nothing)
{
    open_world(5, 4, 2); /* All five have a vote on the map. */
    node_id goes = 5;
    set_state(goes, CLUSTER_NODE_REMOVING);
    for (int i = 0; i < PATIENCE_MS && cluster_map_node(root_map(&world), goes) != NULL; i++) {
        world_step(&world);
    }
    EXPECT(cluster_map_node(root_map(&world), goes) == NULL);
    EXPECT(cluster_map_is_gone(root_map(&world), CLUSTER_GONE_NODE, goes));
    EXPECT(root_map(&world)->root.replicas.count == 3 && !is_voter(goes));
    world_close(&world);
}

TEST(a_dead_voter_of_the_map_is_replaced_and_what_it_holds_is_not)
{
    open_world(4, 4, 2);
    node_id dead = root_leader(&world);
    const size_t load = load_of(dead);
    const uint64_t from = world.now_ms;
    world_crash(&world, dead, 0);
    for (int i = 0; i < PATIENCE_MS && (is_voter(dead) || !is_voter(4)); i++) {
        world_step(&world);
    }
    EXPECT(is_voter(4) && !is_voter(dead));
    EXPECT(world.now_ms >= from + DEAD_MS);
    world_run_for(&world, 5 * DEAD_MS);
    EXPECT(load_of(dead) == load - 1); /* Nobody gave it up. */
    world_close(&world);
}

TEST(what_a_node_holds_is_made_anew_when_it_is_given_up)
{
    world_prepare(&world, 4);
    world.options.shard_count = 4;
    world.options.replication = 2;
    world.options.dead_after_ms = DEAD_MS;
    world.options.replace_after_ms = 2 * DEAD_MS;
    root_open(&world);
    const node_id dead = world_other(&world, root_leader(&world), 4);
    const uint64_t from = world.now_ms;
    REQUIRE(load_of(dead) > 1);
    /* A group of two loses its majority with one of them, and cannot be mended: give each three. */
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), 1);
    struct cluster_command alter = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    alter.keyspace.replication = 3;
    REQUIRE(root_change(&world, 1, &alter) == Q_OK);
    world_run_for(&world, 500);
    for (int i = 0; i < PATIENCE_MS && moving() > 0; i++) {
        world_step(&world);
    }
    REQUIRE(moving() == 0 && root_map(&world)->shards[0].replicas.count == 3);
    world_crash(&world, dead, 0);
    for (int i = 0; i < PATIENCE_MS && (load_of(dead) > 0 || moving() > 0); i++) {
        world_step(&world);
    }
    EXPECT(load_of(dead) == 0 && moving() == 0);
    EXPECT(world.now_ms >= from + 2 * DEAD_MS);
    for (size_t i = 0; i < root_map(&world)->shard_count; i++) {
        EXPECT(root_map(&world)->shards[i].replicas.count == 3);
    }
    EXPECT(cluster_map_node(root_map(&world), dead)->state == CLUSTER_NODE_NORMAL);
    world_close(&world);
}

TEST(a_node_that_has_nothing_to_say_does_not_count_as_dead)
{
    open_world(4, 1, 1); /* The fourth has neither a replica nor a vote. */
    REQUIRE(load_of(4) == 0);
    for (int i = 0; i < 10; i++) {
        world_run_for(&world, DEAD_MS / 2);
        EXPECT(links_silent_ms(world.places[root_leader(&world)].node->links, 4) < DEAD_MS);
    }
    EXPECT(links_silent_ms(world.places[1].node->links, 1) == 0);
    world_crash(&world, 4, 0);
    world_run_for(&world, 2 * DEAD_MS);
    EXPECT(links_silent_ms(world.places[root_leader(&world)].node->links, 4) > DEAD_MS);
    world_close(&world);
}

/* ---- nodes that come ---- */

/* Places behind the list join through the first two. */
static void join_by_contacts(const struct world_place *place, struct node_options *options)
{
    if (place->id > place->world->listed) {
        options->address_count = 0;
        options->contact_count = 2;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
        (void)snprintf(options->contacts[1], sizeof options->contacts[1], "127.0.0.1:7002");
    }
}

static bool is_settled(void)
{
    struct node_move_status status = status_at(root_leader(&world));
    return moving() == 0 && status.planned == 0 && status.misplaced == 0;
}

static bool settles(void)
{
    for (int i = 0; i < PATIENCE_MS; i++) {
        if (root_leader(&world) != NODE_NONE && is_settled()) {
            return true;
        }
        root_step(&world);
    }
    return false;
}

static void write_or_expect(node_id at, bool writes)
{
    for (int i = 0; i < 20; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        struct answer answer = {0};
        if (writes) {
            answer_set(&world, at, &answer, key, key);
        } else {
            answer_get(&world, at, &answer, key);
        }
        answer_wait(&world, &answer);
        REQUIRE(answer_starts(&answer, writes ? "OK" : key));
        answer_deinit(&answer);
    }
}

static void join(node_id id)
{
    root_start(&world, id);
    for (int i = 0; i < PATIENCE_MS; i++) {
        const struct cluster_node *node = cluster_map_node(root_map(&world), id);
        if (node != NULL && node->state == CLUSTER_NODE_NORMAL) {
            return;
        }
        root_step(&world);
    }
    test_failed("the node joins", __FILE__, __LINE__);
}

TEST(nodes_that_join_get_their_share_and_one_that_goes_gives_its_back)
{
    world_prepare(&world, 5);
    world.listed = 3;
    world.dials = true;
    world.tweak = join_by_contacts;
    world.options.shard_count = 10;
    world.options.replication = 2;
    world.options.dead_after_ms = DEAD_MS;
    for (node_id id = 1; id <= 3; id++) {
        root_start(&world, id);
    }
    for (int i = 0;
         i < PATIENCE_MS && (root_leader(&world) == NODE_NONE || root_map(&world)->version == 0);
         i++) {
        root_step(&world);
    }
    write_or_expect(1, true);
    join(4);
    EXPECT(settles());
    EXPECT(load_of(4) == 5); /* 20 replicas on four nodes. */
    join(5);
    EXPECT(settles());
    EXPECT(root_map(&world)->root.replicas.count == 5);
    for (node_id id = 1; id <= 5; id++) {
        EXPECT(load_of(id) == 5); /* Four replicas each, and a vote on the map. */
        write_or_expect(id, false);
    }
    set_state(1, CLUSTER_NODE_REMOVING);
    for (int i = 0; i < PATIENCE_MS && cluster_map_node(root_map(&world), 1) != NULL; i++) {
        root_step(&world);
        world.places[1].may_fail = true; /* It stops when it is told that it has left. */
    }
    EXPECT(cluster_map_node(root_map(&world), 1) == NULL);
    world_crash(&world, 1, 0);
    EXPECT(settles());
    EXPECT(root_map(&world)->root.replicas.count == 3);
    write_or_expect(5, false);
    world_close(&world);
}

/* ---- preferred leaders ---- */

static node_id leader_of(group_id group)
{
    node_id leader = NODE_NONE;
    raft_term term = 0;
    for (node_id id = 1; id <= world.count; id++) {
        const struct node *node = world.places[id].node;
        if (node != NULL && node_raft(node->groups, group)->role == RAFT_LEADER &&
            node_raft(node->groups, group)->hard.term > term) {
            leader = id;
            term = node_raft(node->groups, group)->hard.term;
        }
    }
    return leader;
}

static node_id preferred(group_id group)
{
    return cluster_map_shard(root_map(&world), group)->replicas.nodes[0];
}

/* Groups that are led by whom the map prefers. */
static size_t led_well(group_id groups)
{
    size_t count = 0;
    for (group_id group = 0; group <= groups; group++) {
        count += leader_of(group) == preferred(group);
    }
    return count;
}

TEST(groups_come_to_be_led_by_whom_the_map_prefers)
{
    world_prepare(&world, 3);
    world.options.shard_count = 6;
    world.options.prefer_after_ms = 500;
    root_open(&world);
    world_run_for(&world, 4000);
    EXPECT(led_well(6) == 7);
    world_crash(&world, 1, 0);
    world_run_for(&world, 3000);
    EXPECT(leader_of(1) != NODE_NONE && led_well(6) < 7);
    root_start(&world, 1);
    world_run_for(&world, 4000);
    EXPECT(led_well(6) == 7);
    world_close(&world);
}

static enum world_verdict delay_from_node_1(struct world *in, const struct world_message *message)
{
    if (message->from != 1) {
        return WORLD_PASS;
    }
    world_post(in, message, in->now_ms + 30);
    return WORLD_DROP;
}

TEST(leadership_returns_to_a_node_that_acknowledges_every_write_after_its_commit)
{
    prepare_world(3, 1, 3);
    world.options.prefer_after_ms = 500;
    root_open(&world);
    world_run_for(&world, 12000);
    REQUIRE(preferred(1) == 1 && leader_of(1) == 1);
    world.judge = delay_from_node_1;
    node_transfer(world.places[1].node->groups, 1, 2);
    world_run_for(&world, 200);
    REQUIRE(leader_of(1) == 2);
    const uint64_t until_ms = world.now_ms + 3000;
    while (leader_of(1) != 1 && world.now_ms < until_ms) {
        struct answer answer = {0};
        answer_set(&world, 2, &answer, "key", "value");
        answer_wait(&world, &answer);
        EXPECT(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
        world_run_for(&world, 10);
    }
    EXPECT(leader_of(1) == 1);
    world_close(&world);
}

TEST(leadership_does_not_go_to_and_fro)
{
    world_prepare(&world, 3);
    world.options.shard_count = 1;
    world.options.prefer_after_ms = 500;
    root_open(&world);
    world_run_for(&world, 4000);
    const node_id first = preferred(1);
    const node_id other = world_other(&world, first, first);
    REQUIRE(leader_of(1) == first);
    node_transfer(world.places[first].node->groups, 1, other);
    world_run_for(&world, 200);
    REQUIRE(leader_of(1) == other);
    world_run_for(&world, 2000);
    REQUIRE(leader_of(1) == first); /* It handed over, now or as it began. */
    node_transfer(world.places[first].node->groups, 1, other);
    world_run_for(&world, 5000);
    EXPECT(leader_of(1) == other); /* Not again so soon. */
    world_run_for(&world, 8000);
    EXPECT(leader_of(1) == first);
    world_close(&world);
}

TEST(without_the_setting_whoever_leads_goes_on)
{
    world_prepare(&world, 3);
    world.options.shard_count = 1;
    root_open(&world);
    world_run_for(&world, 1000);
    const node_id other = preferred(1) == 1 ? 2 : 1;
    node_transfer(world.places[leader_of(1)].node->groups, 1, other);
    world_run_for(&world, 10000);
    EXPECT(leader_of(1) == other);
    world_close(&world);
}
