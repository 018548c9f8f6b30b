/* core/cluster/change: what commands do, that they do it once, and what refusals say. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/change/map_edit.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static struct cluster_map before;
static struct cluster_answer answer;

/* Through its encoding, as it comes out of the log. */
static int apply(const struct cluster_command *command)
{
    static uint8_t memory[CLUSTER_COMMAND_ENCODED_MAX];
    static struct cluster_command read;
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_write(&w, command);
    REQUIRE(!w.failed);
    REQUIRE(cluster_command_read(bytes_of(memory, writer_size(&w)), &read) == Q_OK);
    cluster_map_copy(&before, &map);
    const int result = cluster_map_apply(&map, &read, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    if (result != Q_OK || !answer.changed) {
        REQUIRE(maps_equal(&map, &before));
    }
    return result;
}

/* Applies, and again: the second time nothing changes. */
static bool accepted(const struct cluster_command *command)
{
    if (apply(command) != Q_OK || !answer.changed) {
        printf("# %s\n", answer.text);
        return false;
    }
    const uint32_t id = answer.id;
    return apply(command) == Q_OK && !answer.changed && answer.id == id;
}

static bool refused(const struct cluster_command *command, int wanted, const char *words)
{
    const int result = apply(command);
    const bool is_right = result == wanted && strstr(answer.text, words) != NULL;
    if (!is_right) {
        printf("# %d: %s\n", result, answer.text);
    }
    return is_right;
}

static struct cluster_command join(uint64_t nonce, const char *peer)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_JOIN, .made_for = map.version};
    command.node.nonce = nonce;
    REQUIRE(cluster_address_set(&command.node.peer, bytes_of_text(peer)) == Q_OK);
    return command;
}

static struct cluster_command state(node_id id, enum cluster_node_state wanted)
{
    const struct cluster_node *node = cluster_map_node(&map, id);
    return (struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                    .made_for = node == NULL ? 0 : node->changed,
                                    .node = {.id = id, .state = wanted}};
}

static struct cluster_command update(node_id id)
{
    const struct cluster_node *node = cluster_map_node(&map, id);
    return (struct cluster_command){
        .kind = CLUSTER_COMMAND_UPDATE, .made_for = node->changed, .node = *node};
}

static struct cluster_command replace(node_id old, uint64_t nonce, const char *peer)
{
    struct cluster_command command = join(nonce, peer);
    command.kind = CLUSTER_COMMAND_REPLACE;
    command.made_for = cluster_map_node(&map, old)->changed;
    command.old = old;
    return command;
}

static struct cluster_command create(uint16_t number, enum cluster_placement placement)
{
    return (struct cluster_command){.kind = CLUSTER_COMMAND_CREATE,
                                    .made_for = map.version,
                                    .keyspace = maps_keyspace(number, placement, 1)};
}

static struct cluster_command alter(keyspace_id id)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(&map, id);
    return (struct cluster_command){
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
}

static struct cluster_command drop(keyspace_id id)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(&map, id);
    return (struct cluster_command){.kind = CLUSTER_COMMAND_DROP,
                                    .made_for = keyspace == NULL ? 0 : keyspace->changed,
                                    .keyspace = {.id = id}};
}

static struct cluster_command target(group_id group, size_t count, const node_id *nodes)
{
    const struct cluster_shard *shard = cluster_map_shard(&map, group);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                      .made_for = shard->changed,
                                      .group = group,
                                      .epoch = shard->epoch};
    command.members.count = (uint8_t)count;
    memcpy(command.members.nodes, nodes, count * sizeof nodes[0]);
    return command;
}

static struct cluster_command placed(group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(&map, group);
    return (struct cluster_command){.kind = CLUSTER_COMMAND_PLACED,
                                    .made_for = shard->changed,
                                    .group = group,
                                    .epoch = shard->epoch,
                                    .members = shard->target};
}

/* --- Nodes ------------------------------------------------------------------------------------ */

TEST(a_directory_joins_once_whatever_is_repeated)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = join(77, "new:1");
    EXPECT(accepted(&command));
    EXPECT(answer.id == 4 && cluster_map_node(&map, 4)->state == CLUSTER_NODE_JOINING);
    EXPECT(map.next_node == 5 && cluster_map_node(&map, 4)->changed == map.version);
    command = state(4, CLUSTER_NODE_NORMAL);
    EXPECT(accepted(&command));
    /* The join comes once more, late, and with another address: it is the same directory. */
    command = join(77, "other:1");
    EXPECT(apply(&command) == Q_OK && !answer.changed && answer.id == 4);
}

