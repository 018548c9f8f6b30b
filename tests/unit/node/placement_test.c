/* Groups that are not on every node: where they are, and that any node serves every key. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"

#define NODES  5
#define GROUPS 8

/* What the network would tell: everybody's connection to that node is made, or gone. */
static void tell(const struct world *world, node_id about, bool connected)
{
    for (node_id id = 1; id <= NODES; id++) {
        if (id != about && world->places[id].node != NULL) {
            node_peer_changed(world->places[id].node, about, connected);
        }
    }
}

static void open_world_of(struct world *world, uint32_t replication)
{
    world_prepare(world, NODES);
    world->options.shard_count = GROUPS;
    world->options.replication = replication;
    for (node_id id = 1; id <= NODES; id++) {
        const struct client_address none = {0};
        world_start(world, id);
        node_advertise(world->places[id].node->control, &none, 0);
    }
    for (node_id id = 1; id <= NODES; id++) {
        tell(world, id, true);
    }
}

static void open_world(struct world *world)
{
    open_world_of(world, 3);
}

static size_t replicas_of(const struct world *world, group_id group)
{
    size_t count = 0;
    for (node_id id = 1; id <= NODES; id++) {
        const struct node *node = world->places[id].node;
        count += node != NULL && groups_replica(node->groups, group) != NULL;
    }
    return count;
}

static void set_and_get(struct world *world, node_id writer, node_id reader, unsigned n)
{
    char key[32];
    (void)snprintf(key, sizeof key, "key-%u", n);
    struct answer set = {0};
    answer_set(world, writer, &set, key, key);
    answer_wait(world, &set);
    REQUIRE(answer_starts(&set, "OK"));
    answer_deinit(&set);
    struct answer get = {0};
    answer_get(world, reader, &get, key);
    answer_wait(world, &get);
    REQUIRE(answer_starts(&get, key));
    answer_deinit(&get);
}

TEST(each_group_has_as_many_replicas_as_asked_for_spread_over_the_nodes)
{
    struct world world;
    open_world(&world);
    world_run_for(&world, 2000);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        EXPECT(replicas_of(&world, group) == 3);
    }
    for (node_id id = 1; id <= NODES; id++) {
        const size_t count = node_group_count(world.places[id].node->groups) - 1; /* And group 0. */
        EXPECT(count == 4 || count == 5); /* 24 replicas on 5 nodes. */
    }
    world_close(&world);
}

TEST(any_node_serves_every_key_whether_it_has_a_replica_or_not)
{
    struct world world;
    open_world(&world);
    for (unsigned i = 0; i < 40; i++) {
        set_and_get(&world, 1 + i % NODES, 1 + (i + 3) % NODES, i);
    }
    EXPECT(world.places[1].node->ctx->counters.forwarded_total > 0);
    world_close(&world);
}

TEST(a_node_without_a_replica_finds_the_new_leader_after_the_old_one_died)
{
    struct world world;
    open_world(&world);
    for (unsigned i = 0; i < 10; i++) {
        set_and_get(&world, 1, 2, i);
    }
    world_crash(&world, 3, 0);
    tell(&world, 3, false);
    for (unsigned i = 10; i < 30; i++) {
        set_and_get(&world, 1 + i % 2, 4 + i % 2, i);
    }
    world_start(&world, 3);
    tell(&world, 3, true);
    for (unsigned i = 30; i < 40; i++) {
        set_and_get(&world, 3, 5, i);
    }
    EXPECT(replicas_of(&world, GROUP_FIRST) == 3);
    world_close(&world);
}

static enum world_verdict lose_all_to_one(struct world *world, const struct world_message *message)
{
    const node_id *deaf = world->judge_context;
    return message->to == *deaf ? WORLD_DROP : WORLD_PASS;
}

