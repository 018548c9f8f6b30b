/* core/cluster/planner: where it leads to, and how little it moves on the way. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static struct planner_view view;
static struct planner_plan plan;
static size_t moved;   /* Replicas that had to be made. */
static size_t busiest; /* The most changes of one node at a time. */

static void begin(size_t nodes, size_t zones, uint16_t shards, uint8_t replication)
{
    maps_init(&map, nodes, zones, shards, replication);
    view = (struct planner_view){.dead_after_ms = 10000, .moves_max = PLANNER_MOVES_DEFAULT};
    moved = 0;
    busiest = 0;
}

static void apply(const struct cluster_command *command)
{
    struct cluster_answer answer;
    const int err = cluster_map_apply(&map, command, &answer);
    if (err != Q_OK) {
        printf("# %s\n", answer.text);
    }
    REQUIRE(err == Q_OK && answer.changed);
}

static void set_state(node_id id, enum cluster_node_state state)
{
    const struct cluster_node *node = cluster_map_node(&map, id);
    REQUIRE(node != NULL);
    apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                    .made_for = node->changed,
                                    .node = {.id = id, .state = state}});
}

static void place(const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->target.count; i++) {
        moved += shard->group != CLUSTER_GROUP_ROOT &&
                 !cluster_members_have(&shard->replicas, shard->target.nodes[i]);
    }
    apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_PLACED,
                                    .made_for = shard->changed,
                                    .group = shard->group,
                                    .epoch = shard->epoch,
                                    .members = shard->target});
}

static void count_busy(void)
{
    for (size_t i = 0; i < map.node_count; i++) {
        size_t changes = 0;
        for (size_t j = 0; j < map.shard_count; j++) {
            const struct cluster_shard *shard = &map.shards[j];
            changes += cluster_members_have(&shard->replicas, map.nodes[i].id) !=
                       cluster_members_have(&shard->target, map.nodes[i].id);
        }
        busiest = changes > busiest ? changes : busiest;
    }
}

/* Plans and sets the targets. Returns how many there were. */
static size_t propose(void)
{
    planner_plan(&map, &view, &plan);
    for (size_t i = 0; i < plan.target_count; i++) {
        struct cluster_command command;
        planner_target_command(&plan, i, &command);
        apply(&command);
    }
    for (size_t i = 0; i < plan.leave_count; i++) {
        struct cluster_command command;
        planner_leave_command(&plan, &map, i, &command);
        apply(&command);
    }
    count_busy();
    return plan.target_count + plan.leave_count;
}

/* Places what is moving; with `prng` about half of it. Returns how many were. */
static size_t place_some(struct prng *prng)
{
    size_t moving = 0;
    for (group_id group = 0; group < map.next_group; group++) {
        const struct cluster_shard *shard = cluster_map_shard(&map, group);
        if (shard == NULL || !cluster_shard_is_moving(shard)) {
            continue;
        }
        moving++;
        if (prng == NULL || prng_chance(prng, 1, 2)) {
            place(shard);
        }
    }
    return moving;
}

/* Until nothing is left to do; with `prng`, what is placed in between is drawn. */
static void settle(struct prng *prng)
{
    for (size_t round = 0; round < 100000; round++) {
        const size_t proposed = propose();
        const size_t moving = place_some(prng);
        if (proposed == 0 && moving == 0) {
            REQUIRE(cluster_map_is_valid(&map));
            return;
        }
    }
    REQUIRE(false);
}

static size_t load_of(node_id id)
{
    size_t load = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        load += cluster_members_have(&map.shards[i].replicas, id);
    }
    return load;
}

static size_t leads_of(node_id id)
{
    size_t leads = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        leads += map.shards[i].replicas.nodes[0] == id;
    }
    return leads;
}

/* Largest minus smallest, over the normal nodes. */
static size_t unevenness(size_t (*count)(node_id id))
{
    size_t least = SIZE_MAX;
    size_t most = 0;
    for (size_t i = 0; i < map.node_count; i++) {
        if (map.nodes[i].state == CLUSTER_NODE_NORMAL) {
            const size_t has = count(map.nodes[i].id);
            least = has < least ? has : least;
            most = has > most ? has : most;
        }
    }
    return most - least;
}