TEST(joins_that_cannot_be_are_refused_with_what_to_do)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = join(77, "n2:1");
    EXPECT(refused(&command, Q_EINVAL, "quorate member replace 2 n2:1"));
    command = join(78, "new:1");
    EXPECT(accepted(&command));
    command = state(4, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command));
    command = join(78, "new:1");
    EXPECT(refused(&command, Q_EINVAL, "was node 4 of this cluster, which has left for good"));
    command = join(79, "new:1");
    EXPECT(accepted(&command));
    EXPECT(answer.id == 5); /* Not 4: ids are never given twice. */
    for (uint64_t nonce = 1000; map.node_count < CLUSTER_NODES_MAX; nonce++) {
        char peer[24];
        (void)snprintf(peer, sizeof peer, "x%u:1", (unsigned)nonce);
        command = join(nonce, peer);
        EXPECT(accepted(&command));
    }
    command = join(80, "last:1");
    EXPECT(refused(&command, Q_EINVAL, "128 nodes, which is the most"));
}

TEST(addresses_change_by_the_word_of_the_directory_s_owner)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = update(2);
    EXPECT(cluster_address_set(&command.node.peer, bytes_of_text("moved:9")) == Q_OK);
    command.node.listener_count = 1;
    command.node.listeners[0].kind = CLUSTER_LISTENER_RESP;
    EXPECT(cluster_name_set(&command.node.listeners[0].name, bytes_of_text("resp")) == Q_OK);
    EXPECT(cluster_address_set(&command.node.listeners[0].advertised, bytes_of_text("o:6")) ==
           Q_OK);
    const struct cluster_command late = command;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_node_by_peer(&map, bytes_of_text("moved:9"))->id == 2);
    EXPECT(cluster_map_node_by_peer(&map, bytes_of_text("n2:1")) == NULL);
    command = update(2);
    EXPECT(cluster_address_set(&command.node.peer, bytes_of_text("moved:10")) == Q_OK);
    EXPECT(accepted(&command));
    EXPECT(refused(&late, Q_ESTALE, "node 2 changed in version"));
    command = update(2);
    command.node.nonce++;
    EXPECT(cluster_address_set(&command.node.peer, bytes_of_text("stolen:1")) == Q_OK);
    EXPECT(refused(&command, Q_EINVAL, "another data directory"));
    command = update(2);
    EXPECT(cluster_address_set(&command.node.peer, bytes_of_text("n3:1")) == Q_OK);
    EXPECT(refused(&command, Q_EINVAL, "n3:1 is the address of node 3"));
    command = update(2);
    command.node.id = 9;
    EXPECT(refused(&command, Q_EINVAL, "there is no node 9"));
}

TEST(nodes_are_drained_and_leave_when_they_are_empty)
{
    maps_init(&map, 4, 0, 1, 3);
    struct cluster_command command = state(1, CLUSTER_NODE_LEFT);
    EXPECT(refused(&command, Q_EINVAL, "quorate member drain 1"));
    command = state(1, CLUSTER_NODE_DRAINING);
    EXPECT(accepted(&command));
    const struct cluster_command late = state(1, CLUSTER_NODE_NORMAL);
    EXPECT(accepted(&late));
    command = state(1, CLUSTER_NODE_REMOVING);
    EXPECT(accepted(&command));
    command = state(1, CLUSTER_NODE_LEFT);
    EXPECT(refused(&command, Q_EINVAL, "node 1 still has"));
    command.made_for--;
    EXPECT(refused(&command, Q_ESTALE, "node 1 changed"));
    command = target(CLUSTER_GROUP_FIRST, 3, (const node_id[]){2, 3, 4});
    EXPECT(accepted(&command));
    command = placed(CLUSTER_GROUP_FIRST);
    EXPECT(accepted(&command));
    command = state(1, CLUSTER_NODE_LEFT);
    EXPECT(refused(&command, Q_EINVAL, "node 1 still has")); /* It votes on the map. */
    command = target(CLUSTER_GROUP_ROOT, 3, (const node_id[]){2, 3, 4});
    EXPECT(accepted(&command));
    command = placed(CLUSTER_GROUP_ROOT);
    EXPECT(accepted(&command));
    command = state(1, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command));
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 1));
    command = state(1, CLUSTER_NODE_NORMAL);
    EXPECT(refused(&command, Q_EINVAL, "node 1 has left the cluster for good"));
    command = state(9, CLUSTER_NODE_LEFT);
    EXPECT(refused(&command, Q_EINVAL, "there is no node 9"));
}

