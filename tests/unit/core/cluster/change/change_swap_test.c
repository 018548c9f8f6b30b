/* core/cluster/change: the hold, swap and release of two keyspaces, through the codecs of commands
 * and deltas. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/change/change.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];
static struct cluster_answer answer;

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

static void create_like_first(uint16_t number, const char *name)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map.version, .keyspace = map.keyspaces[0]};
    command.keyspace.number = number;
    REQUIRE(cluster_name_set(&command.keyspace.name, bytes_of_text(name)) == Q_OK);
    REQUIRE(apply(&command) == Q_OK);
}

static void found(uint16_t version)
{
    static struct cluster_genesis genesis = {
        .version = 1, .cluster_id = 9, .list = {.count = 1, .addresses = {{"host:1"}}}};
    genesis.nonces[0] = cluster_nonce_new(100, version);
    cluster_map_from_genesis(&map, &genesis, 1, 1);
    cluster_map_copy(&follower, &map);
    create_like_first(1, "one");
}

/* For the first two keyspaces, as they are now. The second has changed last. */
static struct cluster_command command_of(enum cluster_command_kind kind)
{
    return (struct cluster_command){
        .kind = kind,
        .made_for = map.keyspaces[1].changed,
        .keyspace = {.id = map.keyspaces[0].id, .number = map.keyspaces[1].number},
        .partner = map.keyspaces[1].id};
}

TEST(a_hold_has_one_owner_and_ends_with_its_swap)
{
    found(CLUSTER_VERSION_8);
    const struct cluster_command hold = command_of(CLUSTER_COMMAND_HOLD);
    REQUIRE(apply(&hold) == Q_OK);
    EXPECT(follower.keyspaces[0].held == map.version && follower.keyspaces[1].held == map.version);
    EXPECT(apply(&hold) == Q_EINVAL);
    const struct cluster_command swap = command_of(CLUSTER_COMMAND_SWAP);
    EXPECT(apply(&swap) == Q_OK && follower.keyspaces[0].number == 1);
    EXPECT(follower.keyspaces[0].held == 0 && follower.keyspaces[1].held == 0);
    EXPECT(apply(&swap) == Q_OK && !answer.changed);
    EXPECT(apply(&hold) == Q_ESTALE);
}

TEST(a_new_keyspace_inherits_no_hold)
{
    found(CLUSTER_VERSION_8);
    const struct cluster_command hold = command_of(CLUSTER_COMMAND_HOLD);
    REQUIRE(apply(&hold) == Q_OK);
    create_like_first(2, "two");
    EXPECT(follower.keyspaces[2].held == 0);
}

TEST(an_older_cluster_has_no_hold)
{
    found(CLUSTER_VERSION_7);
    const struct cluster_command hold = command_of(CLUSTER_COMMAND_HOLD);
    EXPECT(apply(&hold) == Q_EINVAL);
    map.keyspaces[0].held = 1;
    EXPECT(!cluster_map_is_valid(&map));
}

/* Commands arrive late and repeatedly. */
TEST(a_swap_succeeds_only_if_it_is_the_one_that_ends_its_hold)
{
    static struct cluster_command sent[600];
    static bool has_swapped[600];
    size_t count = 0;
    size_t swap_count = 0;
    struct prng prng;
    prng_init(&prng, 8);
    found(CLUSTER_VERSION_8);
    while (count + 3 <= 600) {
        if (map.keyspaces[0].held == 0) {
            sent[count] = command_of(CLUSTER_COMMAND_HOLD);
            REQUIRE(apply(&sent[count++]) == Q_OK);
            sent[count++] = command_of(CLUSTER_COMMAND_SWAP);
            sent[count++] = command_of(CLUSTER_COMMAND_RELEASE);
        }
        const size_t i = count - 1 - prng_below(&prng, count < 12 ? count : 12);
        const bool is_its_hold =
            sent[i].kind != CLUSTER_COMMAND_HOLD && sent[i].made_for == map.keyspaces[0].held;
        const int result = apply(&sent[i]);
        EXPECT(answer.changed == is_its_hold);
        if (sent[i].kind == CLUSTER_COMMAND_SWAP) {
            has_swapped[i] |= answer.changed;
            swap_count += answer.changed;
            EXPECT(result == Q_ESTALE || (result == Q_OK && has_swapped[i]));
        }
        EXPECT(follower.keyspaces[0].number == swap_count % 2);
    }
    EXPECT(swap_count > 50);
}
