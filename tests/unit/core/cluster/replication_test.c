/* core/cluster/replication: goals, through the codecs of commands and deltas. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/change/change.h"
#include "core/cluster/processes.h"
#include "core/cluster/replication.h"
#include "harness/cluster_maps.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];
static struct cluster_answer answer;

static void found(uint16_t version, uint8_t replication)
{
    struct cluster_genesis genesis = maps_genesis(1);
    genesis.nonces[0] = cluster_nonce_new(100, version);
    cluster_map_from_genesis(&map, &genesis, 1, replication);
    cluster_map_copy(&follower, &map);
}

static int apply(const struct cluster_command *command)
{
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, command);
    struct cluster_command decoded;
    REQUIRE(cluster_command_read(bytes_of(encoded, writer_size(&w)), &decoded) == Q_OK);
    const int result = cluster_map_apply(&map, &decoded, &answer);
    w = writer_of(encoded, sizeof encoded);
    cluster_map_delta(&map, follower.version, &w);
    REQUIRE(cluster_map_merge(&follower, bytes_of(encoded, writer_size(&w)), &scratch) == Q_OK);
    REQUIRE(maps_equal(&map, &follower));
    return result;
}

static int set_state(node_id id, enum cluster_node_state state)
{
    return apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                           .made_for = cluster_map_node(&map, id)->changed,
                                           .node = {.id = id, .state = state}});
}

/* `old` is the node that it replaces, or NODE_NONE. */
static node_id join(node_id old, const char *zone, uint64_t first_cell)
{
    struct cluster_command command = {
        .kind = old == NODE_NONE ? CLUSTER_COMMAND_JOIN : CLUSTER_COMMAND_REPLACE,
        .old = old,
        .made_for = old == NODE_NONE ? 0 : cluster_map_node(&map, old)->changed,
        .node = {.nonce = 1000 + map.next_node, .first_cell = first_cell}};
    (void)snprintf(command.node.peer.text, sizeof command.node.peer.text, "new:%u", map.next_node);
    (void)snprintf(command.node.zone.text, sizeof command.node.zone.text, "%s", zone);
    REQUIRE(apply(&command) == Q_OK);
    return answer.id;
}

static void add(const char *zone)
{
    REQUIRE(set_state(join(NODE_NONE, zone, 0), CLUSTER_NODE_NORMAL) == Q_OK);
}

static int create(uint16_t number, enum cluster_engine engine, uint8_t wanted)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = map.version,
                                      .keyspace = maps_keyspace(number, CLUSTER_PLACEMENT_MOD, 1)};
    command.keyspace.engine = engine;
    if (engine == CLUSTER_ENGINE_LEADERLESS) {
        command.keyspace.level = CLUSTER_LEVEL_QUORUM;
        command.keyspace.floor = CLUSTER_LEVEL_ONE;
    }
    command.keyspace.replication = 0;
    replication_ask(&map, &command.keyspace, wanted);
    return apply(&command);
}

static int alter(uint8_t wanted, bool must_span_zones)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0]};
    command.keyspace.must_span_zones = must_span_zones;
    replication_ask(&map, &command.keyspace, wanted);
    return apply(&command);
}

static int finalize(keyspace_id kept)
{
    return apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_FINALIZE,
                                           .made_for = map.version,
                                           .cluster_version = CLUSTER_VERSION_8,
                                           .kept = {.count = kept != 0, .ids = {kept}}});
}

static bool has(size_t place, uint8_t factor, uint8_t wanted)
{
    return follower.keyspaces[place].replication == factor &&
           replication_wanted(&follower.keyspaces[place]) == wanted;
}

TEST(each_process_that_becomes_normal_adds_a_replica_up_to_the_wanted_number)
{
    found(CLUSTER_VERSION_8, 3);
    REQUIRE(create(1, CLUSTER_ENGINE_LEADERLESS, 4) == Q_OK);
    REQUIRE(create(2, CLUSTER_ENGINE_RAFT, 1) == Q_OK);
    REQUIRE(set_state(join(NODE_NONE, "", map.nodes[0].nonce), CLUSTER_NODE_NORMAL) == Q_OK);
    const node_id second = join(NODE_NONE, "", 0);
    EXPECT(has(0, 1, 3) && has(1, 1, 4));
    REQUIRE(set_state(second, CLUSTER_NODE_NORMAL) == Q_OK);
    EXPECT(has(0, 2, 3) && has(1, 2, 4));
    for (int i = 0; i < 3; i++) {
        add("");
    }
    EXPECT(has(0, 3, 3) && has(1, 4, 4) && has(2, 1, 1));
}

TEST(below_version_8_nothing_is_raised_and_a_goal_is_refused)
{
    found(CLUSTER_VERSION_7, 3);
    REQUIRE(create(1, CLUSTER_ENGINE_RAFT, 3) == Q_OK);
    add("");
    add("");
    EXPECT(has(0, 1, 1) && has(1, 1, 1));
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0]};
    command.keyspace.replication_goal = 4;
    EXPECT(apply(&command) == Q_EINVAL && strstr(answer.text, "cluster version 8") != NULL);
}

