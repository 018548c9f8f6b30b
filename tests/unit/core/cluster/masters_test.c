/* core/cluster/masters: which masters are recorded and given back, and the command that does it. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/change/change.h"
#include "core/cluster/epoch.h"
#include "core/cluster/leadership.h"
#include "core/cluster/masters.h"
#include "harness/cluster_maps.h"
#include "harness/seeds.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static struct masters_view view;
static uint8_t list[CLUSTER_COMMAND_MASTERS_MAX + 8];
static uint8_t encoded[CLUSTER_COMMAND_ENCODED_MAX];
static struct cluster_answer answer;

/* Shard i has the replicas i + 1, i + 2 and i + 3, modulo the number of nodes. */
static void found(size_t nodes, size_t zones, uint16_t shards)
{
    maps_init(&map, nodes, zones, shards, 3);
    map.cluster_version = CLUSTER_VERSION_6;
    for (size_t i = 0; i < shards; i++) {
        struct cluster_shard *shard = &map.shards[i];
        for (size_t j = 0; j < 3; j++) {
            shard->replicas.nodes[j] = (node_id)((i + j) % nodes + 1);
        }
        shard->target = shard->replicas;
        shard->first = shard->replicas;
    }
    cluster_map_copy(&follower, &map);
    view = (struct masters_view){.is_used = {true}};
    for (size_t i = 0; i < nodes; i++) {
        view.nodes[i] = MASTER_STEADY;
    }
}

static int recode(struct cluster_command *command)
{
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, command);
    REQUIRE(!w.failed);
    return cluster_command_read(bytes_of(encoded, writer_size(&w)), command);
}

/* Through the codecs of commands and of deltas. */
static int apply(struct cluster_command command)
{
    REQUIRE(recode(&command) == Q_OK);
    const int result = cluster_map_apply(&map, &command, &answer);
    const struct bytes delta = maps_delta(&map, follower.version);
    REQUIRE(cluster_map_merge(&follower, delta, &scratch) == Q_OK);
    maps_delta_free(delta);
    REQUIRE(maps_equal(&follower, &map));
    return result;
}

static struct cluster_command command_of(const struct writer *w, uint64_t made_for)
{
    return (struct cluster_command){.kind = CLUSTER_COMMAND_MASTERS,
                                    .made_for = made_for,
                                    .masters = bytes_of(list, writer_size(w))};
}

static int record(group_id group, node_id master, uint64_t made_for)
{
    struct writer w = writer_of(list, sizeof list);
    cluster_command_add_master(&w, group, master);
    return apply(command_of(&w, made_for));
}

/* Lets the nodes that are up plan until none has anything to do. Returns the number of commands. */
static size_t settle(void)
{
    static struct masters_scratch memory;
    size_t commands = 0;
    for (size_t at = 0, idle = 0; idle < map.node_count; at = (at + 1) % map.node_count) {
        struct writer w = writer_of(list, sizeof list);
        view.self = map.nodes[at].id;
        idle++;
        if (view.nodes[at] > MASTER_DOWN && masters_plan(&map, &view, &memory, &w) > 0) {
            REQUIRE(apply(command_of(&w, map.version)) == Q_OK && answer.changed);
            REQUIRE(++commands < 100);
            idle = 0;
        }
    }
    return commands;
}

static size_t set(node_id id, enum master_presence presence)
{
    view.nodes[id - 1] = presence;
    return settle();
}

static node_id master_of(size_t index)
{
    const struct cluster_members order = cluster_master_order(&follower, &follower.shards[index]);
    for (size_t i = 0; i < order.count; i++) {
        if (view.nodes[order.nodes[i] - 1] >= MASTER_RETURNING) {
            return order.nodes[i];
        }
    }
    return NODE_NONE;
}

static size_t count_of(node_id id)
{
    size_t count = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        count += master_of(i) == id;
    }
    return count;
}

static bool is_balanced(node_id nodes)
{
    for (node_id id = 1; id <= nodes; id++) {
        if (count_of(id) < map.shard_count / nodes ||
            count_of(id) > (map.shard_count + nodes - 1) / nodes) {
            return false;
        }
    }
    return true;
}

