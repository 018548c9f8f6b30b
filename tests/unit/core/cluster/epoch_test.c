/* core/cluster/epoch: rebuilt maps, and the command that replaces a lost member. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/epoch.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static struct cluster_map fork_of_map;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];

/* Five nodes, and two Raft shards on all of them. */
static void found(void)
{
    static struct cluster_genesis genesis;
    genesis = (struct cluster_genesis){.version = 1, .cluster_id = 9, .list = {.count = 5}};
    for (size_t i = 0; i < genesis.list.count; i++) {
        (void)snprintf(genesis.list.addresses[i].text, CLUSTER_ADDRESS_SIZE_MAX, "host:%zu", i + 1);
        genesis.nonces[i] = cluster_nonce_new(100 + i, CLUSTER_VERSION_2);
    }
    cluster_map_from_genesis(&map, &genesis, 2, 5);
}

static int displace(struct cluster_map *target, node_id old, uint64_t nonce)
{
    const struct cluster_node *member = cluster_map_node(target, old);
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_DISPLACE,
                                            .old = old,
                                            .made_for = member->changed,
                                            .node = {.nonce = nonce, .peer = member->peer}};
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, &command);
    struct cluster_command decoded;
    REQUIRE(cluster_command_read(bytes_of(encoded, writer_size(&w)), &decoded) == Q_OK);
    REQUIRE(!cluster_command_is_of_version_1(bytes_of(encoded, writer_size(&w))));
    struct cluster_answer answer;
    const int result = cluster_map_apply(target, &decoded, &answer);
    REQUIRE(cluster_map_is_valid(target));
    return result;
}

static const struct node_set first_three = {.count = 3, .ids = {1, 2, 3}};

TEST(a_rebuilt_map_has_survivors_as_voters_and_new_groups_for_an_empty_keyspace)
{
    found();
    EXPECT(cluster_shard_lacks_quorum(&map.root, &first_three));
    EXPECT(!cluster_shard_lacks_quorum(&map.root, &(struct node_set){.count = 2, .ids = {1, 2}}));
    EXPECT(cluster_rebuilder(&map, &first_three) == 4);
    cluster_map_rebuild(&map, &first_three, 0);
    EXPECT(cluster_epoch_of(map.version) == 4 && map.cluster_id == 9);
    EXPECT(map.root.replicas.count == 1 && map.root.replicas.nodes[0] == 4);
    for (node_id id = 1; id <= 5; id++) {
        EXPECT(cluster_node_is_lost(cluster_map_node(&map, id)) == (id <= 3));
    }
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 1));
    EXPECT(map.shard_count == 2 && map.shards[0].group == 3 && map.shards[1].group == 4);
    EXPECT(!cluster_shard_lacks_quorum(&map.shards[1], &first_three));
}

TEST(a_raft_keyspace_with_data_keeps_its_groups)
{
    found();
    cluster_map_rebuild(&map, &first_three, cluster_keyspace_bit(&map, &map.shards[0]));
    EXPECT(map.shards[0].group == 1 && map.shards[1].group == 2);
    EXPECT(map.shards[0].replicas.count == 5);
}

TEST(a_rebuilt_map_replaces_a_map_that_only_lost_nodes_have_seen)
{
    found();
    cluster_map_copy(&fork_of_map, &map);
    EXPECT(displace(&fork_of_map, 5, 500) == Q_OK);
    cluster_map_rebuild(&map, &first_three, 0);
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_map_delta(&map, fork_of_map.version, &w);
    EXPECT(cluster_map_merge(&fork_of_map, bytes_of(encoded, writer_size(&w)), &scratch) == Q_OK);
    EXPECT(fork_of_map.version == map.version && fork_of_map.node_count == 5);
    EXPECT(!cluster_node_is_lost(cluster_map_node(&fork_of_map, 5)));
}