/* Reads of 20 keys at node 1 that come to nothing while `deaf` speaks and hears nobody. */
static int lost_reads(node_id deaf)
{
    struct world world;
    open_world(&world);
    for (unsigned i = 0; i < 20; i++) {
        set_and_get(&world, 1, 1, i);
    }
    world.judge = lose_all_to_one;
    world.judge_context = &deaf;
    world_run_for(&world, 3000); /* What it led has other leaders. */
    int lost = 0;
    for (unsigned i = 0; i < 20; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key-%u", i);
        struct answer get = {0};
        answer_get(&world, 1, &get, key);
        answer_wait(&world, &get);
        lost += get.item.kind != REPLY_BULK;
        answer_deinit(&get);
    }
    world_close(&world);
    return lost;
}

/* It looks alive; what it is asked stays without an answer. */
TEST(a_node_that_hears_nothing_is_soon_asked_nothing)
{
    for (node_id deaf = 2; deaf <= NODES; deaf++) {
        EXPECT(lost_reads(deaf) <= 1);
    }
}

TEST(a_restarted_node_has_the_groups_it_had)
{
    struct world world;
    open_world(&world);
    set_and_get(&world, 1, 2, 0);
    const size_t before = node_group_count(world.places[2].node->groups);
    world_crash(&world, 2, 0);
    world_start(&world, 2);
    world_run_for(&world, 100);
    EXPECT(node_group_count(world.places[2].node->groups) == before);
    set_and_get(&world, 2, 2, 1);
    world_close(&world);
}

TEST(nodes_that_share_no_group_find_each_other_again_when_their_connection_broke)
{
    struct world world;
    open_world_of(&world, 1);
    set_and_get(&world, 1, 2, 0);
    world_run_for(&world, 5000); /* Everything that has to be said was said. */
    for (node_id id = 1; id <= NODES; id++) {
        tell(&world, id, false);
        tell(&world, id, true);
    }
    for (unsigned i = 0; i < 20; i++) {
        set_and_get(&world, 1 + i % NODES, 1 + (i + 3) % NODES, i);
    }
    EXPECT(world.places[1].node->ctx->counters.forwarded_total > 0);
    world_close(&world);
}

static node_id leader_of(const struct world *world, group_id group)
{
    for (node_id id = 1; id <= NODES; id++) {
        const struct replica *replica = groups_replica(world->places[id].node->groups, group);
        if (replica != NULL && replica->raft.role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

static node_id stranger_to(const struct world *world, group_id group)
{
    node_id id = 1;
    while (id < NODES && groups_replica(world->places[id].node->groups, group) != NULL) {
        id++;
    }
    return id;
}

static bool get_within(struct world *world, node_id from, uint32_t timeout_ms)
{
    struct answer get = {0};
    const struct bytes key = bytes_of_text("key-0");
    answer_ask(world, from, &get, (struct request){.op = OP_GET, .args = &key, .arg_count = 1},
               timeout_ms);
    answer_wait(world, &get);
    const bool is_right = get.item.kind == REPLY_BULK;
    answer_deinit(&get);
    return is_right;
}

/* No connection breaks, and nothing arrives. */
static enum world_verdict lose_all_of_one(struct world *world, const struct world_message *message)
{
    const node_id *silent = world->judge_context;
    return message->from == *silent || message->to == *silent ? WORLD_DROP : WORLD_PASS;
}

TEST(a_leader_that_falls_silent_is_not_asked_for_ever)
{
    struct world world;
    open_world(&world);
    set_and_get(&world, 1, 2, 0);
    const group_id group =
        node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, bytes_of_text("key-0"));
    node_id old = leader_of(&world, group);
    const node_id asker = stranger_to(&world, group);
    const struct route *route = groups_route(world.places[asker].node->groups, group);
    for (int i = 0; i < 30 && route->hint != old; i++) {
        EXPECT(get_within(&world, asker, 1000));
    }
    REQUIRE(route->hint == old);
    world.judge = lose_all_of_one;
    world.judge_context = &old;
    world_run_for(&world, 5000);
    int answered = 0;
    for (int i = 0; i < 10; i++) {
        answered += get_within(&world, asker, 500);
    }
    EXPECT(answered > 0);
    world_close(&world);
}
