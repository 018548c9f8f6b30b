/* core/cluster/map: the initial map, lookups, and deltas, honest and hostile. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/change/map_edit.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>

static struct cluster_map map;
static struct cluster_map other;
static struct cluster_map scratch;

static int merge(struct cluster_map *to, const struct cluster_map *from, uint64_t since)
{
    const struct bytes delta = maps_delta(from, since);
    const int err = cluster_map_merge(to, delta, &scratch);
    maps_delta_free(delta);
    return err;
}

TEST(the_initial_map_follows_from_map_1)
{
    const struct cluster_genesis genesis = maps_genesis(5);
    cluster_map_from_genesis(&map, &genesis, 16, 3);
    cluster_map_from_genesis(&other, &genesis, 16, 3);
    EXPECT(maps_equal(&map, &other));
    EXPECT(cluster_map_is_valid(&map));
    EXPECT(map.version == 1 && map.cluster_id == genesis.cluster_id);
    EXPECT(map.node_count == 5 && map.shard_count == 16 && map.keyspace_count == 1);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(&map, 0);
    EXPECT(keyspace == cluster_map_keyspace_by_name(&map, bytes_of_text("default")));
    EXPECT(keyspace->placement == CLUSTER_PLACEMENT_SLOTS && keyspace->replication == 3);
    EXPECT(cluster_map_node(&map, 2)->nonce == genesis.nonces[1]);
    EXPECT(cluster_map_node_by_nonce(&map, genesis.nonces[4])->id == 5);
    EXPECT(cluster_map_node_by_peer(&map, bytes_of_text("n3:1"))->id == 3);
    size_t load[6] = {0};
    size_t leads[6] = {0};
    for (size_t i = 0; i < map.shard_count; i++) {
        EXPECT(map.shards[i].group == CLUSTER_GROUP_FIRST + i && map.shards[i].epoch == 1);
        EXPECT(map.shards[i].replicas.count == 3 && !cluster_shard_is_moving(&map.shards[i]));
        leads[map.shards[i].replicas.nodes[0]]++;
        for (size_t j = 0; j < 3; j++) {
            load[map.shards[i].replicas.nodes[j]]++;
        }
    }
    for (size_t i = 1; i <= 5; i++) {
        EXPECT(load[i] == 9 || load[i] == 10);
        EXPECT(leads[i] == 3 || leads[i] == 4);
    }
    EXPECT(map.root.replicas.count == 5);
}

TEST(small_clusters_have_fewer_replicas_and_voters)
{
    const size_t voters[] = {0, 1, 1, 3, 3, 5, 5, 5};
    for (size_t nodes = 1; nodes <= 7; nodes++) {
        const struct cluster_genesis genesis = maps_genesis(nodes);
        cluster_map_from_genesis(&map, &genesis, 1, 3);
        EXPECT(map.root.replicas.count == voters[nodes]);
        EXPECT(map.keyspaces[0].replication == (nodes < 3 ? nodes : 3));
        EXPECT(map.shards[0].replicas.count == map.keyspaces[0].replication);
    }
    EXPECT(cluster_voters_wanted(CLUSTER_NODES_MAX) == 5);
}

TEST(zones_are_used_evenly_by_new_shards)
{
    maps_init(&map, 7, 3, 21, 3);
    for (size_t i = 0; i < map.shard_count; i++) {
        bool seen[3] = {false};
        for (size_t j = 0; j < 3; j++) {
            const size_t zone = map.shards[i].replicas.nodes[j] % 3;
            EXPECT(!seen[zone]);
            seen[zone] = true;
        }
    }
}

TEST(lookups_find_what_is_there_and_nothing_else)
{
    maps_init(&map, CLUSTER_NODES_MAX, 0, CLUSTER_SHARDS_MAX, 3);
    for (node_id id = 1; id <= CLUSTER_NODES_MAX; id++) {
        EXPECT(cluster_map_node(&map, id)->id == id);
    }
    EXPECT(cluster_map_node(&map, NODE_NONE) == NULL);
    EXPECT(cluster_map_node(&map, CLUSTER_NODES_MAX + 1) == NULL);
    for (group_id group = 0; group <= CLUSTER_SHARDS_MAX; group++) {
        EXPECT(cluster_map_shard(&map, group)->group == group);
    }
    EXPECT(cluster_map_shard(&map, CLUSTER_SHARDS_MAX + 1) == NULL);
    EXPECT(cluster_map_keyspace(&map, 1) != NULL && cluster_map_keyspace(&map, 2) == NULL);
    EXPECT(cluster_map_keyspace_by_number(&map, CLUSTER_NUMBER_NONE) == NULL);
    EXPECT(cluster_map_keyspace_by_name(&map, bytes_of_text("defaul")) == NULL);
    other = (struct cluster_map){0};
    EXPECT(cluster_map_shard(&other, CLUSTER_GROUP_ROOT) == NULL);
}

TEST(what_went_is_told_from_what_never_was)
{
    maps_init(&map, 4, 0, 8, 1);
    const keyspace_id keyspace =
        maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 3), NULL);
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_KEYSPACE, keyspace));
    map.version++;
    map_edit_let_go(&map, CLUSTER_GONE_KEYSPACE, keyspace);
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_KEYSPACE, keyspace));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_KEYSPACE, keyspace + 1));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, CLUSTER_GROUP_ROOT));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 8));
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 9));
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 11));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, 12));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 4));
    EXPECT(!cluster_map_is_gone(&map, CLUSTER_GONE_NODE, 5));
    EXPECT(cluster_map_is_valid(&map) && map.shard_count == 8);
}

TEST(names_are_of_few_characters_and_63_bytes)
{
    struct cluster_name name;
    char text[65];
    memset(text, 'a', sizeof text);
    EXPECT(cluster_name_set(&name, bytes_of(text, 63)) == Q_OK);
    EXPECT(cluster_name_bytes(&name).size == 63);
    EXPECT(cluster_name_set(&name, bytes_of(text, 64)) == Q_EINVAL);
    EXPECT(cluster_name_set(&name, bytes_of_text("a.B_9-")) == Q_OK);
    EXPECT(cluster_name_set(&name, bytes_of_text("")) == Q_OK);
    const char *wrong[] = {".a", "-a", "a b", "a/b", "a\n", "\xc3\xa4", "a,b", "a:b"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(cluster_name_set(&name, bytes_of_text(wrong[i])) == Q_EINVAL);
    }
    EXPECT(cluster_name_set(&name, bytes_of("a\0", 2)) == Q_EINVAL);
}

TEST(placements_are_known_by_their_words)
{
    for (int i = CLUSTER_PLACEMENT_SLOTS; i <= CLUSTER_PLACEMENT_RENDEZVOUS; i++) {
        enum cluster_placement placement = CLUSTER_PLACEMENT_SLOTS;
        EXPECT(cluster_placement_parse(
            bytes_of_text(cluster_placement_text((enum cluster_placement)i)), &placement));
        EXPECT((int)placement == i);
    }
    enum cluster_placement placement = CLUSTER_PLACEMENT_SLOTS;
    EXPECT(!cluster_placement_parse(bytes_of_text("hash"), &placement));
}

TEST(a_whole_map_reads_back_as_written)
{
    maps_init(&map, 5, 2, 16, 3);
    const struct cluster_split splits[] = {maps_split("g"), maps_split("q")};
    (void)maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 3), splits);
    map.nodes[2].listener_count = 1;
    map.nodes[2].listeners[0].kind = CLUSTER_LISTENER_HTTP;
    EXPECT(cluster_name_set(&map.nodes[2].listeners[0].name, bytes_of_text("http")) == Q_OK);
    EXPECT(cluster_address_set(&map.nodes[2].listeners[0].advertised, bytes_of_text("h:80")) ==
           Q_OK);
    other = (struct cluster_map){0};
    EXPECT(merge(&other, &map, 0) == Q_OK);
    EXPECT(maps_equal(&map, &other));
    EXPECT(cluster_node_listener(&other.nodes[2], bytes_of_text("http")) ==
           &other.nodes[2].listeners[0]);
    EXPECT(cluster_node_listener(&other.nodes[2], bytes_of_text("resp")) == NULL);
}

/* Every array full, every text and list as long as may be. */
static void fill_to_the_limit(void)
{
    maps_init(&map, CLUSTER_NODES_MAX, 0, 1, 7);
    char text[300];
    memset(text, 'x', sizeof text);
    struct cluster_keyspace ranges =
        maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, CLUSTER_SHARDS_MAX - CLUSTER_KEYSPACES_MAX + 1);
    ranges.replication = 7;
    static struct cluster_split splits[CLUSTER_SHARDS_MAX];
    for (size_t i = 0; i < CLUSTER_SHARDS_MAX; i++) {
        splits[i].size = CLUSTER_SPLIT_SIZE_MAX;
        splits[i].bytes[0] = (uint8_t)(i >> 8);
        splits[i].bytes[1] = (uint8_t)i;
    }
    (void)maps_add_keyspace(&map, ranges, splits);
    for (uint16_t i = 2; i < CLUSTER_KEYSPACES_MAX; i++) {
        (void)maps_add_keyspace(&map, maps_keyspace(i, CLUSTER_PLACEMENT_FULL, 1), NULL);
    }
    for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        struct cluster_node *node = &map.nodes[i];
        memcpy(text, "node-", 5);
        text[5] = (char)('A' + i / 16);
        text[6] = (char)('A' + i % 16);
        memcpy(text + 255, ":65535", 7);
        REQUIRE(cluster_address_set(&node->peer, bytes_of(text, 261)) == Q_OK);
        REQUIRE(cluster_name_set(&node->zone, bytes_of(text, 63)) == Q_OK);
        node->listener_count = CLUSTER_LISTENERS_MAX;
        for (size_t j = 0; j < CLUSTER_LISTENERS_MAX; j++) {
            text[0] = (char)('a' + j);
            node->listeners[j].kind = CLUSTER_LISTENER_RESP;
            REQUIRE(cluster_name_set(&node->listeners[j].name, bytes_of(text, 63)) == Q_OK);
            node->listeners[j].advertised = node->peer;
        }
    }
    for (size_t i = 0; i < map.shard_count; i++) {
        map.shards[i].replicas = map.shards[CLUSTER_SHARDS_MAX / 2].replicas;
        map.shards[i].target = map.shards[i].replicas;
        map.shards[i].abandoned = map.shards[i].replicas;
        map.shards[i].first = map.shards[i].replicas;
    }
    for (size_t i = 0; i < CLUSTER_GONE_MAX; i++) {
        map.version++;
        map.next_node++;
        map_edit_let_go(&map, CLUSTER_GONE_NODE, map.next_node - 1);
    }
}

