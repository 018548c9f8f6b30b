/* core/cluster/zones: the rule of --span-zones, in the map's commands and in the planner. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/planner/planner.h"
#include "core/cluster/zones.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>
#include <string.h>

static struct cluster_map map;
static struct planner_view view;
static struct cluster_answer answer;

/* Node i + 1 is in the zone named by zones[i]; '-' is no zone. Keyspace `default` has 4 shards. */
static void begin(const char *zones, uint8_t replication)
{
    maps_init(&map, strlen(zones), 0, 4, replication);
    map.cluster_version = CLUSTER_VERSION_7;
    for (size_t i = 0; i < map.node_count; i++) {
        map.nodes[i].zone.text[0] = (char)(zones[i] == '-' ? 0 : zones[i]);
    }
    view = (struct planner_view){
        .dead_after_ms = 1000, .replace_after_ms = 1000, .moves_max = PLANNER_MOVES_DEFAULT};
}

static void add_node(char zone)
{
    (void)maps_add_node(&map, 0);
    map.nodes[map.node_count - 1].zone.text[0] = zone;
}

/* Applies the command through its encoding. */
static int apply(const struct cluster_command *command)
{
    static uint8_t bytes[CLUSTER_COMMAND_ENCODED_MAX];
    struct cluster_command read;
    struct writer w = writer_of(bytes, sizeof bytes);
    cluster_command_write(&w, command);
    REQUIRE(cluster_command_read(bytes_of(bytes, writer_size(&w)), &read) == Q_OK);
    const int result = cluster_map_apply(&map, &read, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    return result;
}

static bool is_refused(int result, const char *reason)
{
    const bool is = result == Q_EINVAL && strstr(answer.text, reason) != NULL;
    if (!is) {
        printf("# %d: %s\n", result, answer.text);
    }
    return is;
}

static int alter(bool must_span, uint8_t replication)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0]};
    command.keyspace.must_span_zones = must_span;
    command.keyspace.replication = replication;
    return apply(&command);
}

static int set_state(node_id id, enum cluster_node_state state)
{
    return apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                           .made_for = cluster_map_node(&map, id)->changed,
                                           .node = {.id = id, .state = state}});
}

static int set_zone(node_id id, char zone)
{
    const struct cluster_node *node = cluster_map_node(&map, id);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_UPDATE, .made_for = node->changed, .node = *node};
    command.node.zone.text[0] = zone;
    return apply(&command);
}

static struct cluster_command command_for(enum cluster_command_kind kind,
                                          const struct cluster_shard *shard,
                                          struct cluster_members members)
{
    return (struct cluster_command){.kind = kind,
                                    .made_for = shard->changed,
                                    .group = shard->group,
                                    .epoch = shard->epoch,
                                    .members = members};
}

static const struct cluster_shard *group_at(size_t place)
{
    return place == 0 ? &map.root : &map.shards[place - 1];
}

/* Plans once, and lets each leader report; with `prng`, about half of them. Returns whether there
 * was anything to do. */
static bool step(struct prng *prng)
{
    static struct planner_plan plan;
    struct cluster_command command;
    planner_plan(&map, &view, &plan);
    for (size_t i = 0; i < plan.target_count; i++) {
        planner_target_command(&plan, i, &command);
        REQUIRE(apply(&command) == Q_OK);
    }
    bool has_work = plan.target_count > 0;
    for (size_t i = 0; i <= map.shard_count; i++) {
        const struct cluster_shard *shard = group_at(i);
        const bool is_due = cluster_shard_is_moving(shard) || zones_rule_awaits_report(&map, shard);
        has_work = has_work || is_due;
        if (is_due && (prng == NULL || prng_chance(prng, 1, 2))) {
            command = command_for(CLUSTER_COMMAND_PLACED, shard, shard->target);
            REQUIRE(apply(&command) == Q_OK);
        }
    }
    return has_work;
}

static void settle(void)
{
    for (size_t round = 0; step(NULL); round++) {
        REQUIRE(round < 200);
    }
}

static size_t count_in(const struct cluster_members *members, char zone)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += cluster_map_node(&map, members->nodes[i])->zone.text[0] == zone;
    }
    return count;
}

/* `layout` has the numbers of replicas in the zones a, b and c, such as "220". */
static bool has_layout(const struct cluster_shard *shard, const char *layout)
{
    size_t total = 0;
    bool has = true;
    for (size_t i = 0; i < 3; i++) {
        total += (size_t)(layout[i] - '0');
        has = has && count_in(&shard->replicas, "abc"[i]) == (size_t)(layout[i] - '0');
    }
    return has && shard->replicas.count == total;
}