static void require_replicas(size_t wanted)
{
    for (size_t i = 0; i < map.shard_count; i++) {
        REQUIRE(map.shards[i].replicas.count == wanted);
        for (size_t j = 0; j < wanted; j++) {
            const struct cluster_node *node =
                cluster_map_node(&map, map.shards[i].replicas.nodes[j]);
            REQUIRE(node->state == CLUSTER_NODE_NORMAL);
        }
    }
}

/* The fewest replicas that must be made for an even spread over the normal nodes: whatever is
 * chosen, each node has to get from what it has to its share. Those that have most keep most. */
static size_t least_moves(void)
{
    size_t has[CLUSTER_NODES_MAX];
    size_t nodes = 0;
    size_t total = 0;
    for (size_t i = 0; i < map.node_count; i++) {
        const size_t load = load_of(map.nodes[i].id);
        total += load;
        if (map.nodes[i].state == CLUSTER_NODE_NORMAL) {
            size_t at = nodes++;
            for (; at > 0 && has[at - 1] < load; at--) {
                has[at] = has[at - 1];
            }
            has[at] = load;
        }
    }
    size_t least = 0;
    for (size_t i = 0; i < nodes; i++) {
        const size_t share = total / nodes + (i < total % nodes);
        least += share > has[i] ? share - has[i] : 0;
    }
    return least;
}

TEST(a_new_cluster_has_nothing_to_plan)
{
    for (size_t nodes = 1; nodes <= 7; nodes++) {
        const struct cluster_genesis genesis = maps_genesis(nodes);
        begin(1, 0, 1, 1);
        cluster_map_from_genesis(&map, &genesis, 16, 3);
        EXPECT(propose() == 0);
        EXPECT(unevenness(load_of) <= 1 && unevenness(leads_of) <= 1);
    }
}

TEST(a_node_that_joins_gets_its_share_and_nothing_else_moves)
{
    begin(3, 0, 16, 3);
    (void)maps_add_node(&map, 0);
    const size_t least = least_moves();
    settle(NULL);
    EXPECT(least == 12 && moved == 12);
    EXPECT(unevenness(load_of) == 0 && unevenness(leads_of) == 0);
    require_replicas(3);
    EXPECT(plan.misplaced == 0);
}

TEST(a_draining_node_is_emptied_and_a_removing_one_leaves)
{
    begin(5, 0, 16, 3);
    set_state(2, CLUSTER_NODE_DRAINING);
    const size_t had = load_of(2);
    EXPECT(had > 0 && least_moves() == had);
    planner_plan(&map, &view, &plan);
    EXPECT(plan.misplaced == had + 1); /* It is a voter, too. */
    settle(NULL);
    EXPECT(moved >= had && moved * 10 <= had * 11 && load_of(2) == 0);
    EXPECT(cluster_map_node_load(&map, 2) == 0 && cluster_map_node(&map, 2) != NULL);
    EXPECT(unevenness(load_of) == 0);
    set_state(2, CLUSTER_NODE_NORMAL);
    settle(NULL);
    EXPECT(unevenness(load_of) <= 1);
    set_state(2, CLUSTER_NODE_REMOVING);
    settle(NULL);
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 2));
    require_replicas(3);
}

TEST(a_joining_node_gets_nothing)
{
    begin(3, 0, 16, 3);
    const node_id id = maps_add_node(&map, 0);
    map.nodes[3].state = CLUSTER_NODE_JOINING;
    EXPECT(propose() == 0 && load_of(id) == 0);
}

TEST(a_node_that_replaces_another_gets_its_seats_and_nothing_else_moves)
{
    begin(5, 0, 40, 3);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_REPLACE, .made_for = map.nodes[1].changed, .old = 2};
    command.node.nonce = 999;
    /* The same address with an empty disk: F18. */
    command.node.peer = map.nodes[1].peer;
    bool had[41] = {false};
    size_t seats = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        had[i] = cluster_members_have(&map.shards[i].replicas, 2);
        seats += had[i];
    }
    apply(&command);
    (void)propose();
    EXPECT(moved == 0); /* It has not come yet: its seats are kept. */
    set_state(6, CLUSTER_NODE_NORMAL);
    settle(NULL);
    EXPECT(moved == seats);
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(cluster_members_have(&map.shards[i].replicas, 6) == had[i]);
    }
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 2));
    EXPECT(cluster_map_node(&map, 6)->replaces == NODE_NONE);
    EXPECT(cluster_members_have(&map.root.replicas, 6) && map.root.replicas.count == 5);
}