TEST(a_node_that_is_needed_is_not_drained)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = state(3, CLUSTER_NODE_DRAINING);
    EXPECT(refused(&command, Q_EINVAL,
                   "keyspace default keeps 3 replicas, and only 2 nodes would be left"));
    EXPECT(strstr(answer.text, "quorate keyspace alter default --rf 2") != NULL);
    command = state(3, CLUSTER_NODE_REMOVING);
    EXPECT(refused(&command, Q_EINVAL, "add a node first"));
    command = alter(1);
    command.keyspace.replication = 1;
    EXPECT(accepted(&command));
    command = state(3, CLUSTER_NODE_DRAINING);
    EXPECT(accepted(&command));
    command = state(2, CLUSTER_NODE_DRAINING);
    EXPECT(accepted(&command));
    command = state(1, CLUSTER_NODE_DRAINING);
    EXPECT(refused(&command, Q_EINVAL, "node 1 is the last node that may hold data"));
}

TEST(an_empty_normal_node_leaves_at_once_but_not_when_it_is_needed)
{
    maps_init(&map, 3, 0, 1, 3);
    (void)maps_add_node(&map, 0);
    struct cluster_command command = state(4, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command));
    (void)maps_add_node(&map, 0);
    command = alter(1);
    command.keyspace.replication = 4;
    EXPECT(accepted(&command));
    command = state(5, CLUSTER_NODE_LEFT);
    EXPECT(refused(&command, Q_EINVAL, "keeps 4 replicas"));
}

TEST(states_that_make_no_sense_are_refused)
{
    maps_init(&map, 4, 0, 1, 3);
    struct cluster_command command = state(1, CLUSTER_NODE_JOINING);
    EXPECT(refused(&command, Q_EINVAL, "node 1 has joined already"));
    command = join(77, "new:1");
    EXPECT(accepted(&command));
    command = state(5, CLUSTER_NODE_DRAINING);
    EXPECT(refused(&command, Q_EINVAL, "still joining"));
    command = state(5, CLUSTER_NODE_REMOVING);
    EXPECT(refused(&command, Q_EINVAL, "remove it"));
    command = replace(5, 78, "other:1");
    EXPECT(refused(&command, Q_EINVAL, "still joining"));
}

TEST(a_joining_node_can_leave_at_once)
{
    maps_init(&map, 3, 0, 1, 3);
    struct cluster_command command = join(77, "new:1");
    EXPECT(accepted(&command));
    command = state(4, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command) && cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 4));
}

TEST(from_version_3_on_a_replacement_can_be_cancelled)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = replace(2, 77, "new:1");
    EXPECT(accepted(&command));
    command = state(2, CLUSTER_NODE_NORMAL);
    map.cluster_version = CLUSTER_VERSION_2;
    EXPECT(refused(&command, Q_EINVAL, "too old"));
    map.cluster_version = CLUSTER_VERSION_3;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_node(&map, 2)->state == CLUSTER_NODE_NORMAL);
    EXPECT(cluster_map_node(&map, 4)->replaces == NODE_NONE);
}

TEST(from_version_3_on_a_replacement_at_the_same_address_is_superseded_there)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = replace(2, 77, "n2:1");
    EXPECT(accepted(&command));
    command = replace(4, 78, "n2:1");
    map.cluster_version = CLUSTER_VERSION_2;
    EXPECT(refused(&command, Q_EINVAL, "still joining"));
    map.cluster_version = CLUSTER_VERSION_3;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_is_valid(&map) && cluster_map_node(&map, 5)->replaces == 4);
    command = state(2, CLUSTER_NODE_NORMAL);
    EXPECT(refused(&command, Q_EINVAL, "node 5 has its address now"));
    command = state(4, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command) && cluster_map_is_valid(&map));
    command = state(2, CLUSTER_NODE_DRAINING);
    EXPECT(refused(&command, Q_EINVAL, "node 5 has its address now"));
    command = replace(1, 79, "n2:1");
    EXPECT(refused(&command, Q_EINVAL, "n2:1 is the address of node"));
}