static bool shards_have_layout(const char *layout)
{
    bool have = true;
    for (size_t i = 0; i < map.shard_count; i++) {
        have = have && has_layout(&map.shards[i], layout);
    }
    return have;
}

static bool is_in_force(void)
{
    return zones_rule_is_in_force(&map, &map.keyspaces[0]);
}

static void begin_in_force(const char *zones, uint8_t replication)
{
    begin(zones, 1);
    REQUIRE(alter(true, replication) == Q_OK);
    settle();
    REQUIRE(is_in_force());
}

TEST(the_cluster_map_gets_an_even_number_of_voters_only_in_two_zones)
{
    static const struct {
        const char *zones;
        uint8_t replication;
        const char *voters;
    } CASES[] = {{"ab", 2, "110"},    {"aaab", 2, "110"},   {"aabb", 4, "220"},
                 {"aaabb", 4, "220"}, {"aaabbb", 4, "330"}, {"aabb---", 4, "220"},
                 {"abc", 3, "111"},   {"aaabc", 3, "111"},  {"aabbc", 4, "221"}};
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        begin_in_force(CASES[i].zones, CASES[i].replication);
        EXPECT(has_layout(&map.root, CASES[i].voters));
        EXPECT(alter(false, CASES[i].replication) == Q_OK && !map.root.spans_zones);
        settle();
        EXPECT(map.root.replicas.count == cluster_voters_wanted(map.node_count));
    }
}

TEST(an_impossible_layout_is_refused_with_a_possible_one)
{
    begin("aabb", 3);
    EXPECT(is_refused(alter(true, 3), "need three zones, with at most 1 in each: ask for --rf 4"));
    EXPECT(is_refused(alter(true, 6), "need 3 nodes in each of two zones: ask for --rf 4"));
    EXPECT(is_refused(alter(true, 1), "ask for --rf 4. The cluster has 2 in a, 2 in b"));
    EXPECT(is_refused(alter(true, CLUSTER_RF_ALL), "a fixed number of replicas"));
    begin("aab-", 3);
    EXPECT(is_refused(alter(true, 4), "or for --rf 2"));
    begin("----", 3);
    EXPECT(is_refused(alter(true, 4), "no node with a --zone"));
    begin("aabb", 3);
    map.cluster_version = CLUSTER_VERSION_6;
    EXPECT(is_refused(alter(true, 4), "too old"));
}

TEST(replicas_that_span_zones_already_need_a_report_made_after_the_rule)
{
    begin("abc", 3);
    const struct cluster_command early =
        command_for(CLUSTER_COMMAND_PLACED, &map.shards[0], map.shards[0].target);
    EXPECT(alter(true, 3) == Q_OK && !is_in_force());
    EXPECT(apply(&early) == Q_ESTALE && !map.shards[0].spans_zones);
    settle();
    EXPECT(is_in_force());
}

TEST(the_rule_and_its_state_survive_the_encoding_of_the_map)
{
    static struct cluster_map copy;
    static struct cluster_map scratch;
    begin_in_force("aabb", 4);
    const struct bytes delta = maps_delta(&map, 0);
    EXPECT(cluster_map_merge(&copy, delta, &scratch) == Q_OK);
    EXPECT(copy.keyspaces[0].must_span_zones && zones_rule_is_in_force(&copy, &copy.keyspaces[0]));
    maps_delta_free(delta);
}

TEST(a_dead_node_is_replaced_only_within_its_zone)
{
    begin_in_force("bbaaaa", 4);
    view.silent_ms[0] = 5000;
    settle();
    EXPECT(shards_have_layout("220") && has_layout(&map.root, "220"));
    EXPECT(cluster_map_node_load(&map, 1) == 1 + map.shard_count);
    const struct cluster_command lopsided =
        command_for(CLUSTER_COMMAND_TARGET, &map.root, (struct cluster_members){4, {2, 3, 4, 5}});
    EXPECT(is_refused(apply(&lopsided), "more than half"));
    add_node('b');
    settle();
    EXPECT(shards_have_layout("220") && is_in_force());
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(!cluster_members_have(&map.shards[i].replicas, 1));
    }
}

TEST(fewer_replicas_wait_if_the_zones_would_make_them_rely_on_a_dead_node)
{
    begin_in_force("aabbc", 5);
    view.silent_ms[4] = 5000;
    EXPECT(alter(true, 3) == Q_OK);
    settle();
    EXPECT(shards_have_layout("221"));
    view.silent_ms[4] = 0;
    settle();
    EXPECT(shards_have_layout("111"));
}