TEST(a_replacement_that_is_given_up_leaves_an_ordinary_removal)
{
    begin(5, 0, 16, 3);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_REPLACE, .made_for = map.nodes[1].changed, .old = 2};
    command.node.nonce = 999;
    EXPECT(cluster_address_set(&command.node.peer, bytes_of_text("new:1")) == Q_OK);
    apply(&command);
    settle(NULL);
    EXPECT(load_of(2) > 0);
    set_state(6, CLUSTER_NODE_LEFT);
    settle(NULL);
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 2));
    require_replicas(3);
    EXPECT(unevenness(load_of) <= 1);
}

/* Returns the new node, which is joining. */
static node_id replace(node_id old)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_REPLACE,
                                      .made_for = cluster_map_node(&map, old)->changed,
                                      .old = old,
                                      .node.nonce = 1000 + map.next_node};
    char address[16];
    (void)snprintf(address, sizeof address, "new%u:1", map.next_node);
    REQUIRE(cluster_address_set(&command.node.peer, bytes_of_text(address)) == Q_OK);
    apply(&command);
    return map.next_node - 1;
}

static void set_replication(uint8_t replication)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0]};
    command.keyspace.replication = replication;
    apply(&command);
}

TEST(no_group_shrinks_while_a_replacement_joins)
{
    for (size_t nodes = 3; nodes <= 5; nodes += 2) {
        begin(nodes, 0, 2, 1);
        set_replication(CLUSTER_RF_ALL);
        settle(NULL);
        const node_id id = replace(3);
        EXPECT(propose() == 0);
        set_state(id, CLUSTER_NODE_NORMAL);
        settle(NULL);
        EXPECT(map.root.replicas.count == nodes && map.node_count == nodes);
        require_replicas(nodes);
    }
}

TEST(a_node_that_a_keyspace_still_needs_keeps_its_vote)
{
    begin(3, 0, 2, 3);
    set_state(replace(3), CLUSTER_NODE_LEFT);
    EXPECT(propose() == 0 && map.root.replicas.count == 3);
}

TEST(the_last_of_a_chain_of_replacements_gets_the_seats_of_the_first)
{
    begin(5, 0, 20, 3);
    const size_t seats = load_of(3);
    set_state(replace(3), CLUSTER_NODE_NORMAL);
    const node_id last = replace(6);
    EXPECT(propose() == 0); /* Node 6 holds nothing, and stays as the link. */
    set_state(last, CLUSTER_NODE_NORMAL);
    settle(NULL);
    EXPECT(moved == seats && load_of(last) == seats && map.node_count == 5);
}

TEST(other_nodes_take_the_seats_of_a_replacement_that_is_dead_or_drained)
{
    for (int is_dead = 0; is_dead < 2; is_dead++) {
        begin(5, 0, 8, 3);
        const node_id id = replace(3);
        set_state(id, CLUSTER_NODE_NORMAL);
        if (is_dead) {
            view.silent_ms[5] = view.dead_after_ms;
        } else {
            set_state(id, CLUSTER_NODE_DRAINING);
        }
        while (load_of(3) > 0) {
            REQUIRE(propose() + place_some(NULL) > 0);
        }
        EXPECT(load_of(id) == 0);
    }
}

TEST(nothing_moves_to_a_node_that_has_not_answered)
{
    begin(3, 0, 8, 3);
    (void)maps_add_node(&map, 0);
    set_state(1, CLUSTER_NODE_DRAINING);
    view.is_unresponsive[3] = true;
    EXPECT(propose() == 0);
    view.is_unresponsive[3] = false;
    EXPECT(propose() > 0);
    view.is_unresponsive[3] = true;
    EXPECT(propose() == 0); /* One missed answer gives no move up. */
}

