/* core/cluster/change/change_reshard: how another number of shards begins, is called off, and ends.
 */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/slot.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>
#include <string.h>

static struct cluster_map map;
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
    const int result = cluster_map_apply(&map, &read, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    return result;
}

static const struct cluster_keyspace *keyspace(keyspace_id id)
{
    return cluster_map_keyspace(&map, id);
}

static struct cluster_command reshard(keyspace_id id, uint16_t shards)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = keyspace(id)->changed,
                                      .keyspace = *keyspace(id)};
    command.keyspace.shard_count = shards;
    return command;
}

static const struct cluster_shard *shard_at(keyspace_id id, uint16_t index)
{
    for (size_t i = 0; i < map.shard_count; i++) {
        if (map.shards[i].keyspace == id && map.shards[i].index == index) {
            return &map.shards[i];
        }
    }
    return NULL;
}

static int pass(keyspace_id id, uint16_t index, uint16_t passed)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_PASSED,
                                            .epoch = keyspace(id)->reshard,
                                            .group = shard_at(id, index)->group,
                                            .passed = passed};
    return apply(&command);
}

static bool says(const char *words)
{
    const bool does = strstr(answer.text, words) != NULL;
    if (!does) {
        printf("# %s\n", answer.text);
    }
    return does;
}

TEST(a_keyspace_grows_when_all_its_shards_have_passed_their_keys_on)
{
    maps_init(&map, 3, 0, 2, 3);
    const struct cluster_command command = reshard(1, 4);
    EXPECT(apply(&command) == Q_OK && answer.changed);
    EXPECT(keyspace(1)->shard_count == 2 && keyspace(1)->next_count == 4 && map.shard_count == 4);
    EXPECT(shard_at(1, 3)->replicas.count == 3);
    EXPECT(apply(&command) == Q_OK && !answer.changed); /* Repeated. */
    EXPECT(pass(1, 0, SLOT_COUNT) == Q_OK && answer.changed);
    EXPECT(pass(1, 0, 100) == Q_OK && !answer.changed); /* Late. */
    EXPECT(pass(1, 1, 100) == Q_OK && keyspace(1)->next_count == 4);
    EXPECT(pass(1, 1, SLOT_COUNT) == Q_OK);
    EXPECT(keyspace(1)->shard_count == 4 && keyspace(1)->next_count == 0 && map.shard_count == 4);
    EXPECT(shard_at(1, 0)->passed == 0 && !shard_at(1, 0)->is_giving);
}

TEST(a_keyspace_that_shrinks_lets_its_last_shards_go_at_the_end)
{
    maps_init(&map, 3, 0, 5, 3);
    const group_id last = shard_at(1, 4)->group;
    const struct cluster_command command = reshard(1, 2);
    EXPECT(apply(&command) == Q_OK && map.shard_count == 5);
    for (uint16_t i = 0; i < 5; i++) {
        EXPECT(map.shard_count == 5);
        EXPECT(pass(1, i, SLOT_COUNT) == Q_OK);
    }
    EXPECT(map.shard_count == 2 && keyspace(1)->shard_count == 2);
    EXPECT(cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, last));
}

/* More than the list of what went has room for (CLUSTER_GONE_MAX). */
TEST(many_shards_go_at_once)
{
    static uint8_t memory[CLUSTER_MAP_ENCODED_MAX];
    static struct cluster_map follower;
    static struct cluster_map scratch;
    maps_init(&map, 3, 0, CLUSTER_GONE_MAX + 50, 3);
    const struct cluster_command command = reshard(1, 1);
    EXPECT(apply(&command) == Q_OK);
    cluster_map_copy(&follower, &map);
    for (uint16_t i = 0; i < CLUSTER_GONE_MAX + 50; i++) {
        EXPECT(pass(1, i, SLOT_COUNT) == Q_OK);
    }
    EXPECT(map.shard_count == 1);
    struct writer w = writer_of(memory, sizeof memory);
    cluster_map_delta(&map, follower.version, &w);
    EXPECT(cluster_map_merge(&follower, bytes_of(memory, writer_size(&w)), &scratch) == Q_OK);
    EXPECT(follower.shard_count == 1 && follower.version == map.version);
}