TEST(the_only_shard_stays_with_the_node_that_took_over_and_its_leader_follows)
{
    found(3, 0, 1);
    const uint64_t changed = map.shards[0].changed;
    EXPECT(set(1, MASTER_UNHEARD) == 0);
    EXPECT(set(1, MASTER_DOWN) == 1 && set(1, MASTER_STEADY) == 0 && master_of(0) == 2);
    struct cluster_members order;
    EXPECT(cluster_leader_order(&follower, &follower.shards[0], &order) == 0 &&
           order.nodes[0] == 2);
    EXPECT(set(3, MASTER_DOWN) == 0 && set(3, MASTER_STEADY) == 0);
    EXPECT(set(2, MASTER_DOWN) == 1 && set(2, MASTER_STEADY) == 0 && master_of(0) == 1);
    EXPECT(map.shards[0].master == NODE_NONE && map.shards[0].changed == changed);
}

TEST(a_keyspace_that_nobody_uses_at_the_port_gets_no_record)
{
    found(3, 0, 1);
    view.is_used[0] = false;
    EXPECT(set(1, MASTER_DOWN) == 0 && master_of(0) == 2);
}

TEST(the_largest_keyspace_takes_one_command_each_way)
{
    found(3, 0, CLUSTER_SHARDS_MAX);
    EXPECT(set(1, MASTER_DOWN) == 1 && set(1, MASTER_RETURNING) == 0 && count_of(1) == 0);
    EXPECT(set(1, MASTER_STEADY) == 1 && count_of(1) == CLUSTER_SHARDS_MAX / 3);
}

TEST(only_the_shards_that_improve_the_balance_go_back)
{
    found(3, 0, 4);
    EXPECT(set(1, MASTER_DOWN) == 1 && count_of(2) == 3);
    EXPECT(set(1, MASTER_STEADY) == 1 && count_of(1) == 1 && count_of(2) == 2);
}

TEST(shards_go_back_together_if_none_improves_the_balance_alone)
{
    found(3, 0, 3);
    EXPECT(record(1, 2, map.version) == Q_OK && record(2, 3, map.version) == Q_OK);
    EXPECT(settle() == 1 && count_of(1) == 1 && count_of(2) == 1);
}

TEST(a_shard_goes_back_if_that_relieves_a_process_with_several_cells)
{
    found(5, 0, 2);
    EXPECT(record(1, 2, map.version) == Q_OK);
    map.shards[1].replicas = (struct cluster_members){3, {5, 3, 4}};
    map.shards[1].target = map.shards[1].first = map.shards[1].replicas;
    map.root.replicas = map.root.target = map.root.first = map.shards[0].replicas;
    cluster_map_copy(&follower, &map);
    EXPECT(settle() == 0);
    map.nodes[4].first_cell = map.nodes[1].nonce;
    cluster_map_copy(&follower, &map);
    EXPECT(settle() == 1 && master_of(0) == 1);
}

TEST(a_keyspace_without_slots_keeps_the_one_master_that_it_shows)
{
    found(3, 0, 6);
    view.only_shown[0] = 1;
    EXPECT(set(1, MASTER_DOWN) == 1 && set(1, MASTER_STEADY) == 0);
    EXPECT(master_of(0) == 2 && master_of(3) == 1);
}

TEST(a_zone_a_pin_and_an_eviction_rank_above_the_record)
{
    found(3, 3, 1);
    map.keyspaces[0].leader_zone = map.nodes[0].zone;
    cluster_map_copy(&follower, &map);
    EXPECT(set(1, MASTER_DOWN) == 0 && set(2, MASTER_DOWN) == 1);
    EXPECT(set(2, MASTER_STEADY) == 0 && master_of(0) == 3);
    EXPECT(set(1, MASTER_STEADY) == 0 && master_of(0) == 1);

    found(3, 0, 1);
    EXPECT(set(1, MASTER_DOWN) == 1 && set(1, MASTER_STEADY) == 0);
    struct cluster_command evict = {.kind = CLUSTER_COMMAND_EVICT_LEADERS,
                                    .made_for = map.nodes[1].changed,
                                    .node = {.id = 2, .evicts_leaders = true}};
    EXPECT(apply(evict) == Q_OK && settle() == 0 && master_of(0) == 1);
    struct cluster_command pin = {.kind = CLUSTER_COMMAND_PIN_LEADER,
                                  .made_for = map.shards[0].changed,
                                  .group = 1,
                                  .node.id = 3};
    EXPECT(apply(pin) == Q_OK && map.shards[0].master == NODE_NONE);
    EXPECT(set(3, MASTER_DOWN) == 0 && set(3, MASTER_STEADY) == 0 && master_of(0) == 3);
}