TEST(a_group_that_shrinks_drops_its_silent_members)
{
    begin(3, 0, 6, 3);
    view.is_unresponsive[0] = true;
    set_replication(1);
    set_state(3, CLUSTER_NODE_DRAINING);
    settle(NULL);
    EXPECT(map.root.replicas.count == 1 && map.root.replicas.nodes[0] == 2 && load_of(2) == 6);
}

TEST(a_shrink_whose_only_voter_dies_gets_another_target)
{
    begin(3, 0, 1, 3);
    set_replication(1);
    EXPECT(propose() == 1);
    const node_id chosen = map.shards[0].target.nodes[0];
    view.silent_ms[chosen - 1] = view.dead_after_ms;
    EXPECT(propose() == 1);
    EXPECT(map.shards[0].target.count == 1 && map.shards[0].target.nodes[0] != chosen);
}

TEST(a_group_does_not_wait_to_get_back_to_a_dead_node_that_it_may_have_dropped)
{
    begin(3, 0, 1, 3);
    view.silent_ms[2] = view.dead_after_ms;
    set_state(replace(3), CLUSTER_NODE_NORMAL);
    EXPECT(propose() == 2);
    const node_id last = replace(4);
    EXPECT(propose() == 2 && map.root.abandoned.count == 1);
    set_state(last, CLUSTER_NODE_NORMAL);
    EXPECT(propose() == 2);
    EXPECT(cluster_members_have(&map.root.target, last));
    EXPECT(cluster_members_have(&map.shards[0].target, last));
}

/* A shrink that is given up leaves no abandoned node behind. */
TEST(a_group_does_not_wait_for_a_dead_leaver_that_an_earlier_shrink_may_have_dropped)
{
    begin(5, 0, 1, 5);
    set_replication(4);
    REQUIRE(propose() == 1 && map.shards[0].abandoned.count == 0);
    const node_id dead = map.shards[0].target.nodes[0];
    view.silent_ms[dead - 1] = view.dead_after_ms;
    set_state(replace(dead), CLUSTER_NODE_NORMAL);
    (void)propose();
    EXPECT(map.shards[0].target.count == 4 && !cluster_members_have(&map.shards[0].target, dead));
}

/* The group may have the abandoned node as a voter, and so a majority that the map does not show.
 */
TEST(a_group_that_returns_to_a_dead_leaver_replaces_it_first_even_without_a_known_majority)
{
    begin(4, 0, 1, 2);
    const struct cluster_members before = map.shards[0].replicas;
    const node_id dead = before.nodes[1];
    struct cluster_command alter = {.kind = CLUSTER_COMMAND_ALTER,
                                    .made_for = map.keyspaces[0].changed,
                                    .keyspace = map.keyspaces[0]};
    alter.keyspace.replication = 3;
    apply(&alter);
    (void)propose();
    REQUIRE(map.shards[0].target.count == 3);
    view.silent_ms[dead - 1] = view.dead_after_ms;
    set_state(replace(map.shards[0].target.nodes[2]), CLUSTER_NODE_NORMAL);
    (void)propose();
    REQUIRE(map.shards[0].abandoned.count == 1);
    const node_id heir = replace(dead);
    set_state(heir, CLUSTER_NODE_NORMAL);
    (void)propose();
    EXPECT(!cluster_members_have(&map.shards[0].target, dead));
    EXPECT(cluster_members_have(&map.shards[0].target, heir));
}

TEST(a_dead_node_gets_nothing_new_and_loses_nothing_until_it_is_given_up)
{
    begin(5, 0, 16, 3);
    view.silent_ms[2] = (uint64_t)3600 * 1000;
    const size_t had = load_of(3);
    settle(NULL);
    EXPECT(moved == 0 && load_of(3) == had);
    EXPECT(cluster_members_have(&map.root.replicas, 3)); /* No live one is free for its vote. */
    (void)maps_add_node(&map, 0);
    settle(NULL);
    EXPECT(load_of(3) == had && load_of(6) > 0);
    EXPECT(!cluster_members_have(&map.root.replicas, 3));
    EXPECT(map.root.replicas.count == 5);
    view.replace_after_ms = (uint64_t)3600 * 1000;
    settle(NULL);
    EXPECT(load_of(3) == 0);
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(map.shards[i].replicas.count == 3);
    }
    view.silent_ms[2] = 0; /* It comes back: it is one of many again. */
    settle(NULL);
    EXPECT(unevenness(load_of) <= 1);
}