TEST(a_reshard_is_called_off_until_the_first_shard_gives_keys_away)
{
    maps_init(&map, 3, 0, 2, 3);
    struct cluster_command command = reshard(1, 4);
    EXPECT(apply(&command) == Q_OK);
    command = reshard(1, 3);
    EXPECT(apply(&command) == Q_EINVAL && says("from 2 to 4 shards: wait"));
    command = reshard(1, 2);
    EXPECT(apply(&command) == Q_OK && answer.changed);
    EXPECT(map.shard_count == 2 && keyspace(1)->next_count == 0 && keyspace(1)->reshard == 0);
    command = reshard(1, 4);
    EXPECT(apply(&command) == Q_OK);
    EXPECT(pass(1, 1, 0) == Q_OK && shard_at(1, 1)->is_giving);
    command = reshard(1, 2);
    EXPECT(apply(&command) == Q_EINVAL && says("reshard it back then"));
}

TEST(a_report_of_an_earlier_reshard_is_stale)
{
    maps_init(&map, 3, 0, 2, 3);
    struct cluster_command command = reshard(1, 4);
    EXPECT(apply(&command) == Q_OK);
    const struct cluster_command late = {.kind = CLUSTER_COMMAND_PASSED,
                                         .epoch = keyspace(1)->reshard,
                                         .group = shard_at(1, 0)->group,
                                         .passed = SLOT_COUNT};
    command = reshard(1, 2);
    EXPECT(apply(&command) == Q_OK);
    EXPECT(apply(&late) == Q_ESTALE);
    command = reshard(1, 4);
    EXPECT(apply(&command) == Q_OK);
    EXPECT(apply(&late) == Q_ESTALE && shard_at(1, 0)->passed == 0);
}

TEST(ranges_grow_by_split_points_wherever_they_are)
{
    maps_init(&map, 3, 0, 1, 3);
    const struct cluster_split first[] = {maps_split("m")};
    const keyspace_id id =
        maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 2), first);
    uint8_t memory[256];
    struct writer w = writer_of(memory, sizeof memory);
    REQUIRE(cluster_command_add_split(&w, bytes_of_text("c")));
    REQUIRE(cluster_command_add_split(&w, bytes_of_text("t")));
    struct cluster_command command = reshard(id, 4);
    EXPECT(apply(&command) == Q_EINVAL && says("needs 2 split points"));
    command.splits = bytes_of(memory, writer_size(&w));
    EXPECT(apply(&command) == Q_OK);
    EXPECT(pass(id, 0, SLOT_COUNT) == Q_OK && pass(id, 1, SLOT_COUNT) == Q_OK);
    struct placement placement = maps_placement(&map, keyspace(id));
    EXPECT(placement_index_of_key(&placement, bytes_of_text("a")) == 0);
    EXPECT(placement_index_of_key(&placement, bytes_of_text("d")) == 2);
    EXPECT(placement_index_of_key(&placement, bytes_of_text("n")) == 1);
    EXPECT(placement_index_of_key(&placement, bytes_of_text("z")) == 3);
    maps_placement_free(&placement);
    w = writer_of(memory, sizeof memory);
    REQUIRE(cluster_command_add_split(&w, bytes_of_text("t")));
    command = reshard(id, 5);
    command.splits = bytes_of(memory, writer_size(&w));
    EXPECT(apply(&command) == Q_EINVAL && says("begins with one of these split points already"));
}

TEST(what_cannot_be_resharded_is_refused_with_a_reason)
{
    maps_init(&map, 3, 0, 2, 3);
    const keyspace_id full =
        maps_add_keyspace(&map, maps_keyspace(1, CLUSTER_PLACEMENT_FULL, 1), NULL);
    struct cluster_command command = reshard(full, 2);
    EXPECT(apply(&command) == Q_EINVAL && says("in one shard for good"));
    command = reshard(1, CLUSTER_SHARDS_MAX);
    EXPECT(apply(&command) == Q_EINVAL && says("more shards are too many"));
    command = reshard(1, 4);
    command.dead_count = 2;
    command.dead[0] = 1;
    command.dead[1] = 2;
    EXPECT(apply(&command) == Q_EINVAL && says("too few nodes are alive"));
    command = reshard(1, 4);
    command.made_for--;
    EXPECT(apply(&command) == Q_ESTALE);
    command = reshard(1, 4);
    command.keyspace.id = 99;
    EXPECT(apply(&command) == Q_EINVAL && says("there is no keyspace"));
}

#define SAMPLE 12000

