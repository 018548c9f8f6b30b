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

TEST(the_commands_are_read_as_written_and_only_if_whole)
{
    static const enum cluster_command_kind kinds[] = {CLUSTER_COMMAND_HOLD, CLUSTER_COMMAND_SWAP,
                                                      CLUSTER_COMMAND_RELEASE};
    struct prng prng;
    prng_init(&prng, 9);
    for (size_t i = 0; i < 300; i++) {
        struct cluster_command command = {.kind = kinds[i % 3], .made_for = prng_next(&prng)};
        if (command.kind != CLUSTER_COMMAND_RELEASE) {
            command.keyspace.id = (keyspace_id)prng_between(&prng, 1, 1000);
            command.keyspace.number = (uint16_t)prng_below(&prng, CLUSTER_NUMBER_MAX + 1);
            command.partner = command.keyspace.id + (keyspace_id)prng_between(&prng, 1, 1000);
        }
        struct writer w = writer_of(encoded, sizeof encoded);
        cluster_command_write(&w, &command);
        const size_t size = writer_size(&w);
        struct cluster_command read;
        EXPECT(cluster_command_read(bytes_of(encoded, prng_below(&prng, size)), &read) == Q_EPROTO);
        EXPECT(cluster_command_read(bytes_of(encoded, size + 1), &read) == Q_EPROTO);
        REQUIRE(cluster_command_read(bytes_of(encoded, size), &read) == Q_OK);
        EXPECT(read.kind == command.kind && read.made_for == command.made_for &&
               read.partner == command.partner && read.keyspace.id == command.keyspace.id &&
               read.keyspace.number == command.keyspace.number);
    }
}

/* Alters, reshards or drops a keyspace. Returns whether that changed the map. */
static bool interfere(struct prng *prng, const struct cluster_keyspace *keyspace)
{
    static const enum cluster_command_kind kinds[] = {
        CLUSTER_COMMAND_ALTER, CLUSTER_COMMAND_RESHARD, CLUSTER_COMMAND_DROP};
    struct cluster_command command = {
        .kind = kinds[prng_below(prng, 3)], .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.quota = prng_between(prng, 1, 1000) << 20;
    if (command.kind == CLUSTER_COMMAND_RESHARD) {
        command.keyspace.shard_count++;
    }
    return apply(&command) == Q_OK && answer.changed;
}

TEST(a_change_of_a_held_keyspace_prevents_the_swap_but_not_the_release)
{
    size_t prevented_count = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        found(CLUSTER_VERSION_8);
        const struct cluster_command hold = command_of(CLUSTER_COMMAND_HOLD);
        REQUIRE(apply(&hold) == Q_OK);
        const struct cluster_command swap = command_of(CLUSTER_COMMAND_SWAP);
        const struct cluster_command release = command_of(CLUSTER_COMMAND_RELEASE);
        create_like_first(2, "two");
        bool is_disturbed = false;
        for (uint64_t left = prng_below(&prng, 3); left > 0; left--) {
            const struct cluster_keyspace keyspace =
                map.keyspaces[prng_below(&prng, map.keyspace_count)];
            is_disturbed |= interfere(&prng, &keyspace) && keyspace.held != 0;
            REQUIRE(cluster_map_is_valid(&map) && follower.keyspaces[0].held == swap.made_for);
        }
        EXPECT((apply(&swap) == Q_OK) == !is_disturbed);
        EXPECT(apply(&release) == Q_OK && answer.changed == is_disturbed);
        EXPECT(follower.keyspaces[0].number == !is_disturbed);
        for (size_t i = 0; i < follower.keyspace_count; i++) {
            EXPECT(follower.keyspaces[i].held == 0);
        }
        prevented_count += is_disturbed;
    }
    EXPECT(prevented_count > 10 && prevented_count < 50);
}
