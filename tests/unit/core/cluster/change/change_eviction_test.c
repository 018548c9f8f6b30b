/* core/cluster/change: the eviction policy of a keyspace, through the codecs of commands and
 * deltas. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/map_codec.h"
#include "harness/test.h"

#define QUOTA 1000000

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];
static struct cluster_answer answer;

static void found(uint16_t version)
{
    static struct cluster_genesis genesis = {
        .version = 1, .cluster_id = 9, .list = {.count = 1, .addresses = {{"host:1"}}}};
    genesis.nonces[0] = cluster_nonce_new(100, version);
    cluster_map_from_genesis(&map, &genesis, 1, 1);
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
    return result;
}

static int alter(size_t place, uint64_t quota, enum eviction_policy policy)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[place].changed,
                                      .keyspace = map.keyspaces[place]};
    command.keyspace.quota = quota;
    command.keyspace.eviction = policy;
    return apply(&command);
}

static struct cluster_command creation(uint64_t quota, enum eviction_policy policy)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map.version, .keyspace = map.keyspaces[0]};
    command.keyspace.name = (struct cluster_name){"cache"};
    command.keyspace.number = 1;
    command.keyspace.quota = quota;
    command.keyspace.eviction = policy;
    return command;
}

static bool is_refused(int result, const char *reason)
{
    return result == Q_EINVAL && strstr(answer.text, reason) != NULL;
}

TEST(each_policy_reaches_other_nodes_and_can_be_removed)
{
    found(CLUSTER_VERSION_6);
    for (int policy = EVICTION_POLICY_MAX; policy >= EVICTION_NONE; policy--) {
        EXPECT(alter(0, QUOTA, (enum eviction_policy)policy) == Q_OK && answer.changed);
        EXPECT((int)follower.keyspaces[0].eviction == policy);
        EXPECT(alter(0, QUOTA, (enum eviction_policy)policy) == Q_OK && !answer.changed);
    }
}

TEST(a_policy_needs_version_6_a_quota_and_the_raft_engine)
{
    found(CLUSTER_VERSION_5);
    EXPECT(is_refused(alter(0, QUOTA, EVICTION_ALLKEYS_LRU), "too old"));
    found(CLUSTER_VERSION_6);
    EXPECT(is_refused(alter(0, 0, EVICTION_ALLKEYS_LRU), "needs a quota: set one"));
    struct cluster_command command = creation(0, EVICTION_ALLKEYS_LRU);
    EXPECT(is_refused(apply(&command), "needs a quota: set one"));
    command.keyspace.quota = QUOTA;
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    EXPECT(is_refused(apply(&command), "a leaderless keyspace cannot"));
}

TEST(the_quota_is_removed_only_together_with_the_policy)
{
    found(CLUSTER_VERSION_6);
    REQUIRE(alter(0, QUOTA, EVICTION_VOLATILE_TTL) == Q_OK);
    EXPECT(is_refused(alter(0, 0, EVICTION_VOLATILE_TTL), "--eviction noeviction"));
    EXPECT(alter(0, 0, EVICTION_NONE) == Q_OK && follower.keyspaces[0].quota == 0);
}

TEST(a_late_command_cannot_bring_a_removed_policy_back)
{
    found(CLUSTER_VERSION_6);
    REQUIRE(alter(0, QUOTA, EVICTION_ALLKEYS_LRU) == Q_OK);
    struct cluster_command late = {.kind = CLUSTER_COMMAND_ALTER,
                                   .made_for = map.keyspaces[0].changed,
                                   .keyspace = map.keyspaces[0]};
    late.keyspace.level = CLUSTER_LEVEL_LOCAL;
    REQUIRE(alter(0, QUOTA, EVICTION_NONE) == Q_OK);
    EXPECT(apply(&late) == Q_ESTALE && follower.keyspaces[0].eviction == EVICTION_NONE);
}

TEST(a_policy_makes_a_provisional_keyspace_permanent)
{
    found(CLUSTER_VERSION_6);
    struct cluster_command command = creation(0, EVICTION_NONE);
    command.keyspace.is_provisional = true;
    REQUIRE(apply(&command) == Q_OK && follower.keyspaces[1].is_provisional);
    EXPECT(alter(1, QUOTA, EVICTION_ALLKEYS_LFU) == Q_OK && !follower.keyspaces[1].is_provisional);
}

TEST(only_keyspaces_with_the_same_policy_are_swapped)
{
    found(CLUSTER_VERSION_6);
    const struct cluster_command command = creation(QUOTA, EVICTION_ALLKEYS_LRU);
    REQUIRE(apply(&command) == Q_OK);
    struct cluster_command swap = {.kind = CLUSTER_COMMAND_SWAP,
                                   .made_for = map.version,
                                   .keyspace = {.id = map.keyspaces[0].id, .number = 1},
                                   .partner = map.keyspaces[1].id};
    EXPECT(is_refused(apply(&swap), "same eviction policy"));
    REQUIRE(alter(0, QUOTA / 2, EVICTION_ALLKEYS_LRU) == Q_OK);
    swap.made_for = map.version;
    EXPECT(apply(&swap) == Q_OK && follower.keyspaces[0].number == 1);
}

TEST(a_map_with_an_impossible_policy_is_invalid)
{
    found(CLUSTER_VERSION_6);
    map.keyspaces[0].eviction = EVICTION_ALLKEYS_LRU;
    EXPECT(!cluster_map_is_valid(&map));
    map.keyspaces[0].quota = QUOTA;
    EXPECT(cluster_map_is_valid(&map));
    map.cluster_version = CLUSTER_VERSION_5;
    EXPECT(!cluster_map_is_valid(&map));
}

static bool decodes(size_t size)
{
    struct cluster_keyspace keyspace;
    struct reader r = reader_of(bytes_of(encoded, size));
    map_read_keyspace(&r, &keyspace);
    return reader_is_done(&r);
}

TEST(unknown_flags_and_policies_do_not_decode)
{
    found(CLUSTER_VERSION_6);
    REQUIRE(alter(0, QUOTA, EVICTION_VOLATILE_TTL) == Q_OK);
    struct writer w = writer_of(encoded, sizeof encoded);
    map_write_keyspace(&w, &map.keyspaces[0]);
    /* The id, the number, the name "default", two versions and the engine come first. */
    uint8_t *more = &encoded[4 + 2 + 8 + 16 + 1];
    REQUIRE(more[-1] == 9 && more[0] == 1 && more[1] == 7 && decodes(writer_size(&w)));
    static const uint8_t BAD[][2] = {{0, 7}, {0x81, 7}, {1, 0}, {1, 8}};
    for (size_t i = 0; i < sizeof BAD / sizeof BAD[0]; i++) {
        memcpy(more, BAD[i], sizeof BAD[i]);
        EXPECT(!decodes(writer_size(&w)));
    }
}
