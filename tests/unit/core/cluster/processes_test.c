/* core/cluster/processes: whatever is asked for, no group has two votes in one process. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>
#include <string.h>

static struct cluster_map map;
static struct planner_view view;
static struct cluster_answer answer;
static node_id first_of[1024]; /* By id: what the test knows of processes, without the map. */

static const struct cluster_node *node_of(node_id id)
{
    const struct cluster_node *node = cluster_map_node(&map, id);
    REQUIRE(node != NULL);
    return node;
}

static const struct cluster_shard *group_at(size_t place)
{
    return place == 0 ? &map.root : &map.shards[place - 1];
}

static void require_apart(const struct cluster_members *members)
{
    for (size_t i = 1; i < members->count; i++) {
        for (size_t j = 0; j < i; j++) {
            REQUIRE(first_of[members->nodes[i]] != first_of[members->nodes[j]]);
        }
    }
}

/* As group 0 does it: from its bytes. */
static int apply(struct cluster_command command)
{
    uint8_t memory[CLUSTER_COMMAND_HEAD_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_write(&w, &command);
    REQUIRE(cluster_command_read(bytes_of(memory, writer_size(&w)), &command) == Q_OK);
    const int err = cluster_map_apply(&map, &command, &answer);
    for (size_t i = 0; i <= map.shard_count; i++) {
        require_apart(&group_at(i)->replicas);
        require_apart(&group_at(i)->target);
    }
    return err;
}

static int set_state(node_id id, enum cluster_node_state state)
{
    return apply((struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                          .made_for = node_of(id)->changed,
                                          .node = {.id = id, .state = state}});
}

static int set_members(enum cluster_command_kind kind,
                       const struct cluster_shard *shard,
                       struct cluster_members members)
{
    return apply((struct cluster_command){.kind = kind,
                                          .made_for = shard->changed,
                                          .group = shard->group,
                                          .epoch = shard->epoch,
                                          .members = members});
}

/* A cell of `first`, in the place of `old`; either may be NODE_NONE. */
static int join(node_id first, node_id old)
{
    const node_id id = map.next_node;
    struct cluster_command command = {.kind = CLUSTER_COMMAND_JOIN, .node = {.nonce = 100 + id}};
    char address[24];
    snprintf(address, sizeof address, "n%u:1", id);
    REQUIRE(cluster_address_set(&command.node.peer, bytes_of_text(address)) == Q_OK);
    first_of[id] = first != NODE_NONE ? first : id;
    if (first != NODE_NONE) {
        command.node.first_cell = node_of(first)->nonce;
        command.node.zone = node_of(first)->zone;
    }
    if (old != NODE_NONE) {
        command.kind = CLUSTER_COMMAND_REPLACE;
        command.old = old;
        command.made_for = node_of(old)->changed;
    }
    const int err = apply(command);
    return err == Q_OK ? set_state(id, CLUSTER_NODE_NORMAL) : err;
}

static struct cluster_command creation(uint8_t replication)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = map.version,
        .keyspace = maps_keyspace((uint16_t)map.next_keyspace, CLUSTER_PLACEMENT_MOD, 1)};
    command.keyspace.replication = replication;
    return command;
}

/* Places what moves, then plans. False when there was nothing to do. */
static bool step(void)
{
    static struct planner_plan plan;
    const uint64_t version = map.version;
    for (size_t i = 0; i <= map.shard_count; i++) {
        if (cluster_shard_is_moving(group_at(i))) {
            REQUIRE(set_members(CLUSTER_COMMAND_PLACED, group_at(i), group_at(i)->target) == Q_OK);
        }
    }
    planner_plan(&map, &view, &plan);
    struct cluster_command command;
    for (size_t i = 0; i < plan.target_count; i++) {
        planner_target_command(&plan, i, &command);
        REQUIRE(apply(command) == Q_OK);
    }
    for (size_t i = 0; i < plan.leave_count; i++) {
        planner_leave_command(&plan, &map, i, &command);
        REQUIRE(apply(command) == Q_OK);
    }
    REQUIRE(cluster_map_is_valid(&map));
    return map.version != version;
}

static void settle(void)
{
    for (size_t steps = 0; step(); steps++) {
        REQUIRE(steps < 1000);
    }
}

/* Nodes 4, 5 and 6 are second cells of 1, 2 and 3; 12 shards with 3 replicas. */
static void begin(size_t zones)
{
    maps_init(&map, 3, zones, 12, 3);
    view = (struct planner_view){.dead_after_ms = 1, .replace_after_ms = 2, .moves_max = 4};
    for (node_id id = 1; id <= 3; id++) {
        first_of[id] = id;
    }
    for (node_id id = 1; id <= 3; id++) {
        REQUIRE(join(id, NODE_NONE) == Q_OK);
    }
    settle();
}

static size_t shards_of(node_id id)
{
    return cluster_map_node_load(&map, id) - cluster_members_have(&map.root.replicas, id);
}

TEST(each_process_spreads_its_shards_evenly_over_its_cells)
{
    for (size_t zones = 0; zones <= 3; zones++) {
        begin(zones);
        REQUIRE(join(1, NODE_NONE) == Q_OK && join(1, NODE_NONE) == Q_OK);
        settle();
        for (node_id id = 1; id <= 8; id++) {
            EXPECT(shards_of(id) == (first_of[id] == 1 ? 3 : 6));
        }
        EXPECT(map.root.replicas.count == 3);
    }
}

