/* core/cluster/change: provisional keyspaces, and the command that records a keyspace's use. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];
static struct cluster_answer answer;

static void found(void)
{
    static struct cluster_genesis genesis = {
        .version = 1, .cluster_id = 9, .list = {.count = 1, .addresses = {{"host:1"}}}};
    genesis.nonces[0] = cluster_nonce_new(100, CLUSTER_VERSION_2);
    cluster_map_from_genesis(&map, &genesis, 1, 1);
    cluster_map_copy(&follower, &map);
}

/* Through the codecs of commands and of deltas. */
static int apply(const struct cluster_command *command)
{
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, command);
    struct cluster_command decoded;
    REQUIRE(cluster_command_read(bytes_of(encoded, writer_size(&w)), &decoded) == Q_OK);
    const int result = cluster_map_apply(&map, &decoded, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    w = writer_of(encoded, sizeof encoded);
    cluster_map_delta(&map, follower.version, &w);
    REQUIRE(cluster_map_merge(&follower, bytes_of(encoded, writer_size(&w)), &scratch) == Q_OK);
    return result;
}

static int create(const char *name, uint16_t number, bool is_provisional)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map.version, .keyspace = map.keyspaces[0]};
    REQUIRE(cluster_name_set(&command.keyspace.name, bytes_of_text(name)) == Q_OK);
    command.keyspace.number = number;
    command.keyspace.is_provisional = is_provisional;
    return apply(&command);
}

static int use(keyspace_id id, bool has_cross_slot)
{
    return apply(&(struct cluster_command){
        .kind = CLUSTER_COMMAND_USE, .keyspace = {.id = id, .has_cross_slot = has_cross_slot}});
}

TEST(a_second_select_finds_the_keyspace_of_the_first)
{
    found();
    EXPECT(create("db3", 3, true) == Q_OK && answer.changed);
    const keyspace_id id = answer.id;
    EXPECT(create("db3.9", 3, true) == Q_OK && !answer.changed && answer.id == id);
    EXPECT(cluster_map_keyspace(&follower, id)->is_provisional);
}

TEST(a_provisional_keyspace_gives_up_its_name_and_number_and_cannot_be_claimed_then)
{
    found();
    EXPECT(create("db3", 3, true) == Q_OK);
    const keyspace_id id = answer.id;
    EXPECT(create("db4", 4, true) == Q_OK);
    EXPECT(create("db4", 3, false) == Q_OK);
    EXPECT(follower.keyspace_count == 2 && cluster_map_keyspace_by_number(&follower, 4) == NULL);
    EXPECT(use(id, false) == Q_EINVAL);
}

TEST(alter_takes_the_number_of_a_provisional_keyspace)
{
    found();
    EXPECT(create("db3", 3, true) == Q_OK && create("carts", 20, false) == Q_OK);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.version,
                                      .keyspace = *cluster_map_keyspace(&map, answer.id)};
    command.keyspace.number = 3;
    EXPECT(apply(&command) == Q_OK && follower.keyspace_count == 2);
    EXPECT(cluster_map_keyspace_by_number(&follower, 3)->id == command.keyspace.id);
}

TEST(a_claimed_keyspace_keeps_its_number_and_its_cross_slot_mark)
{
    found();
    EXPECT(create("db3", 3, true) == Q_OK);
    const keyspace_id id = answer.id;
    EXPECT(use(id, false) == Q_OK && answer.changed);
    EXPECT(create("carts", 3, false) == Q_EINVAL);
    EXPECT(use(id, true) == Q_OK && answer.changed);
    EXPECT(use(id, false) == Q_OK && !answer.changed);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(&follower, id);
    EXPECT(keyspace->has_cross_slot && !keyspace->is_provisional);
}

TEST(an_import_record_needs_version_4_and_a_late_command_cannot_undo_it)
{
    found();
    struct cluster_command begin = {
        .kind = CLUSTER_COMMAND_IMPORT,
        .made_for = map.keyspaces[0].changed,
        .keyspace = {.id = map.keyspaces[0].id, .import = {300, IMPORT_UNFINISHED, true, 0}}};
    EXPECT(apply(&begin) == Q_EINVAL);
    map.cluster_version = CLUSTER_VERSION_4;
    EXPECT(apply(&begin) == Q_OK && answer.changed);
    EXPECT(apply(&begin) == Q_OK && !answer.changed);
    struct cluster_command end = begin;
    end.made_for = map.keyspaces[0].changed;
    end.keyspace.import.state = IMPORT_CUT_OVER;
    EXPECT(apply(&end) == Q_OK && apply(&begin) == Q_ESTALE);
    const struct import_record *record = &follower.keyspaces[0].import;
    EXPECT(record->state == IMPORT_CUT_OVER && record->database == 300 && record->is_all);
    end.made_for = map.keyspaces[0].changed;
    end.keyspace.import.write_digest = UINT32_MAX;
    EXPECT(apply(&end) == Q_OK && record->write_digest == UINT32_MAX);
}

static void finalize(uint16_t version)
{
    REQUIRE(apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_FINALIZE,
                                            .made_for = map.version,
                                            .cluster_version = version}) == Q_OK);
}

TEST(only_an_upgrade_that_skips_version_4_keeps_legacy_numbers)
{
    for (uint16_t from = CLUSTER_VERSION_2; from <= CLUSTER_VERSION_4; from++) {
        found();
        finalize(from);
        EXPECT(create("db3", 3, true) == Q_OK && !follower.keyspaces[0].has_legacy_numbers);
        finalize(CLUSTER_VERSION_5);
        EXPECT(follower.keyspaces[0].has_legacy_numbers == (from < CLUSTER_VERSION_4));
        EXPECT(follower.keyspaces[1].has_legacy_numbers == (from < CLUSTER_VERSION_4));
    }
}

TEST(commands_that_the_finalization_overtakes_do_not_lose_legacy_numbers)
{
    found();
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = map.version, .keyspace = map.keyspaces[0]};
    REQUIRE(cluster_name_set(&command.keyspace.name, bytes_of_text("other")) == Q_OK);
    finalize(CLUSTER_VERSION_5);
    EXPECT(apply(&command) != Q_OK && follower.keyspaces[0].has_legacy_numbers);
    command.kind = CLUSTER_COMMAND_CREATE;
    command.keyspace.number = 3;
    EXPECT(apply(&command) == Q_OK && follower.keyspaces[1].has_legacy_numbers);
    EXPECT(apply(&command) == Q_OK && !answer.changed);
}

TEST(alter_stores_a_restore_id_and_a_new_keyspace_has_none)
{
    found();
    finalize(CLUSTER_VERSION_5);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map.keyspaces[0].changed,
                                      .keyspace = map.keyspaces[0]};
    command.keyspace.restore_id = 77;
    EXPECT(apply(&command) == Q_OK && follower.keyspaces[0].restore_id == 77);
    EXPECT(apply(&command) == Q_OK && !answer.changed);
    command.kind = CLUSTER_COMMAND_CREATE;
    command.made_for = map.version;
    command.keyspace.number = 3;
    REQUIRE(cluster_name_set(&command.keyspace.name, bytes_of_text("other")) == Q_OK);
    EXPECT(apply(&command) == Q_OK && follower.keyspaces[1].restore_id == 0);
}