TEST(finalizing_raises_all_but_the_kept_keyspaces_and_their_successors_once)
{
    found(CLUSTER_VERSION_7, 3);
    REQUIRE(create(1, CLUSTER_ENGINE_LEADERLESS, 1) == Q_OK);
    REQUIRE(create(2, CLUSTER_ENGINE_LEADERLESS, 1) == Q_OK);
    REQUIRE(create(3, CLUSTER_ENGINE_RAFT, CLUSTER_RF_ALL) == Q_OK);
    for (size_t i = 1; i <= 2; i++) {
        struct cluster_command reshard = {.kind = CLUSTER_COMMAND_RESHARD,
                                          .made_for = map.keyspaces[i].changed,
                                          .keyspace = map.keyspaces[i]};
        reshard.keyspace.shard_count = 2;
        REQUIRE(apply(&reshard) == Q_OK);
    }
    add("");
    REQUIRE(finalize(map.keyspaces[1].id) == Q_OK);
    EXPECT(has(0, 2, 3) && has(2, 2, 3) && has(5, 2, 3));
    EXPECT(has(1, 1, 1) && has(4, 1, 1) && has(3, CLUSTER_RF_ALL, CLUSTER_RF_ALL));
    EXPECT(finalize(KEYSPACE_NONE) == Q_OK && !answer.changed);
}

TEST(only_a_finalize_command_of_version_8_lists_keyspaces_and_at_most_all)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_FINALIZE,
                                      .cluster_version = CLUSTER_VERSION_8,
                                      .kept.count = CLUSTER_KEYSPACES_MAX};
    struct cluster_command decoded;
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, &command);
    const size_t size = writer_size(&w);
    EXPECT(cluster_command_read(bytes_of(encoded, size), &decoded) == Q_OK);
    EXPECT(decoded.kept.count == CLUSTER_KEYSPACES_MAX);
    EXPECT(cluster_command_read(bytes_of(encoded, size - 1), &decoded) == Q_EPROTO);
    EXPECT(cluster_command_read(bytes_of(encoded, size + 4), &decoded) == Q_EPROTO);
    command.cluster_version = CLUSTER_VERSION_7;
    w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, &command);
    EXPECT(cluster_command_read(bytes_of(encoded, size), &decoded) == Q_EPROTO);
}

TEST(a_keyspace_that_awaits_nodes_shrinks_with_the_cluster_but_not_from_three)
{
    found(CLUSTER_VERSION_8, 5);
    add("");
    EXPECT(set_state(1, CLUSTER_NODE_DRAINING) == Q_OK && has(0, 1, 5));
    EXPECT(set_state(1, CLUSTER_NODE_NORMAL) == Q_OK && has(0, 2, 5));
    add("");
    add("");
    EXPECT(set_state(4, CLUSTER_NODE_REMOVING) == Q_OK && has(0, 3, 5));
    EXPECT(set_state(3, CLUSTER_NODE_REMOVING) == Q_EINVAL && has(0, 3, 5));
    EXPECT(strstr(answer.text, "keeps 3 replicas") != NULL);
}

TEST(a_replacement_changes_no_factor)
{
    found(CLUSTER_VERSION_8, 3);
    add("");
    const node_id heir = join(2, "", 0);
    EXPECT(has(0, 2, 3));
    EXPECT(alter(3, false) == Q_OK && has(0, 2, 3));
    EXPECT(set_state(heir, CLUSTER_NODE_NORMAL) == Q_OK && has(0, 2, 3));
}

TEST(altering_replaces_the_goal)
{
    found(CLUSTER_VERSION_8, 3);
    EXPECT(alter(1, false) == Q_OK && answer.changed && has(0, 1, 1));
    add("");
    EXPECT(has(0, 1, 1));
    EXPECT(alter(3, false) == Q_OK && has(0, 2, 3));
    EXPECT(alter(3, false) == Q_OK && !answer.changed);
}

TEST(a_keyspace_that_spans_two_zones_grows_from_two_replicas_to_four)
{
    found(CLUSTER_VERSION_7, 3);
    add("a");
    add("b");
    REQUIRE(alter(2, true) == Q_OK);
    EXPECT(finalize(KEYSPACE_NONE) == Q_OK && has(0, 2, 3));
    add("a");
    EXPECT(has(0, 2, 3));
    add("b");
    EXPECT(has(0, 4, 4));
}

TEST(after_any_commands_a_keyspace_has_the_wanted_replicas_or_one_on_each_node)
{
    const struct seeds seeds = seeds_of("REPLICATION", seeds_count(50, 2000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        seeds_announce(seed);
        uint8_t wanted = (uint8_t)prng_between(&prng, 1, CLUSTER_REPLICAS_MAX);
        found(CLUSTER_VERSION_8, wanted);
        for (int step = 0; step < 30; step++) {
            const uint8_t other = (uint8_t)prng_between(&prng, 1, CLUSTER_REPLICAS_MAX);
            const node_id node = map.nodes[prng_below(&prng, map.node_count)].id;
            switch (prng_below(&prng, 6)) {
            case 0: add(""); break;
            case 1: wanted = alter(other, false) == Q_OK ? other : wanted; break;
            case 2: (void)set_state(node, CLUSTER_NODE_NORMAL); break;
            default: (void)set_state(node, CLUSTER_NODE_DRAINING); break;
            }
            const size_t nodes = cluster_map_normal_count(&map);
            EXPECT(has(0, nodes < wanted ? (uint8_t)nodes : wanted, wanted));
        }
    }
}