TEST(a_node_is_replaced_by_one_command)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = replace(2, 77, "n2:1"); /* At the same address. */
    EXPECT(accepted(&command));
    EXPECT(answer.id == 4 && cluster_map_node(&map, 2)->state == CLUSTER_NODE_REMOVING);
    EXPECT(cluster_map_node(&map, 4)->replaces == 2);
    EXPECT(cluster_map_node_by_peer(&map, bytes_of_text("n2:1"))->id == 4);
    command = state(2, CLUSTER_NODE_NORMAL);
    EXPECT(refused(&command, Q_EINVAL, "too old"));
    command = state(2, CLUSTER_NODE_DRAINING);
    EXPECT(refused(&command, Q_EINVAL, "is being replaced"));
    command = replace(2, 78, "third:1");
    EXPECT(refused(&command, Q_EINVAL, "by node 4 already"));
    command = join(79, "n2:1");
    EXPECT(refused(&command, Q_EINVAL, "n2:1 is the address of node"));
    /* The replacer is given up: the old one may stay again. */
    command = state(4, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command));
    command = state(2, CLUSTER_NODE_NORMAL);
    EXPECT(accepted(&command));
    /* A member that holds nothing may do it, too; one that holds something may not. */
    command = replace(2, map.nodes[0].nonce, "n1:1");
    EXPECT(refused(&command, Q_EINVAL, "node 1 is in use already"));
    (void)maps_add_node(&map, 0);
    command = replace(2, cluster_map_node(&map, 5)->nonce, "n5:1");
    const struct cluster_command late = command;
    EXPECT(accepted(&command));
    EXPECT(answer.id == 5 && cluster_map_node(&map, 5)->replaces == 2);
    for (group_id group = 0; group <= 4; group++) {
        command = target(group, 3, (const node_id[]){1, 5, 3});
        EXPECT(accepted(&command));
        command = placed(group);
        EXPECT(accepted(&command));
    }
    command = state(2, CLUSTER_NODE_LEFT);
    EXPECT(accepted(&command));
    EXPECT(cluster_map_node(&map, 5)->replaces == NODE_NONE);
    EXPECT(apply(&late) == Q_OK && !answer.changed && answer.id == 5);
}

/* --- Keyspaces -------------------------------------------------------------------------------- */

TEST(keyspaces_are_created_altered_and_dropped)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_SLOTS);
    command.keyspace.shard_count = 8;
    command.keyspace.replication = 3;
    EXPECT(accepted(&command));
    EXPECT(answer.id == 2 && map.shard_count == 12);
    EXPECT(cluster_map_keyspace(&map, 2)->first_count == 8);
    EXPECT(cluster_map_shard(&map, 5)->keyspace == 2 && cluster_map_shard(&map, 5)->epoch == 1);
    command = alter(2);
    EXPECT(cluster_name_set(&command.keyspace.name, bytes_of_text("carts")) == Q_OK);
    command.keyspace.number = CLUSTER_NUMBER_NONE;
    command.keyspace.level = CLUSTER_LEVEL_LOCAL;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_keyspace_by_name(&map, bytes_of_text("carts"))->id == 2);
    EXPECT(cluster_map_keyspace_by_number(&map, 1) == NULL);
    command = drop(2);
    command.key_count = 1;
    EXPECT(refused(&command, Q_EINVAL, "keyspace carts is not empty: it holds 1 key;"));
    command.is_forced = true;
    EXPECT(accepted(&command));
    EXPECT(map.shard_count == 4 && cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 5));
    command = create(1, CLUSTER_PLACEMENT_SLOTS);
    EXPECT(accepted(&command));
    EXPECT(answer.id == 3 && cluster_map_shard(&map, 13)->keyspace == 3);
}

TEST(a_repeated_creation_is_told_from_a_second_one)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_MOD);
    EXPECT(accepted(&command));
    struct cluster_command other = command;
    other.keyspace.value_size_max++;
    EXPECT(refused(&other, Q_EINVAL, "keyspace k1 exists already"));
    other = create(1, CLUSTER_PLACEMENT_MOD); /* Made when it was there already. */
    EXPECT(refused(&other, Q_EINVAL, "keyspace k1 exists already"));
}