TEST(a_node_that_loses_its_listener_or_its_replica_loses_its_record)
{
    found(4, 0, 1);
    EXPECT(record(1, 2, map.version) == Q_OK);
    EXPECT(set(2, MASTER_NO_LISTENER) == 1 && map.shards[0].master == NODE_NONE);
    EXPECT(record(1, 3, map.version) == Q_OK);
    struct cluster_command move = {.kind = CLUSTER_COMMAND_TARGET,
                                   .made_for = map.shards[0].changed,
                                   .group = 1,
                                   .epoch = 1,
                                   .members = {3, {1, 2, 4}}};
    EXPECT(apply(move) == Q_OK && master_of(0) == 3);
    move.kind = CLUSTER_COMMAND_PLACED;
    move.made_for = map.shards[0].changed;
    EXPECT(apply(move) == Q_OK && map.shards[0].master == NODE_NONE);
}

TEST(a_rebuilt_map_keeps_its_records_and_replaces_a_lost_master)
{
    found(3, 0, 1);
    EXPECT(record(1, 2, map.version) == Q_OK);
    const struct node_set lost = {.count = 1, .ids = {2}};
    cluster_map_rebuild(&map, &lost, 1);
    EXPECT(map.shards[0].master == 2);
    EXPECT(set(2, MASTER_DOWN) == 1 && master_of(0) == 1);
}

TEST(a_late_command_and_an_older_cluster_change_nothing)
{
    found(4, 0, 2);
    const uint64_t first = map.version;
    EXPECT(record(1, 2, first) == Q_OK && answer.changed);
    EXPECT(record(1, 2, first) == Q_OK && !answer.changed);
    EXPECT(record(1, NODE_NONE, map.version) == Q_OK && record(1, 2, first) == Q_ESTALE);
    EXPECT(record(1, 4, map.version) == Q_OK && !answer.changed);
    EXPECT(record(9, 2, map.version) == Q_OK && !answer.changed);
    struct writer w = writer_of(list, sizeof list);
    cluster_command_add_master(&w, 1, 3);
    cluster_command_add_master(&w, 2, 3);
    EXPECT(apply(command_of(&w, first)) == Q_OK);
    EXPECT(map.shards[0].master == NODE_NONE && map.shards[1].master == 3);
    found(3, 0, 1);
    map.cluster_version = follower.cluster_version = CLUSTER_VERSION_5;
    EXPECT(record(1, 2, map.version) == Q_EINVAL);
}