TEST(a_shard_with_a_replica_too_many_replaces_a_lost_one_in_the_same_step)
{
    begin("aaabb", 5);
    settle();
    add_node('b');
    view.silent_ms[4] = 5000;
    EXPECT(alter(true, 4) == Q_OK && set_state(5, CLUSTER_NODE_REMOVING) == Q_OK);
    EXPECT(set_state(3, CLUSTER_NODE_REMOVING) == Q_OK);
    settle();
    EXPECT(shards_have_layout("220") && is_in_force());
}

TEST(the_rule_comes_into_force_whichever_of_six_nodes_is_dead)
{
    for (size_t dead = 0; dead < 6; dead++) {
        begin("aaabbb", 3);
        settle();
        view.silent_ms[dead] = 5000;
        settle();
        EXPECT(alter(true, 4) == Q_OK);
        settle();
        EXPECT(is_in_force() && has_layout(&map.root, "220"));
        view.silent_ms[dead] = 0;
        settle();
        EXPECT(is_in_force() && has_layout(&map.root, "330"));
    }
}

TEST(the_cluster_map_keeps_its_voters_if_fewer_would_not_bring_the_rule_into_force)
{
    begin("aabb", 3);
    settle();
    view.silent_ms[3] = 5000;
    settle();
    EXPECT(alter(true, 4) == Q_OK);
    settle();
    EXPECT(!is_in_force() && has_layout(&map.root, "210"));
}

TEST(a_voter_is_drained_although_the_spare_node_of_its_zone_is_dead)
{
    for (node_id drained = 2; drained <= 4; drained++) {
        begin_in_force("aaaabbbb", 4);
        view.silent_ms[0] = 5000;
        settle();
        EXPECT(has_layout(&map.root, "330") && set_state(drained, CLUSTER_NODE_DRAINING) == Q_OK);
        settle();
        EXPECT(cluster_map_node_load(&map, drained) == 0);
        EXPECT(is_in_force() && has_layout(&map.root, "220"));
        view.silent_ms[0] = 0;
        settle();
        EXPECT(has_layout(&map.root, "330"));
    }
}

TEST(a_zone_keeps_the_nodes_that_the_rule_needs)
{
    begin_in_force("bbaaa", 4);
    EXPECT(is_refused(set_state(1, CLUSTER_NODE_DRAINING), "start a new node with --zone b"));
    EXPECT(is_refused(set_state(1, CLUSTER_NODE_REMOVING), "start a new node with --zone b"));
    EXPECT(is_refused(set_zone(1, 'a'), "node 1 cannot change to zone a"));
    struct cluster_command replace = {.kind = CLUSTER_COMMAND_REPLACE,
                                      .old = 1,
                                      .made_for = map.nodes[0].changed,
                                      .node = {.nonce = 999, .zone = {"a"}}};
    REQUIRE(cluster_address_set(&replace.node.peer, bytes_of_text("new:1")) == Q_OK);
    EXPECT(is_refused(apply(&replace), "cannot be replaced from outside its zone"));
    replace.node.zone.text[0] = 'b';
    EXPECT(apply(&replace) == Q_OK && set_state(6, CLUSTER_NODE_NORMAL) == Q_OK);
    EXPECT(set_state(3, CLUSTER_NODE_DRAINING) == Q_OK);
    EXPECT(is_refused(set_state(4, CLUSTER_NODE_DRAINING), "start a new node with --zone a"));
}

TEST(an_allowed_change_of_zone_needs_a_new_report_from_the_leader)
{
    begin_in_force("aabb", 4);
    EXPECT(set_zone(1, 'c') == Q_OK && !is_in_force());
    settle();
    EXPECT(is_in_force() && shards_have_layout("121") && has_layout(&map.root, "111"));
}

TEST(new_shards_span_zones_at_once_or_are_refused)
{
    begin_in_force("bbaaa", 4);
    struct cluster_command reshard = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0],
                                      .dead = {1},
                                      .dead_count = 1};
    reshard.keyspace.shard_count = 6;
    EXPECT(is_refused(apply(&reshard), "too few nodes are alive for new shards"));
    reshard.dead[0] = 3;
    EXPECT(apply(&reshard) == Q_OK && map.shard_count == 6);
    EXPECT(shards_have_layout("220") && is_in_force());
}