TEST(descriptions_that_cannot_be_are_refused_with_what_to_do)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = create(0, CLUSTER_PLACEMENT_MOD);
    EXPECT(refused(&command, Q_EINVAL, "number 0 is that of keyspace default"));
    command = create(CLUSTER_NUMBER_MAX + 1, CLUSTER_PLACEMENT_MOD);
    EXPECT(refused(&command, Q_EINVAL, "at most 9999"));
    command.keyspace.number = CLUSTER_NUMBER_MAX;
    EXPECT(cluster_name_set(&command.keyspace.name, bytes_of_text("cluster")) == Q_OK);
    EXPECT(refused(&command, Q_EINVAL, "choose another one"));
    EXPECT(cluster_name_set(&command.keyspace.name, bytes_of_text("")) == Q_OK);
    EXPECT(refused(&command, Q_EINVAL, "needs a name"));
    EXPECT(cluster_name_set(&command.keyspace.name, bytes_of_text("default")) == Q_OK);
    EXPECT(refused(&command, Q_EINVAL, "keyspace default exists already"));
    command = create(1, CLUSTER_PLACEMENT_MOD);
    command.keyspace.replication = 4;
    EXPECT(refused(&command, Q_EINVAL, "4 replicas need as many nodes, and the cluster has 3"));
    command.keyspace.replication = 8;
    EXPECT(refused(&command, Q_EINVAL, "1 to 7 replicas"));
    command.keyspace.replication = 0;
    EXPECT(refused(&command, Q_EINVAL, "1 to 7 replicas"));
    command.keyspace.replication = 3;
    command.keyspace.level = CLUSTER_LEVEL_LOCAL;
    command.keyspace.floor = CLUSTER_LEVEL_LINEARIZABLE;
    EXPECT(refused(&command, Q_EINVAL, "default level (local) is below the floor (linearizable)"));
    command.keyspace.level = CLUSTER_LEVEL_LINEARIZABLE;
    command.keyspace.value_size_max = 0;
    EXPECT(refused(&command, Q_EINVAL, "1 to 16777216 bytes"));
    command.keyspace.value_size_max = VALUE_SIZE_MAX + 1;
    EXPECT(refused(&command, Q_EINVAL, "1 to 16777216 bytes"));
    command.keyspace.value_size_max = VALUE_SIZE_MAX;
    EXPECT(accepted(&command));
}

TEST(shards_that_do_not_fit_are_refused_with_what_is_left)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_MOD);
    command.keyspace.shard_count = CLUSTER_SHARDS_MAX - 3;
    EXPECT(refused(&command, Q_EINVAL, "at most 4096, and 4092 are left"));
    command.keyspace.shard_count = 0;
    EXPECT(refused(&command, Q_EINVAL, "1 to 4096 shards"));
    command.keyspace.shard_count = CLUSTER_SHARDS_MAX - 4;
    EXPECT(accepted(&command));
    command = create(2, CLUSTER_PLACEMENT_MOD);
    EXPECT(refused(&command, Q_EINVAL, "0 are left"));
    maps_init(&map, 3, 0, 4, 3);
    command = create(1, CLUSTER_PLACEMENT_FULL);
    command.keyspace.shard_count = 2;
    EXPECT(refused(&command, Q_EINVAL, "placement full has exactly one shard"));
    command = create(1, CLUSTER_PLACEMENT_RING);
    command.keyspace.virtual_nodes = 0;
    EXPECT(refused(&command, Q_EINVAL, "1 to 1024 virtual nodes"));
    command = create(1, CLUSTER_PLACEMENT_MOD);
    command.keyspace.virtual_nodes = 1;
    EXPECT(refused(&command, Q_EINVAL, "no virtual nodes"));
    for (uint16_t i = 1; i < CLUSTER_KEYSPACES_MAX; i++) {
        command = create(i, CLUSTER_PLACEMENT_FULL);
        EXPECT(accepted(&command));
    }
    command = create(100, CLUSTER_PLACEMENT_FULL);
    EXPECT(refused(&command, Q_EINVAL, "64 keyspaces, which is the most"));
}

TEST(ranges_are_created_with_their_split_points)
{
    maps_init(&map, 3, 0, 4, 3);
    uint8_t memory[300];
    struct writer w = writer_of(memory, sizeof memory);
    EXPECT(cluster_command_add_split(&w, bytes_of_text("g")));
    EXPECT(!cluster_command_add_split(&w, bytes_of_text("")));
    char text[CLUSTER_SPLIT_SIZE_MAX + 1];
    memset(text, 'q', sizeof text);
    EXPECT(!cluster_command_add_split(&w, bytes_of(text, sizeof text)));
    EXPECT(cluster_command_add_split(&w, bytes_of(text, CLUSTER_SPLIT_SIZE_MAX)));
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_RANGES);
    command.splits = bytes_of(memory, writer_size(&w));
    command.keyspace.shard_count = 4;
    EXPECT(refused(&command, Q_EINVAL, "4 ranges have 3 split points between them, not 2"));
    command.keyspace.shard_count = 3;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_shard(&map, 5)->split.size == 0);
    EXPECT(cluster_map_shard(&map, 6)->split.size == 1);
    EXPECT(cluster_map_shard(&map, 7)->split.size == CLUSTER_SPLIT_SIZE_MAX);
    command = create(2, CLUSTER_PLACEMENT_MOD);
    command.splits = bytes_of(memory, writer_size(&w));
    EXPECT(refused(&command, Q_EINVAL, "for placement ranges only"));
    command = create(2, CLUSTER_PLACEMENT_RANGES);
    command.keyspace.shard_count = 3;
    command.splits = bytes_of("\1b\1a", 4);
    EXPECT(refused(&command, Q_EINVAL, "must ascend"));
    command.splits = bytes_of("\1b\1b", 4);
    EXPECT(refused(&command, Q_EINVAL, "must ascend"));
    command.splits = bytes_of("\1b\2c", 4);
    EXPECT(refused(&command, Q_EINVAL, "1 to 63 bytes"));
    command.splits = bytes_of("\1b\0", 3);
    EXPECT(refused(&command, Q_EINVAL, "1 to 63 bytes"));
}

