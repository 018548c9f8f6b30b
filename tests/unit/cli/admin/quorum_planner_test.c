/* cli/admin/quorum against core/cluster/planner: the forecast is what really happens. */
#include "base/err.h"
#include "base/prng.h"
#include "cli/admin/quorum.h"
#include "core/cluster/change/change.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static bool is_dead[32]; /* By id. */

static bool apply(const struct cluster_command *command)
{
    struct cluster_answer answer;
    return cluster_map_apply(&map, command, &answer) == Q_OK;
}

static bool set_state(node_id id, enum cluster_node_state state)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE,
                                            .made_for = cluster_map_node(&map, id)->changed,
                                            .node = {.id = id, .state = state}};
    return apply(&command);
}

static size_t count_live(const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += !is_dead[members->nodes[i]];
    }
    return count;
}

static const struct cluster_shard *group_at(size_t at)
{
    return at == 0 ? &map.root : &map.shards[at - 1];
}

static bool all_have_majority(void)
{
    bool have = true;
    for (size_t i = 0; i <= map.shard_count; i++) {
        have = have && 2 * count_live(&group_at(i)->replicas) > group_at(i)->replicas.count;
    }
    return have;
}

static void settle(void)
{
    static struct planner_plan plan;
    struct planner_view view = {.dead_after_ms = 1, .moves_max = PLANNER_MOVES_DEFAULT};
    for (size_t i = 0; i < map.node_count; i++) {
        view.silent_ms[i] = is_dead[map.nodes[i].id];
    }
    do {
        planner_plan(&map, &view, &plan);
        for (size_t i = 0; i < plan.target_count; i++) {
            struct cluster_command command;
            planner_target_command(&plan, i, &command);
            REQUIRE(apply(&command));
            command.kind = CLUSTER_COMMAND_PLACED;
            command.made_for = cluster_map_shard(&map, command.group)->changed;
            REQUIRE(apply(&command));
        }
    } while (plan.target_count > 0);
}

/* As /v1/cluster says it. */
static json_t *describe(void)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < map.node_count; i++) {
        const struct cluster_node *node = &map.nodes[i];
        json_array_append_new(nodes,
                              json_pack("{s:i,s:s,s:b,s:i}", "number", (int)node->id, "state",
                                        cluster_node_state_text(node->state), "alive",
                                        !is_dead[node->id], "replaces", (int)node->replaces));
    }
    json_t *groups = json_array();
    for (size_t i = 0; i <= map.shard_count; i++) {
        json_t *members = json_array();
        for (size_t k = 0; k < group_at(i)->replicas.count; k++) {
            json_array_append_new(members, json_integer(group_at(i)->replicas.nodes[k]));
        }
        json_array_append_new(groups, json_pack("{s:i,s:o,s:s}", "id", (int)group_at(i)->group,
                                                "replicas", members, "keyspace", "default"));
    }
    json_t *root = json_incref(json_array_get(groups, 0));
    json_array_remove(groups, 0);
    const uint8_t replication = map.keyspaces[0].replication;
    return json_pack("{s:o,s:o,s:o,s:[{s:s,s:o}]}", "nodes", nodes, "map_group", root, "shards",
                     groups, "keyspaces", "name", "default", "rf",
                     replication == CLUSTER_RF_ALL ? json_string("all")
                                                   : json_integer(replication));
}

static bool replace(node_id old)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_REPLACE,
                                      .made_for = cluster_map_node(&map, old)->changed,
                                      .old = old,
                                      .node.nonce = 1000 + map.next_node};
    char address[16];
    (void)snprintf(address, sizeof address, "new%u:1", map.next_node);
    REQUIRE(cluster_address_set(&command.node.peer, bytes_of_text(address)) == Q_OK);
    return apply(&command) && set_state(map.next_node - 1, CLUSTER_NODE_NORMAL);
}

/* Up to seven nodes at rest, perhaps one of them drained, and some dead. */
static void draw_cluster(struct prng *prng)
{
    const size_t nodes = prng_between(prng, 1, 7);
    memset(is_dead, 0, sizeof is_dead);
    maps_init(&map, nodes, 0, 3, (uint8_t)prng_between(prng, 1, nodes));
    if (prng_chance(prng, 1, 4)) {
        map.keyspaces[0].replication = CLUSTER_RF_ALL;
    }
    if (prng_chance(prng, 1, 3)) {
        (void)set_state((node_id)nodes, CLUSTER_NODE_DRAINING);
    }
    settle();
    for (node_id id = 1; id <= nodes; id++) {
        is_dead[id] = prng_chance(prng, 1, 5);
    }
}

static bool carry_out(enum quorum_change change, node_id node)
{
    if (change == QUORUM_JOINS) {
        return maps_add_node(&map, 0) != NODE_NONE;
    }
    return change == QUORUM_LEAVES ? set_state(node, CLUSTER_NODE_REMOVING) : replace(node);
}

/* Returns the number of rows that were compared. */
static size_t compare(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    draw_cluster(&prng);
    if (!all_have_majority()) {
        return 0;
    }
    settle();
    const enum quorum_change change = (enum quorum_change)prng_below(&prng, 3);
    const node_id node =
        change == QUORUM_JOINS ? 0 : (node_id)prng_between(&prng, 1, map.node_count);
    const size_t voters_before = map.root.replicas.count;
    json_t *cluster = describe();
    struct quorum quorum;
    quorum_forecast(cluster, change, node, &quorum);
    const size_t count = carry_out(change, node) ? quorum.count : 0;
    settle();
    for (size_t i = 0; i < count; i++) {
        const struct quorum_row *row = &quorum.rows[i];
        const struct cluster_members *after =
            &cluster_map_shard(&map, (group_id)row->group)->replicas;
        if (after->count != row->voters_after || count_live(after) != row->live_after) {
            print_message("seed %llu, group %d: %zu of %zu foretold, %zu of %u\n",
                          (unsigned long long)seed, (int)row->group, row->live_after,
                          row->voters_after, count_live(after), after->count);
            REQUIRE(false);
        }
    }
    REQUIRE(map.root.replicas.count == voters_before || (count > 0 && quorum.rows[0].group == 0));
    quorum_deinit(&quorum);
    json_decref(cluster);
    return count;
}

TEST(each_group_ends_with_the_voters_that_were_foretold)
{
    const struct seeds seeds = seeds_of("FORECAST", seeds_count(1000, 20000));
    size_t rows = 0;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        rows += compare(seed);
    }
    EXPECT(rows >= seeds.count / 2);
}