TEST(a_cluster_that_is_left_with_one_zone_is_repaired_and_gets_the_rule_back)
{
    begin("aaa", 1);
    map.keyspaces[0].must_span_zones = true;
    map.keyspaces[0].replication = 4;
    settle();
    EXPECT(shards_have_layout("300") && !is_in_force());
    add_node('b');
    settle();
    EXPECT(shards_have_layout("310") && !is_in_force());
    add_node('b');
    settle();
    EXPECT(shards_have_layout("220") && has_layout(&map.root, "220") && is_in_force());
}

static void disturb(struct prng *prng)
{
    const size_t place = prng_below(prng, map.node_count);
    const node_id id = map.nodes[place].id;
    switch (prng_below(prng, 5)) {
    case 0: (void)alter(true, (uint8_t)prng_between(prng, 2, 7)); break;
    case 1: (void)set_state(id, CLUSTER_NODE_DRAINING); break;
    case 2: (void)set_state(id, CLUSTER_NODE_NORMAL); break;
    case 3: (void)set_zone(id, "aabbc"[prng_below(prng, 5)]); break;
    default: view.silent_ms[place] = view.silent_ms[place] == 0 ? 5000 : 0; break;
    }
}

static bool has_majority_zone(const struct cluster_members *members)
{
    return 2 * count_in(members, 'a') > members->count ||
           2 * count_in(members, 'b') > members->count ||
           2 * count_in(members, 'c') > members->count || count_in(members, '\0') > 0;
}

TEST(no_random_change_gives_a_zone_the_majority_and_the_planner_finishes)
{
    static const char *const ZONES[] = {"aaabbb", "aaaaabb", "aabbcc", "aaabbbc", "aaabb-"};
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        begin_in_force(ZONES[seed % 5], 4);
        for (size_t round = 0; round < 40; round++) {
            disturb(&prng);
            (void)step(&prng);
            for (size_t i = 0; i <= map.shard_count; i++) {
                REQUIRE(!has_majority_zone(&group_at(i)->replicas));
                REQUIRE(!has_majority_zone(&group_at(i)->target));
            }
        }
        memset(view.silent_ms, 0, sizeof view.silent_ms);
        settle();
        EXPECT(is_in_force() && map.shards[0].replicas.count == map.keyspaces[0].replication);
        for (size_t i = 0; i < map.node_count; i++) {
            REQUIRE(map.nodes[i].state == CLUSTER_NODE_NORMAL ||
                    cluster_map_node_load(&map, map.nodes[i].id) == 0);
        }
    }
}

/* Creates database 1 as SELECT does. */
static int select_database(void)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map.version, .keyspace = map.keyspaces[0]};
    command.keyspace.name = (struct cluster_name){"db1"};
    command.keyspace.number = 1;
    command.keyspace.shard_count = 1;
    command.keyspace.is_provisional = true;
    return apply(&command);
}

TEST(a_database_with_the_rule_is_provisional_only_since_cluster_version_8)
{
    for (uint16_t version = CLUSTER_VERSION_7; version <= CLUSTER_VERSION_8; version++) {
        begin_in_force("aaabb", 4);
        map.cluster_version = version;
        REQUIRE(select_database() == Q_OK);
        EXPECT(map.keyspaces[1].is_provisional == (version == CLUSTER_VERSION_8));
        EXPECT(zones_rule_is_in_force(&map, &map.keyspaces[1]));
    }
}

TEST(replacing_the_last_keyspace_with_the_rule_frees_group_0)
{
    begin_in_force("aabb", 4);
    map.cluster_version = CLUSTER_VERSION_8;
    REQUIRE(select_database() == Q_OK && alter(false, 4) == Q_OK && map.root.spans_zones);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map.version, .keyspace = map.keyspaces[0]};
    command.keyspace.name = (struct cluster_name){"jobs"};
    command.keyspace.number = 1;
    EXPECT(apply(&command) == Q_OK && map.keyspace_count == 2 && !map.root.spans_zones);
}

TEST(a_database_inherits_a_suspended_rule_only_since_cluster_version_8)
{
    begin("bb", 2);
    map.keyspaces[0].must_span_zones = true;
    map.keyspaces[0].replication = 4;
    map.keyspaces[0].leader_zone.text[0] = 'a';
    EXPECT(is_refused(select_database(), "4 replicas need 2 nodes in each of two zones"));
    map.cluster_version = CLUSTER_VERSION_8;
    REQUIRE(select_database() == Q_OK);
    const struct cluster_shard *shard = &map.shards[map.shard_count - 1];
    EXPECT(shard->replicas.count == 2 && !shard->spans_zones);
    add_node('a');
    add_node('a');
    settle();
    EXPECT(shard->replicas.count == 4 && zones_rule_is_in_force(&map, &map.keyspaces[1]));
}