TEST(a_target_whose_new_node_dies_is_given_up)
{
    begin(3, 0, 4, 3);
    const node_id id = maps_add_node(&map, 0);
    EXPECT(propose() > 0);
    size_t pending = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        pending += cluster_members_have(&map.shards[i].target, id);
    }
    EXPECT(pending > 0);
    view.silent_ms[3] = view.dead_after_ms;
    view.refill_grace_ms[3] = (uint32_t)view.dead_after_ms + 1;
    EXPECT(propose() == 0);
    view.refill_grace_ms[3]--;
    EXPECT(propose() == pending);
    EXPECT(propose() == 0);
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(!cluster_members_have(&map.shards[i].target, id));
    }
    /* It may hold something of them: it cannot leave before they are placed. */
    EXPECT(cluster_map_node_load(&map, id) == pending);
    view.silent_ms[3] = 0;
    settle(NULL);
    EXPECT(unevenness(load_of) <= 1);
}

TEST(too_few_nodes_keep_what_they_have)
{
    begin(3, 0, 4, 3);
    view.silent_ms[1] = 100000;
    view.replace_after_ms = 100000;
    EXPECT(propose() == 0); /* Nobody could take its replicas. */
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(map.shards[i].replicas.count == 3);
    }
}

TEST(a_changed_replication_factor_is_carried_out)
{
    begin(5, 0, 20, 1);
    const uint8_t wanted[] = {3, 5, 2, 1, CLUSTER_RF_ALL, 3};
    const size_t replicas[] = {3, 5, 2, 1, 5, 3};
    for (size_t i = 0; i < sizeof wanted; i++) {
        struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                          .made_for = map.keyspaces[0].changed,
                                          .keyspace = map.keyspaces[0]};
        command.keyspace.replication = wanted[i];
        apply(&command);
        settle(NULL);
        require_replicas(replicas[i]);
        EXPECT(unevenness(load_of) <= 1 && unevenness(leads_of) <= 1);
    }
}

/* Shard 0 on nodes 1 and 2, shard 1 on node 3. */
static void add_given(void)
{
    uint8_t memory[64];
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_add_seats(&w, &(struct cluster_members){.count = 2, .nodes = {1, 2}});
    cluster_command_add_seats(&w, &(struct cluster_members){.count = 1, .nodes = {3}});
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = map.version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 2),
                                      .seats = bytes_of(memory, writer_size(&w))};
    command.keyspace.replication = CLUSTER_RF_GIVEN;
    apply(&command);
}

TEST(replicas_that_were_given_their_places_move_only_when_a_node_leaves)
{
    begin(5, 0, 1, 1);
    add_given();
    const struct cluster_shard *given = &map.shards[1];
    settle(NULL); /* The other keyspace makes room. */
    EXPECT(given[0].epoch == 1 && given[1].epoch == 1 && moved == 1);
    set_state(2, CLUSTER_NODE_DRAINING);
    settle(NULL);
    EXPECT(given[0].replicas.count == 2 && given[0].replicas.nodes[0] == 1);
    EXPECT(given[0].replicas.nodes[1] >= 4);
    EXPECT(given[1].replicas.count == 1 && given[1].replicas.nodes[0] == 3);
}