TEST(the_largest_map_fits_its_limits)
{
    fill_to_the_limit();
    EXPECT(map.node_count == CLUSTER_NODES_MAX && map.shard_count == CLUSTER_SHARDS_MAX);
    EXPECT(map.keyspace_count == CLUSTER_KEYSPACES_MAX && map.gone_count == CLUSTER_GONE_MAX);
    EXPECT(cluster_map_is_valid(&map));
    other = (struct cluster_map){0};
    EXPECT(merge(&other, &map, 0) == Q_OK && maps_equal(&map, &other));
    /* And not one more of anything. */
    const struct cluster_node node = {.id = map.next_node};
    EXPECT(!map_edit_put_node(&map, &node));
    const struct cluster_keyspace keyspace = {.id = map.next_keyspace};
    EXPECT(!map_edit_put_keyspace(&map, &keyspace));
    const struct cluster_shard shard = {.group = map.next_group};
    EXPECT(!map_edit_put_shard(&map, &shard));
}

TEST(a_delta_holds_what_changed_and_no_more)
{
    maps_init(&map, 5, 0, 64, 3);
    cluster_map_copy(&other, &map);
    const uint64_t since = map.version;
    const struct bytes whole = maps_delta(&map, 0);
    map.version++;
    map.shards[17].epoch++;
    map.shards[17].changed = map.version;
    const struct bytes delta = maps_delta(&map, since);
    EXPECT(delta.size < 250 && whole.size > 2500);
    EXPECT(cluster_map_merge(&other, delta, &scratch) == Q_OK);
    EXPECT(maps_equal(&map, &other));
    EXPECT(cluster_map_merge(&other, delta, &scratch) == Q_OK); /* Again: nothing new. */
    EXPECT(cluster_map_merge(&other, whole, &scratch) == Q_OK); /* Older: nothing new. */
    EXPECT(maps_equal(&map, &other));
    maps_delta_free(delta);
    maps_delta_free(whole);
}