static keyspace_id add_rendezvous(uint16_t shards)
{
    maps_init(&map, 3, 0, 1, 3);
    struct cluster_keyspace wanted = maps_keyspace(1, CLUSTER_PLACEMENT_RENDEZVOUS, shards);
    wanted.engine = CLUSTER_ENGINE_LEADERLESS;
    wanted.level = CLUSTER_LEVEL_CAUSAL;
    wanted.floor = CLUSTER_LEVEL_ONE;
    return maps_add_keyspace(&map, wanted, NULL);
}

/* Runs a reshard to its end. `labels` as in the command: a size and a byte for each. */
static void reshard_to(keyspace_id id, uint16_t shards, struct bytes labels)
{
    struct cluster_command command = reshard(id, shards);
    command.splits = labels;
    REQUIRE(apply(&command) == Q_OK);
    for (size_t i = 0; i < (size_t)2 * shards; i++) {
        const struct cluster_keyspace *successor = cluster_map_successor(&map, id);
        const struct cluster_shard *shard = shard_at(successor->id, (uint16_t)(i % shards));
        command = (struct cluster_command){.kind = CLUSTER_COMMAND_FILLED,
                                           .group = shard->group,
                                           .epoch = shard->epoch,
                                           .filler = shard->replicas.nodes[0],
                                           .sealed = successor->sealed};
        REQUIRE(apply(&command) == Q_OK);
    }
    REQUIRE(keyspace(id)->shard_count == shards && keyspace(id)->next_count == 0);
}

/* The label of each sample key. Every shard must have an even share, within 15 %. */
static void sample_labels(keyspace_id id, uint16_t out_labels[SAMPLE])
{
    struct placement placement = maps_placement(&map, keyspace(id));
    size_t counts[PLACEMENT_LABELS] = {0};
    for (size_t i = 0; i < SAMPLE; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key%zu", i);
        const struct cluster_shard *shard =
            cluster_map_shard(&map, placement_of_key(&placement, bytes_of_text(key)));
        out_labels[i] = placement_label(&shard->split, shard->index);
        counts[shard->index]++;
    }
    for (size_t i = 0; i < placement.shard_count; i++) {
        const size_t percent = 100 * counts[i] * placement.shard_count / SAMPLE;
        REQUIRE(percent >= 85 && percent < 115);
    }
    maps_placement_free(&placement);
}

TEST(any_rendezvous_shard_goes_and_comes_and_only_its_keys_move)
{
    static uint16_t before[SAMPLE];
    static uint16_t after[SAMPLE];
    for (uint16_t shards = 2; shards <= 17; shards += 3) {
        const uint8_t gone = (uint8_t)(shards / 2 - 1);
        const keyspace_id id = add_rendezvous(shards);
        uint8_t labels[64];
        struct writer w = writer_of(labels, sizeof labels);
        for (uint8_t label = 0; label < (uint8_t)shards; label++) {
            REQUIRE(label == gone || cluster_command_add_split(&w, bytes_of(&label, 1)));
        }
        sample_labels(id, before);
        reshard_to(id, shards - 1, bytes_of(labels, writer_size(&w)));
        sample_labels(id, after);
        for (size_t i = 0; i < SAMPLE; i++) {
            REQUIRE((before[i] != after[i]) == (before[i] == gone));
        }
        reshard_to(id, shards, bytes_of(NULL, 0)); /* It takes the free label. */
        sample_labels(id, after);
        EXPECT(memcmp(before, after, sizeof before) == 0);
    }
}

TEST(rendezvous_refuses_bad_labels_and_raft)
{
    const keyspace_id id = add_rendezvous(3);
    const char *const wrong[] = {"\1x", "\1x\1x", "\1x\2yz", "\1x\1y\1z", "\1x\1"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct cluster_command command = reshard(id, 2);
        command.splits = bytes_of_text(wrong[i]);
        EXPECT(apply(&command) == Q_EINVAL && says("a distinct label"));
    }
    struct cluster_command command = reshard(id, PLACEMENT_LABELS + 1);
    EXPECT(apply(&command) == Q_EINVAL && says("1 to 256 shards"));
    command =
        (struct cluster_command){.kind = CLUSTER_COMMAND_CREATE,
                                 .keyspace = maps_keyspace(2, CLUSTER_PLACEMENT_RENDEZVOUS, 2)};
    EXPECT(apply(&command) == Q_EINVAL && says("is leaderless"));
    map.shards[map.shard_count - 1].split = (struct cluster_split){.size = 1, .bytes = {0}};
    EXPECT(!cluster_map_is_valid(&map));
}