TEST(zones_are_used_as_evenly_as_their_nodes_allow)
{
    begin(6, 0, 30, 3);
    /* All in one zone at first; then somebody says where they are. */
    for (size_t i = 0; i < map.node_count; i++) {
        const char *zones[] = {"a", "b", "c"};
        struct cluster_command command = {
            .kind = CLUSTER_COMMAND_UPDATE, .made_for = map.nodes[i].changed, .node = map.nodes[i]};
        EXPECT(cluster_name_set(&command.node.zone, bytes_of_text(zones[i / 2])) == Q_OK);
        apply(&command);
    }
    settle(NULL);
    for (size_t i = 0; i < map.shard_count; i++) {
        bool seen[3] = {false};
        for (size_t j = 0; j < 3; j++) {
            const size_t zone = (map.shards[i].replicas.nodes[j] - 1) / 2;
            EXPECT(!seen[zone]);
            seen[zone] = true;
        }
    }
    EXPECT(unevenness(load_of) <= 1 && unevenness(leads_of) <= 1);
    /* A zone of one node holds one replica of each shard, the others share the rest. */
    set_state(1, CLUSTER_NODE_DRAINING);
    settle(NULL);
    EXPECT(load_of(1) == 0 && load_of(2) == 30);
    for (node_id id = 3; id <= 6; id++) {
        EXPECT(load_of(id) == 15);
    }
    /* A zone less: two replicas in one of the two. */
    set_state(2, CLUSTER_NODE_DRAINING);
    settle(NULL);
    for (node_id id = 3; id <= 6; id++) {
        EXPECT(load_of(id) >= 22 && load_of(id) <= 23);
    }
    for (size_t i = 0; i < map.shard_count; i++) {
        size_t in_b = 0;
        for (size_t j = 0; j < 3; j++) {
            in_b += map.shards[i].replicas.nodes[j] <= 4;
        }
        EXPECT(in_b == 1 || in_b == 2);
    }
}

TEST(group_0_has_the_voters_that_are_due)
{
    begin(1, 0, 4, 1);
    const size_t due[] = {0, 1, 1, 3, 3, 5, 5, 5, 5};
    for (size_t nodes = 1; nodes <= 8; nodes++) {
        settle(NULL);
        EXPECT(map.root.replicas.count == due[nodes]);
        (void)maps_add_node(&map, 0);
    }
    settle(NULL);
    for (size_t nodes = 9; nodes > 1; nodes--) {
        const node_id id = map.root.replicas.nodes[0];
        set_state(id, CLUSTER_NODE_REMOVING);
        settle(NULL);
        EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_NODE, id));
        EXPECT(map.root.replicas.count == cluster_voters_wanted(nodes - 1));
    }
}

TEST(voters_are_spread_over_zones_and_replaced_one_at_a_time)
{
    begin(3, 1, 1, 1);
    for (size_t i = 0; i < 6; i++) {
        (void)maps_add_node(&map, 0);
    }
    EXPECT(cluster_name_set(&map.nodes[3].zone, bytes_of_text("x")) == Q_OK);
    EXPECT(cluster_name_set(&map.nodes[4].zone, bytes_of_text("y")) == Q_OK);
    view.silent_ms[5] = 100000;
    settle(NULL);
    EXPECT(map.root.replicas.count == 5);
    EXPECT(cluster_members_have(&map.root.replicas, 4));
    EXPECT(cluster_members_have(&map.root.replicas, 5));
    EXPECT(!cluster_members_have(&map.root.replicas, 6));
    view.silent_ms[5] = 0;
    /* Two die at once: each step replaces one of them. */
    view.silent_ms[0] = 100000;
    view.silent_ms[1] = 100000;
    (void)propose();
    const struct cluster_members first = map.root.target;
    EXPECT(first.count == 5 && cluster_members_have(&first, 1) != cluster_members_have(&first, 2));
    EXPECT(propose() == 0);
    settle(NULL);
    EXPECT(!cluster_members_have(&map.root.replicas, 1));
    EXPECT(!cluster_members_have(&map.root.replicas, 2));
    EXPECT(map.root.replicas.count == 5);
    /* The founders have their votes before their zones are known. */
    begin(5, 1, 1, 1);
    const node_id apart = maps_add_node(&map, 0);
    settle(NULL);
    EXPECT(map.root.replicas.count == 5 && cluster_members_have(&map.root.replicas, apart));
}

TEST(no_node_takes_part_in_more_changes_than_it_may)
{
    begin(4, 0, 200, 3);
    view.moves_max = 3;
    (void)maps_add_node(&map, 0);
    (void)maps_add_node(&map, 0);
    set_state(1, CLUSTER_NODE_REMOVING);
    struct prng prng;
    prng_init(&prng, 1);
    settle(&prng);
    EXPECT(busiest == 3);
    EXPECT(unevenness(load_of) <= 1 && cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 1));
}