TEST(gaps_and_other_clusters_are_refused)
{
    maps_init(&map, 5, 0, 4, 3);
    cluster_map_copy(&other, &map);
    (void)maps_add_node(&map, 0);
    const uint64_t since = map.version;
    (void)maps_add_node(&map, 0);
    EXPECT(merge(&other, &map, since) == Q_EAGAIN);
    EXPECT(other.node_count == 5);
    /* One that reaches back further than needed is fine. */
    EXPECT(merge(&other, &map, other.version - 1) == Q_OK);
    EXPECT(maps_equal(&map, &other));
    (void)maps_add_node(&map, 0);
    map.cluster_id++;
    EXPECT(merge(&other, &map, other.version) == Q_EINVAL);
    EXPECT(other.node_count == 7);
    /* Nothing can be newer than a version that is not there yet: the whole map is sent. */
    cluster_map_copy(&other, &map);
    (void)maps_add_node(&map, 0);
    EXPECT(merge(&other, &map, map.version + 7) == Q_OK && maps_equal(&map, &other));
}

TEST(deltas_tell_what_went_and_the_whole_map_when_that_was_forgotten)
{
    maps_init(&map, 3, 0, 4, 3);
    cluster_map_copy(&other, &map);
    static struct cluster_map follower;
    cluster_map_copy(&follower, &map);
    for (size_t i = 0; i < CLUSTER_GONE_MAX + 10; i++) {
        const keyspace_id id =
            maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 2), NULL);
        map.version++;
        map_edit_let_go(&map, CLUSTER_GONE_KEYSPACE, id);
        if (i == 5) {
            /* What came and went between two pulls was never there. */
            EXPECT(merge(&other, &map, other.version) == Q_OK && maps_equal(&map, &other));
            (void)maps_add_keyspace(&map, maps_keyspace(2, CLUSTER_PLACEMENT_MOD, 2), NULL);
        }
        EXPECT(merge(&follower, &map, follower.version) == Q_OK && maps_equal(&map, &follower));
    }
    EXPECT(map.forgotten > other.version && map.gone_count == CLUSTER_GONE_MAX);
    EXPECT(merge(&other, &map, other.version) == Q_OK && maps_equal(&map, &other));
}