/* Gives two shards their replicas; a zero ends the second one's. */
static struct cluster_command give(struct writer *w, node_id a, node_id b, node_id c)
{
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_MOD);
    command.keyspace.shard_count = 2;
    command.keyspace.replication = CLUSTER_RF_GIVEN;
    cluster_command_add_seats(w, &(struct cluster_members){.count = 1, .nodes = {a}});
    cluster_command_add_seats(
        w, &(struct cluster_members){.count = c == NODE_NONE ? 1 : 2, .nodes = {b, c}});
    command.seats = bytes_of(w->start, writer_size(w));
    return command;
}

TEST(replicas_may_be_given_their_places)
{
    maps_init(&map, 3, 0, 1, 1);
    uint8_t memory[100];
    const node_id wrong[][3] = {{1, 2, 2}, {1, 2, 9}, {0, 1, 2}};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct writer w = writer_of(memory, sizeof memory);
        const struct cluster_command bad = give(&w, wrong[i][0], wrong[i][1], wrong[i][2]);
        EXPECT(refused(&bad, Q_EINVAL, "each on another one that may hold data"));
    }
    struct writer w = writer_of(memory, sizeof memory);
    struct cluster_command command = give(&w, 3, 2, 1);
    command.seats.size -= 9; /* The second shard's. */
    EXPECT(refused(&command, Q_EINVAL, "the replicas of every shard must be given"));
    command.seats.size += 9;
    EXPECT(accepted(&command));
    EXPECT(map.shards[1].replicas.count == 1 && map.shards[1].replicas.nodes[0] == 3);
    EXPECT(map.shards[2].replicas.count == 2 && map.shards[2].replicas.nodes[0] == 2);
    EXPECT(map.shards[2].first.nodes[1] == 1 && !cluster_shard_is_moving(&map.shards[2]));
    EXPECT(cluster_map_replication(&map, &map.keyspaces[1]) == 2);
    EXPECT(cluster_map_is_valid(&map));
    command = alter(1);
    command.keyspace.replication = CLUSTER_RF_GIVEN;
    EXPECT(refused(&command, Q_EINVAL, "only a new keyspace can be told"));
    command = alter(2);
    command.keyspace.replication = 1; /* From now on the planner says it. */
    EXPECT(accepted(&command));
}

TEST(new_shards_avoid_dead_nodes)
{
    maps_init(&map, 5, 0, 4, 3);
    struct cluster_command command = create(1, CLUSTER_PLACEMENT_MOD);
    command.keyspace.shard_count = 20;
    command.keyspace.replication = 3;
    command.dead_count = 2;
    command.dead[0] = 2;
    command.dead[1] = 5;
    struct cluster_command more = command;
    more.dead_count = 3;
    more.dead[2] = 1;
    EXPECT(refused(&more, Q_EINVAL, "too few nodes are alive"));
    EXPECT(accepted(&command));
    for (size_t i = 4; i < map.shard_count; i++) {
        EXPECT(!cluster_members_have(&map.shards[i].replicas, 2));
        EXPECT(!cluster_members_have(&map.shards[i].replicas, 5));
    }
}

TEST(what_cannot_be_altered_or_dropped_is_refused)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command command = drop(1);
    EXPECT(refused(&command, Q_EINVAL, "keyspace default cannot be dropped"));
    command = alter(1);
    command.keyspace.number = 1;
    EXPECT(refused(&command, Q_EINVAL, "keyspace default keeps number 0"));
    command = alter(1);
    command.keyspace.shard_count++;
    EXPECT(refused(&command, Q_EINVAL, "keeps its engine and placement"));
    command = alter(1);
    command.keyspace.placement = CLUSTER_PLACEMENT_MOD;
    EXPECT(refused(&command, Q_EINVAL, "create another one and copy the data"));
    command = alter(1);
    command.keyspace.replication = 5;
    EXPECT(refused(&command, Q_EINVAL, "5 replicas need as many nodes"));
    command = alter(1);
    command.keyspace.id = 7;
    EXPECT(refused(&command, Q_EINVAL, "there is no keyspace with id 7"));
    command = create(1, CLUSTER_PLACEMENT_MOD);
    EXPECT(accepted(&command));
    command = alter(2);
    command.keyspace.replication = 2;
    const struct cluster_command late = drop(2);
    EXPECT(accepted(&command));
    EXPECT(refused(&late, Q_ESTALE, "keyspace 2 changed in version"));
    command = alter(2);
    command.keyspace.number = 0;
    EXPECT(refused(&command, Q_EINVAL, "number 0 is that of keyspace default"));
    command = alter(2);
    command.keyspace.replication = CLUSTER_RF_ALL;
    EXPECT(accepted(&command));
    EXPECT(cluster_map_replication(&map, cluster_map_keyspace(&map, 2)) == 3);
}