/* One life of a cluster: nodes come and go, alone and together, while moves are under way. Returns
 * the moves that were needed; `moved` says how many there were. */
static size_t live(uint64_t seed, size_t nodes, uint16_t shards, size_t events)
{
    struct prng prng;
    prng_init(&prng, seed);
    begin(nodes, 0, shards, 3);
    view.moves_max = 1 + prng_below(&prng, 8);
    size_t needed = 0;
    for (size_t i = 0; i < events; i++) {
        const size_t changes = 1 + prng_below(&prng, 3);
        for (size_t j = 0; j < changes; j++) {
            const node_id id = map.nodes[prng_below(&prng, map.node_count)].id;
            if (prng_chance(&prng, 1, 2) && map.node_count < 100) {
                (void)maps_add_node(&map, 0);
            } else if (cluster_map_normal_count(&map) > 4 &&
                       cluster_map_node(&map, id)->state == CLUSTER_NODE_NORMAL) {
                set_state(id, CLUSTER_NODE_REMOVING);
            }
        }
        needed += least_moves();
        settle(&prng);
        require_replicas(3);
        REQUIRE(unevenness(load_of) <= 1);
        REQUIRE(unevenness(leads_of) <= 1);
        REQUIRE(busiest <= view.moves_max);
    }
    return needed;
}

TEST(random_lives_move_at_most_a_tenth_more_than_they_must)
{
    size_t all_needed = 0;
    size_t all_moved = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        all_needed += live(seed, 3 + seed, (uint16_t)(40 + 10 * seed), 15);
        all_moved += moved;
    }
    printf("# small clusters: %zu moved, %zu needed\n", all_moved, all_needed);
    EXPECT(all_moved * 10 <= all_needed * 11);
}

TEST(a_hundred_nodes_with_a_thousand_shards_move_at_most_a_tenth_more_than_they_must)
{
    const size_t needed = live(7, 95, 1000, 6);
    printf("# 95..100 nodes, 1000 shards: %zu moved, %zu needed\n", moved, needed);
    EXPECT(moved >= needed && moved * 10 <= needed * 11);
}

/* A bit for each node with a replica, for each of the last 16 shards. */
static void note_holders(uint32_t out_holders[16])
{
    for (size_t i = 0; i < 16; i++) {
        const struct cluster_members *replicas = &map.shards[map.shard_count - 16 + i].replicas;
        out_holders[i] = 0;
        for (size_t k = 0; k < replicas->count; k++) {
            out_holders[i] |= 1U << replicas->nodes[k];
        }
    }
}

static void begin_ranked(size_t nodes, uint8_t replication)
{
    begin(nodes, 1, 1, (uint8_t)nodes);
    view.ranks_ring_shards = true;
    view.replace_after_ms = view.dead_after_ms;
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = map.version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_RING, 16)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = replication;
    apply(&command);
    settle(NULL);
}

static void expect_minimal_moves(node_id id, uint8_t replication)
{
    uint32_t before[16];
    uint32_t now[16];
    note_holders(before);
    const double excess = (double)load_of(id) - 1 - 16.0 * replication / (double)map.node_count;
    REQUIRE(load_of(id) > 1 && excess < 2 && excess > -2);
    view.silent_ms[id - 1] = view.dead_after_ms;
    settle(NULL);
    note_holders(now);
    for (size_t i = 0; i < 16; i++) {
        REQUIRE((before[i] & ~now[i]) == (before[i] & 1U << id));
    }
    view.silent_ms[id - 1] = 0;
    settle(NULL);
    note_holders(now);
    REQUIRE(memcmp(before, now, sizeof now) == 0);
}

TEST(ranked_shards_are_even_and_lose_and_regain_only_the_node_that_fails)
{
    for (uint8_t nodes = 3; nodes <= 7; nodes++) {
        for (uint8_t replication = 2; replication < nodes; replication++) {
            begin_ranked(nodes, replication);
            EXPECT(map.shard_count == 17);
            for (node_id id = 1; id <= nodes; id++) {
                expect_minimal_moves(id, replication);
            }
        }
    }
}