TEST(a_node_that_restarts_empty_twice_displaces_both_predecessors)
{
    found();
    EXPECT(displace(&map, 2, 600) == Q_OK);
    const uint64_t version = map.version;
    EXPECT(displace(&map, 2, 600) == Q_OK && map.version == version);
    EXPECT(displace(&map, 2, 700) == Q_ESTALE);
    EXPECT(displace(&map, 6, 700) == Q_OK);
    EXPECT(cluster_node_is_lost(cluster_map_node(&map, 2)));
    EXPECT(cluster_node_is_lost(cluster_map_node(&map, 6)));
    EXPECT(cluster_map_node(&map, 6)->state == CLUSTER_NODE_REMOVING);
    EXPECT(cluster_map_node_by_peer(&map, bytes_of_text("host:2"))->id == 7);
}

TEST(a_rebuild_that_counts_an_earlier_rebuilder_as_lost_gives_a_later_epoch)
{
    found();
    cluster_map_copy(&fork_of_map, &map);
    cluster_map_rebuild(&fork_of_map, &first_three, 0);
    cluster_map_rebuild(&map, &(struct node_set){.count = 4, .ids = {1, 2, 3, 4}}, 0);
    EXPECT(cluster_epoch_of(map.version) > cluster_epoch_of(fork_of_map.version));
    EXPECT(!cluster_maps_have_diverged(&map, &fork_of_map)); /* Both have node 5. */
}

/* A new directory joins, and the member leaves. Shards play no part in divergence. */
static void replace(struct cluster_map *target, node_id old, uint64_t nonce)
{
    target->version++;
    map_edit_remove(target, CLUSTER_GONE_NODE, old);
    target->nodes[target->node_count++] =
        (struct cluster_node){.id = target->next_node++, .nonce = nonce};
}

static bool have_diverged(void)
{
    const bool result = cluster_maps_have_diverged(&map, &fork_of_map);
    REQUIRE(cluster_maps_have_diverged(&fork_of_map, &map) == result);
    return result;
}

static const struct node_set all_but_last = {.count = 4, .ids = {1, 2, 3, 4}};

TEST(a_map_diverges_from_one_without_its_members_only_if_it_is_rebuilt)
{
    found();
    cluster_map_copy(&fork_of_map, &map);
    for (node_id id = 1; id <= 5; id++) {
        replace(&map, id, 600 + id);
        EXPECT(!have_diverged());
    }
    cluster_map_rebuild(&fork_of_map, &all_but_last, 0);
    EXPECT(have_diverged());
    /* Now only the nonces show it: both sides have given ids 6 to 10. */
    for (node_id id = 1; id <= 5; id++) {
        replace(&fork_of_map, id, 700 + id);
        EXPECT(have_diverged());
    }
}

TEST(the_map_of_a_lost_disk_has_not_diverged_when_all_survivors_have_left)
{
    found();
    cluster_map_copy(&fork_of_map, &map);
    cluster_map_rebuild(&map, &all_but_last, 0);
    for (node_id id = 1; id <= 5; id++) {
        replace(&map, id, 600 + id);
        EXPECT(!have_diverged());
    }
}

TEST(a_rebuilt_map_awaits_the_lost_members_that_may_have_leaderless_writes)
{
    found();
    map.cluster_version = CLUSTER_VERSION_8;
    map.keyspaces[0].engine = CLUSTER_ENGINE_LEADERLESS;
    map.keyspaces[0].level = map.keyspaces[0].floor = CLUSTER_LEVEL_ONE;
    for (size_t i = 0; i < map.shard_count; i++) {
        map.shards[i].replicas = (struct cluster_members){.count = 2, .nodes = {1, 4}};
        map.shards[i].target = map.shards[i].replicas;
        map.shards[i].epoch = 2;
    }
    map.shards[0].abandoned = (struct cluster_members){.count = 1, .nodes = {2}};
    const uint64_t replica = cluster_map_node(&map, 1)->nonce;
    const uint64_t leaver = cluster_map_node(&map, 2)->nonce;
    cluster_map_rebuild(&map, &first_three, 0);
    EXPECT(map.awaited_count == 2);
    EXPECT(cluster_map_awaited(&map, replica) != NULL && cluster_map_awaited(&map, leaver) != NULL);
}