TEST(replicas_are_limited_by_live_processes)
{
    begin(0);
    EXPECT(apply(creation(4)) == Q_EINVAL && strstr(answer.text, "as many processes") != NULL);
    struct cluster_command command = creation(3);
    command.dead[command.dead_count++] = 1;
    command.dead[command.dead_count++] = 4;
    EXPECT(apply(command) == Q_EINVAL);
    EXPECT(apply(creation(CLUSTER_RF_ALL)) == Q_OK && map.shards[12].replicas.count == 3);
}

TEST(two_cells_of_a_process_are_refused_as_target_as_seats_and_in_a_map)
{
    begin(0);
    const struct cluster_members together = {3, {1, 2, 4}};
    EXPECT(set_members(CLUSTER_COMMAND_TARGET, &map.root, together) == Q_EINVAL);
    uint8_t seats[CLUSTER_COMMAND_SEATS_SIZE];
    struct writer w = writer_of(seats, sizeof seats);
    cluster_command_add_seats(&w, &together);
    struct cluster_command command = creation(CLUSTER_RF_GIVEN);
    command.seats = bytes_of(seats, writer_size(&w));
    EXPECT(apply(command) == Q_EINVAL);
    map.root.target = together;
    EXPECT(!cluster_map_is_valid(&map));
}

TEST(a_cell_is_drained_into_its_process_but_the_last_one_is_needed)
{
    begin(0);
    EXPECT(set_state(1, CLUSTER_NODE_DRAINING) == Q_OK);
    settle();
    EXPECT(cluster_map_node_load(&map, 1) == 0 && cluster_map_node_load(&map, 4) == 13);
    EXPECT(set_state(4, CLUSTER_NODE_DRAINING) == Q_EINVAL);
    EXPECT(set_state(1, CLUSTER_NODE_LEFT) == Q_EINVAL && strstr(answer.text, "remove 4") != NULL);
}

TEST(replacing_a_first_cell_replaces_its_process)
{
    begin(0);
    EXPECT(join(2, 1) == Q_EINVAL);
    EXPECT(join(NODE_NONE, 1) == Q_OK);
    EXPECT(join(1, NODE_NONE) == Q_EINVAL);
    settle();
    EXPECT(map.node_count == 5 && cluster_map_node_load(&map, 7) == 13);
}

TEST(a_replacement_leaves_enough_processes)
{
    begin(0);
    EXPECT(set_state(1, CLUSTER_NODE_DRAINING) == Q_OK);
    settle();
    EXPECT(join(2, 4) == Q_EINVAL && strstr(answer.text, "keeps 3 replicas") != NULL);
    EXPECT(join(1, 4) == Q_OK);
    settle();
    EXPECT(join(NODE_NONE, 7) == Q_OK);
    EXPECT(join(2, 6) == Q_OK);
}

static node_id any_node(struct prng *prng)
{
    return map.nodes[prng_below(prng, map.node_count)].id;
}

/* Much of it is refused. */
static void ask_for_anything(struct prng *prng)
{
    const node_id a = any_node(prng);
    const node_id b = any_node(prng);
    const node_id c = any_node(prng);
    struct cluster_command change = {.kind = CLUSTER_COMMAND_ALTER,
                                     .made_for = map.keyspaces[0].changed,
                                     .keyspace = map.keyspaces[0]};
    switch (prng_below(prng, 8)) {
    case 0: (void)join(a, NODE_NONE); break;
    case 1: (void)join(a % 2 == 0 ? b : NODE_NONE, a % 3 == 0 ? NODE_NONE : c); break;
    case 2:
        (void)set_state(
            a, (enum cluster_node_state)prng_between(prng, CLUSTER_NODE_NORMAL, CLUSTER_NODE_LEFT));
        break;
    case 3: (void)apply(creation((uint8_t)prng_between(prng, 1, 5))); break;
    case 4: view.silent_ms[a % map.node_count] = prng_below(prng, 3); break;
    case 5:
        change.keyspace.replication = (uint8_t)prng_between(prng, 1, 5);
        (void)apply(change);
        break;
    case 6:
        change.kind = CLUSTER_COMMAND_RESHARD;
        change.keyspace.shard_count = (uint16_t)prng_between(prng, 12, 14);
        (void)apply(change);
        break;
    default:
        if (a != b && b != c && a != c) {
            (void)set_members(CLUSTER_COMMAND_TARGET, group_at(prng_below(prng, 4)),
                              (struct cluster_members){3, {a, b, c}});
        }
    }
}

TEST(random_lives_keep_the_rule_and_come_to_rest)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        begin(seed % 4);
        for (size_t i = 0; i < 60; i++) {
            ask_for_anything(&prng);
            if (prng_chance(&prng, 1, 2)) {
                (void)step();
            }
        }
        settle();
        memset(view.silent_ms, 0, sizeof view.silent_ms);
        settle();
        EXPECT(map.root.replicas.count == cluster_voters_wanted(cluster_map_normal_count(&map)));
    }
}