/* --- Shards ----------------------------------------------------------------------------------- */

TEST(a_shard_moves_by_target_and_placement)
{
    maps_init(&map, 5, 0, 1, 3);
    const struct cluster_shard *shard = &map.shards[0];
    EXPECT(shard->replicas.nodes[0] == 1 && shard->replicas.nodes[2] == 3);
    struct cluster_command command = target(1, 3, (const node_id[]){1, 2, 4});
    const struct cluster_command late = target(1, 3, (const node_id[]){1, 2, 5});
    EXPECT(accepted(&command));
    EXPECT(shard->epoch == 1 && shard->replicas.nodes[2] == 3 && shard->target.nodes[2] == 4);
    EXPECT(refused(&late, Q_ESTALE, "shard 1 changed"));
    const struct cluster_command done = placed(1);
    EXPECT(accepted(&done));
    EXPECT(shard->epoch == 2 && shard->replicas.nodes[2] == 4 && !cluster_shard_is_moving(shard));
    command = placed(1);
    command.epoch = 7;
    EXPECT(refused(&command, Q_ESTALE, "shard 1 changed"));
    command = target(1, 3, (const node_id[]){1, 2, 9});
    EXPECT(refused(&command, Q_EINVAL, "node 9 is no member"));
    /* Another order is no move: in force at once, in the same epoch. */
    command = target(1, 3, (const node_id[]){4, 1, 2});
    EXPECT(accepted(&command));
    EXPECT(shard->epoch == 2 && shard->replicas.nodes[0] == 4);
    EXPECT(apply(&done) == Q_OK && !answer.changed); /* That was placed, long ago. */
}

TEST(targets_given_up_are_remembered_until_the_next_placement)
{
    maps_init(&map, 9, 0, 1, 3);
    const struct cluster_shard *shard = &map.shards[0];
    struct cluster_command command = target(1, 3, (const node_id[]){1, 2, 6});
    EXPECT(accepted(&command));
    const struct cluster_command first = placed(1);
    command = target(1, 3, (const node_id[]){1, 2, 7});
    EXPECT(accepted(&command));
    EXPECT(cluster_members_have(&shard->abandoned, 6) && cluster_map_node_load(&map, 6) == 1);
    EXPECT(refused(&first, Q_ESTALE,
                   "shard 1 changed")); /* It got there, but should be elsewhere now. */
    command = target(1, 3, (const node_id[]){1, 2, 3});
    EXPECT(accepted(&command));
    EXPECT(shard->abandoned.count == 2 && cluster_shard_is_moving(shard));
    command = target(1, 3, (const node_id[]){1, 2, 6});
    EXPECT(accepted(&command));
    EXPECT(shard->abandoned.count == 1 && cluster_members_have(&shard->abandoned, 7));
    command = placed(1);
    EXPECT(accepted(&command));
    EXPECT(shard->abandoned.count == 0 && shard->epoch == 2);
    EXPECT(cluster_map_node_load(&map, 7) == 0);
}

TEST(only_so_many_targets_may_be_given_up)
{
    maps_init(&map, 20, 0, 1, 3);
    node_id nodes[] = {1, 2, 4};
    for (size_t i = 0; i <= CLUSTER_REPLICAS_MAX; i++) {
        nodes[2] = (node_id)(4 + i);
        const struct cluster_command command = target(1, 3, nodes);
        EXPECT(accepted(&command));
    }
    nodes[2] = 19;
    const struct cluster_command command = target(1, 3, nodes);
    EXPECT(refused(&command, Q_EINVAL, "too many targets of this shard were given up"));
}