TEST(what_went_is_listed_once_however_far_deltas_reach_back)
{
    maps_init(&map, 3, 0, 4, 3);
    cluster_map_copy(&other, &map);
    const uint64_t since = map.version;
    for (int i = 0; i < 3; i++) {
        const keyspace_id id =
            maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 2), NULL);
        map.version++;
        map_edit_let_go(&map, CLUSTER_GONE_KEYSPACE, id);
        EXPECT(merge(&other, &map, since) == Q_OK && maps_equal(&map, &other));
    }
    EXPECT(other.gone_count == 3);
}

TEST(a_delta_cut_short_anywhere_is_refused)
{
    maps_init(&map, 3, 2, 4, 3);
    const struct cluster_split splits[] = {maps_split("g")};
    (void)maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 2), splits);
    const struct bytes delta = maps_delta(&map, 0);
    for (size_t cut = 0; cut < delta.size; cut++) {
        other = (struct cluster_map){0};
        EXPECT(cluster_map_merge(&other, bytes_of(delta.data, cut), &scratch) == Q_EPROTO);
        EXPECT(other.version == 0 && other.node_count == 0);
    }
    maps_delta_free(delta);
}

TEST(altered_deltas_are_refused_or_make_a_valid_map)
{
    maps_init(&map, 3, 2, 4, 3);
    const struct cluster_split splits[] = {maps_split("g")};
    (void)maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 2), splits);
    const struct bytes delta = maps_delta(&map, 0);
    static uint8_t altered[CLUSTER_MAP_ENCODED_MAX];
    struct prng prng;
    prng_init(&prng, 4);
    size_t refused = 0;
    for (size_t i = 0; i < delta.size * 10; i++) {
        memcpy(altered, delta.data, delta.size);
        altered[i % delta.size] ^= (uint8_t)(1 + prng_below(&prng, 255));
        if (i >= delta.size * 8) {
            altered[prng_below(&prng, delta.size)] = (uint8_t)prng_next(&prng);
        }
        other = (struct cluster_map){0};
        const int err = cluster_map_merge(&other, bytes_of(altered, delta.size), &scratch);
        EXPECT(err == Q_EPROTO || (err == Q_OK && cluster_map_is_valid(&other)));
        EXPECT(err == Q_OK || other.version == 0);
        refused += err != Q_OK;
    }
    EXPECT(refused > delta.size);
    maps_delta_free(delta);
}

TEST(a_delta_that_does_not_fit_the_map_is_refused_and_changes_nothing)
{
    maps_init(&map, 3, 0, 4, 3);
    static struct cluster_map before;
    cluster_map_copy(&before, &map);
    for (int i = 0; i < 12; i++) {
        cluster_map_copy(&other, &before);
        other.version++;
        other.shards[1].changed = other.version;
        switch (i) {
        case 0:
            other.next_node--; /* An id would be given twice. */
            break;
        case 1: other.shards[1].replicas.nodes[0] = 9; break;
        case 2: other.shards[1].replicas.nodes[0] = other.shards[1].replicas.nodes[1]; break;
        case 3: other.shards[1].index = 0; break;
        case 4: other.shards[1].keyspace = 2; break;
        case 5: other.shards[1].epoch = 0; break;
        case 6: other.shards[1].target.count = 0; break;
        case 7: other.shards[1].first.count = 0; break;
        case 8: other.shards[1].first.nodes[0] = other.next_node; break;
        case 9: other.shards[1].first.nodes[0] = other.shards[1].first.nodes[1]; break;
        case 10: other.shards[1].first.count--; break; /* Epoch 1 is how it began. */
        default: other.next_group = 2; break;
        }
        EXPECT(merge(&map, &other, before.version) == Q_EPROTO);
        EXPECT(maps_equal(&map, &before));
    }
}