TEST(a_list_is_read_only_if_it_ascends_and_is_whole)
{
    const struct seeds seeds = seeds_of("MASTERS", seeds_count(500, 20000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct writer w = writer_of(list, sizeof list);
        const uint64_t count = prng_chance(&prng, 1, 20) ? CLUSTER_SHARDS_MAX + prng_below(&prng, 2)
                                                         : prng_below(&prng, 6);
        bool is_valid = count > 0 && count <= CLUSTER_SHARDS_MAX;
        group_id group = 0;
        for (uint64_t i = 0; i < count; i++) {
            const group_id step = count < 6 ? (group_id)prng_below(&prng, 9) : 1;
            is_valid = is_valid && step > 0;
            group += step;
            cluster_command_add_master(&w, group, (node_id)prng_next(&prng));
        }
        struct cluster_command command = command_of(&w, prng_next(&prng));
        if (count > 0 && prng_chance(&prng, 1, 5)) {
            command.masters.size -= prng_between(&prng, 1, 7);
            is_valid = false;
        }
        const struct bytes written = command.masters;
        EXPECT((recode(&command) == Q_OK) == is_valid);
        EXPECT(!is_valid || bytes_equal(command.masters, written));
    }
}

TEST(after_any_failures_the_plans_end_and_the_masters_are_balanced_again)
{
    const struct seeds seeds = seeds_of("MASTERS", seeds_count(100, 5000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const node_id nodes = (node_id)prng_between(&prng, 3, 7);
        found(nodes, 0, (uint16_t)prng_between(&prng, 1, 20));
        for (int i = 0; i < 20; i++) {
            (void)set((node_id)prng_between(&prng, 1, nodes),
                      (enum master_presence)prng_below(&prng, MASTER_STEADY + 1));
        }
        for (node_id id = 1; id <= nodes; id++) {
            (void)set(id, MASTER_STEADY);
        }
        EXPECT(is_balanced(nodes));
    }
}

/* ---- the Sentinel shard ---- */

static void found_with_sentinel(size_t nodes, size_t zones, uint16_t shards)
{
    found(nodes, zones, shards);
    view.lacks_port = true;
    view.sentinel = (struct sentinel_shard){.group = 1, .leader = 1, .is_asked = true};
    REQUIRE(settle() == 1 && map.shards[0].master == 1);
    view.sentinel.is_asked = false; /* Other nodes learn from the record that Sentinel is in use. */
}

/* Returns the Sentinel shard's master. */
static node_id elect(node_id leader)
{
    view.sentinel.leader = leader;
    (void)settle(); /* Only the outcome matters. */
    return cluster_sentinel_master(&follower, &follower.shards[0]);
}

TEST(the_sentinel_shard_gets_no_record_until_it_is_used)
{
    found(3, 0, 1);
    view.is_used[0] = false;
    view.sentinel = (struct sentinel_shard){.group = 1, .leader = 3};
    EXPECT(set(1, MASTER_DOWN) == 0);
    view.is_used[0] = true;
    EXPECT(settle() == 1 && map.shards[0].master == 3);

    found(3, 0, 1);
    view.sentinel = (struct sentinel_shard){.group = 1, .prefers_leader = true, .is_asked = true};
    EXPECT(settle() == 0 && elect(2) == 2 && elect(3) == 2);
}

TEST(a_new_leader_becomes_the_sentinel_master_only_if_the_old_master_has_failed)
{
    found_with_sentinel(3, 0, 1);
    EXPECT(elect(2) == 1 && elect(NODE_NONE) == 1);
    EXPECT(set(1, MASTER_DOWN) == 0 && elect(3) == 3);
    EXPECT(set(1, MASTER_STEADY) == 0 && elect(1) == 3);
    EXPECT(set(3, MASTER_UNHEARD) == 0);
}

TEST(an_unfit_sentinel_master_is_replaced_once_a_fit_replica_leads)
{
    found_with_sentinel(3, 0, 1);
    view.sentinel.unfit = (struct cluster_members){2, {1, 2}};
    EXPECT(elect(1) == 1 && elect(2) == 1 && elect(3) == 3);
    view.sentinel.unfit.count = 0;
    EXPECT(settle() == 0);
}

TEST(a_new_leader_that_must_hand_over_is_not_the_sentinel_master)
{
    found_with_sentinel(3, 3, 1);
    map.keyspaces[0].leader_zone = map.nodes[1].zone = map.nodes[0].zone;
    cluster_map_copy(&follower, &map);
    view.nodes[0] = MASTER_DOWN;
    EXPECT(elect(3) == 2 && elect(NODE_NONE) == 2);
    view.nodes[1] = MASTER_DOWN;
    EXPECT(elect(3) == 3);
    /* The preferred zone gets the master back together with the leadership. */
    EXPECT(set(1, MASTER_STEADY) == 0 && elect(1) == 1);
}

TEST(the_end_of_a_leader_eviction_does_not_change_the_sentinel_master)
{
    found_with_sentinel(3, 0, 1);
    struct cluster_command evict = {.kind = CLUSTER_COMMAND_EVICT_LEADERS,
                                    .made_for = map.nodes[0].changed,
                                    .node = {.id = 1, .evicts_leaders = true}};
    EXPECT(apply(evict) == Q_OK && settle() == 0 && elect(3) == 3);
    evict.made_for = map.nodes[0].changed;
    evict.node.evicts_leaders = false;
    EXPECT(apply(evict) == Q_OK && settle() == 0 && master_of(0) == 3);
}

TEST(the_sentinel_shard_goes_back_for_balance_only_if_no_other_shard_can)
{
    found_with_sentinel(5, 0, 5);
    view.nodes[0] = MASTER_DOWN;
    EXPECT(elect(2) == 2 && count_of(2) == 2); /* Node 1 has no replica of node 2's other shard. */
    EXPECT(set(1, MASTER_STEADY) == 1 && map.shards[0].master == 1);
}

TEST(on_three_nodes_balance_never_moves_the_sentinel_master)
{
    const struct seeds seeds = seeds_of("MASTERS", seeds_count(100, 5000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        found_with_sentinel(3, 0, (uint16_t)prng_between(&prng, 1, 20));
        view.lacks_port = prng_chance(&prng, 1, 2);
        node_id master = 1;
        for (int i = 0; i < 10; i++) {
            const node_id victim = (node_id)prng_between(&prng, 1, 3);
            const node_id winner = (victim + (node_id)prng_below(&prng, 2)) % 3 + 1;
            master = victim == master ? winner : master;
            view.nodes[victim - 1] = MASTER_DOWN;
            EXPECT(elect(master) == master);
            view.nodes[victim - 1] = MASTER_STEADY;
            EXPECT(elect(master) == master);
            EXPECT(is_balanced(3));
        }
    }
}