TEST(replicas_go_to_normal_nodes_only)
{
    maps_init(&map, 5, 0, 1, 3);
    struct cluster_command command = state(4, CLUSTER_NODE_DRAINING);
    EXPECT(accepted(&command));
    command = target(1, 3, (const node_id[]){1, 2, 4});
    EXPECT(refused(&command, Q_EINVAL, "node 4 is draining and cannot be given a replica"));
    command = target(CLUSTER_GROUP_ROOT, 3, (const node_id[]){1, 2, 4});
    EXPECT(accepted(&command)); /* It votes already. */
    command = target(CLUSTER_GROUP_ROOT, 2, (const node_id[]){1, 2});
    EXPECT(refused(&command, Q_EINVAL, "odd number of voters"));
    command = target(1, 1, (const node_id[]){1});
    command.group = 2;
    EXPECT(refused(&command, Q_EINVAL, "there is no shard 2"));
    command = create(1, CLUSTER_PLACEMENT_FULL);
    EXPECT(accepted(&command));
    const struct cluster_command late = target(2, 1, (const node_id[]){3});
    command = drop(2);
    EXPECT(accepted(&command));
    EXPECT(refused(&late, Q_ESTALE, "there is no shard 2 any more"));
}

/* --- Encoding --------------------------------------------------------------------------------- */

/* Any byte may be anything: the command is refused, or does what a command may do. */
static void alter_bytes(uint8_t *memory, size_t size)
{
    static struct cluster_command read;
    for (size_t at = 0; at < size * 16; at++) {
        const uint8_t was = memory[at / 16];
        memory[at / 16] ^= (uint8_t)(1u << at % 8);
        memory[at / 16] += (uint8_t)(at % 16 / 8);
        if (cluster_command_read(bytes_of(memory, size), &read) == Q_OK) {
            cluster_map_copy(&before, &map);
            (void)cluster_map_apply(&before, &read, &answer);
            REQUIRE(cluster_map_is_valid(&before));
        }
        memory[at / 16] = was;
    }
}

TEST(malformed_commands_are_refused)
{
    maps_init(&map, 3, 0, 4, 3);
    struct cluster_command commands[] = {join(77, "new:1"),
                                         update(2),
                                         state(2, CLUSTER_NODE_LEFT),
                                         replace(2, 78, "third:1"),
                                         create(1, CLUSTER_PLACEMENT_RANGES),
                                         alter(1),
                                         drop(1),
                                         target(1, 3, (const node_id[]){1, 2, 3}),
                                         placed(0)};
    commands[4].dead_count = 1;
    commands[4].dead[0] = 3;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        uint8_t memory[1000];
        struct writer w = writer_of(memory, sizeof memory - 1);
        cluster_command_write(&w, &commands[i]);
        const size_t size = writer_size(&w);
        static struct cluster_command read;
        EXPECT(!w.failed);
        for (size_t cut = 0; cut < size; cut++) {
            EXPECT(cluster_command_read(bytes_of(memory, cut), &read) == Q_EPROTO);
        }
        /* A target or a placement may end in a list of marked nodes, and 0 is an empty one. */
        memory[size] = commands[i].kind == CLUSTER_COMMAND_TARGET ||
                       commands[i].kind == CLUSTER_COMMAND_PLACED;
        EXPECT(cluster_command_read(bytes_of(memory, size + 1), &read) == Q_EPROTO);
        alter_bytes(memory, size);
    }
}

TEST(commands_that_contradict_themselves_are_refused)
{
    maps_init(&map, 3, 0, 4, 3);
    static struct cluster_command wrong[7];
    wrong[0] = join(77, "new:1");
    wrong[0].node.nonce = 0;
    wrong[1] = join(77, "new:1");
    wrong[1].old = 1;
    wrong[2] = replace(1, 77, "new:1");
    wrong[2].old = NODE_NONE;
    wrong[3] = update(1);
    wrong[3].node.id = NODE_NONE;
    wrong[4] = update(1);
    wrong[4].node.listener_count = 2;
    for (size_t i = 0; i < 2; i++) {
        wrong[4].node.listeners[i].kind = CLUSTER_LISTENER_RESP;
        wrong[4].node.listeners[i].advertised = wrong[4].node.peer;
        EXPECT(cluster_name_set(&wrong[4].node.listeners[i].name, bytes_of_text("twice")) == Q_OK);
    }
    wrong[5] = target(1, 3, (const node_id[]){1, 2, 1});
    wrong[6] = target(1, 1, (const node_id[]){1});
    wrong[6].members.count = 0;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        uint8_t memory[1000];
        struct writer w = writer_of(memory, sizeof memory);
        static struct cluster_command read;
        cluster_command_write(&w, &wrong[i]);
        EXPECT(!w.failed);
        EXPECT(cluster_command_read(bytes_of(memory, writer_size(&w)), &read) == Q_EPROTO);
    }
}
