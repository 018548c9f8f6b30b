/* core/cluster/change/change_successor: a leaderless keyspace gets its shards from a successor. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/change/map_edit.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <string.h>

static struct cluster_map map;
static struct cluster_answer answer;
static keyspace_id loose;

/* Through its encoding, as it comes out of the log; and whoever follows comes to the same map. */
static int apply(const struct cluster_command *command)
{
    static uint8_t memory[CLUSTER_MAP_ENCODED_MAX];
    static struct cluster_command read;
    static struct cluster_map follower;
    static struct cluster_map scratch;
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_write(&w, command);
    REQUIRE(cluster_command_read(bytes_of(memory, writer_size(&w)), &read) == Q_OK);
    cluster_map_copy(&follower, &map);
    const int result = cluster_map_apply(&map, &read, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    w = writer_of(memory, sizeof memory);
    cluster_map_delta(&map, follower.version, &w);
    REQUIRE(cluster_map_merge(&follower, bytes_of(memory, writer_size(&w)), &scratch) == Q_OK);
    REQUIRE(follower.shard_count == map.shard_count);
    for (size_t i = 0; i < map.shard_count; i++) {
        REQUIRE(follower.shards[i].keyspace == map.shards[i].keyspace);
    }
    return result;
}

static const struct cluster_keyspace *keyspace(void)
{
    return cluster_map_keyspace(&map, loose);
}

static const struct cluster_keyspace *successor(void)
{
    return cluster_map_successor(&map, loose);
}

static void open_map(uint16_t shards)
{
    maps_init(&map, 4, 0, 1, 3);
    struct cluster_keyspace wanted = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, shards);
    wanted.engine = CLUSTER_ENGINE_LEADERLESS;
    wanted.level = CLUSTER_LEVEL_CAUSAL;
    wanted.floor = CLUSTER_LEVEL_ONE;
    wanted.replication = 2;
    loose = maps_add_keyspace(&map, wanted, NULL);
}

static int reshard(uint16_t shards)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = shards;
    return apply(&command);
}

/* All replicas of the successor but `but` say that they have everything. */
static int fill(uint64_t sealed, size_t but, hlc_time time)
{
    const keyspace_id id = successor()->id;
    size_t at = 0;
    int result = Q_OK;
    for (size_t i = 0; i < map.shard_count; i++) {
        for (size_t k = 0; k < map.shards[i].replicas.count && successor() != NULL; k++) {
            if (map.shards[i].keyspace != id || at++ == but) {
                continue;
            }
            const struct cluster_command command = {.kind = CLUSTER_COMMAND_FILLED,
                                                    .group = map.shards[i].group,
                                                    .epoch = map.shards[i].epoch,
                                                    .filler = map.shards[i].replicas.nodes[k],
                                                    .sealed = sealed,
                                                    .time = time};
            result = apply(&command);
        }
    }
    return result;
}

static size_t shards_of(keyspace_id id)
{
    size_t count = 0;
    for (size_t i = 0; i < map.shard_count; i++) {
        count += map.shards[i].keyspace == id;
    }
    return count;
}

#define NOBODY SIZE_MAX

TEST(it_is_filled_sealed_filled_again_and_takes_over)
{
    open_map(2);
    EXPECT(reshard(3) == Q_OK);
    const keyspace_id next = successor()->id;
    EXPECT(shards_of(loose) == 2 && shards_of(next) == 3 && keyspace()->next_count == 3);
    EXPECT(cluster_map_keyspace_by_name(&map, bytes_of(NULL, 0)) == NULL);
    EXPECT(fill(0, 0, 0) == Q_OK && successor()->sealed == 0);
    EXPECT(cluster_reshard_percent(&map, keyspace()) == 500 / 6);
    EXPECT(fill(0, NOBODY, 0) == Q_ESTALE); /* The first one seals: the rest comes too late. */
    const uint64_t sealed = successor()->sealed;
    EXPECT(sealed != 0 && cluster_reshard_percent(&map, keyspace()) == 0);
    EXPECT(fill(sealed, NOBODY, 77) == Q_OK);
    EXPECT(successor() == NULL && cluster_map_is_gone(&map, CLUSTER_GONE_KEYSPACE, next));
    EXPECT(shards_of(loose) == 3 && keyspace()->shard_count == 3 && keyspace()->next_count == 0);
    EXPECT(keyspace()->filled == sealed && keyspace()->since == 77);
}

static int unseal(uint64_t sealed)
{
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_UNSEAL, .made_for = sealed, .keyspace = {.id = successor()->id}};
    return apply(&command);
}

TEST(a_seal_that_takes_too_long_is_broken_once)
{
    open_map(1);
    EXPECT(reshard(2) == Q_OK && fill(0, NOBODY, 0) == Q_OK);
    const uint64_t first = successor()->sealed;
    EXPECT(fill(first, 0, 5) == Q_OK);
    EXPECT(unseal(first) == Q_OK && successor()->sealed == 0);
    EXPECT(unseal(first) == Q_OK && !answer.changed);
    EXPECT(fill(first, NOBODY, 5) == Q_ESTALE);
    EXPECT(fill(0, NOBODY, 0) == Q_OK && successor()->sealed > first);
    EXPECT(unseal(first) == Q_ESTALE);
}

static int retarget(const struct cluster_shard *shard, node_id first, node_id second)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                            .made_for = shard->changed,
                                            .group = shard->group,
                                            .epoch = shard->epoch,
                                            .members = {.count = 2, .nodes = {first, second}}};
    return apply(&command);
}

static const struct cluster_shard *shard_of(keyspace_id id)
{
    size_t i = 0;
    while (map.shards[i].keyspace != id) {
        i++;
    }
    return &map.shards[i];
}

/* A node that is not among the shard's replicas. */
static node_id other_than(const struct cluster_shard *shard)
{
    node_id id = 1;
    while (cluster_members_have(&shard->replicas, id)) {
        id++;
    }
    return id;
}

static void finish_move(void)
{
    for (int i = 0; i < 2; i++) {
        const struct cluster_command command = {.kind = CLUSTER_COMMAND_PLACED,
                                                .made_for = shard_of(loose)->changed,
                                                .group = shard_of(loose)->group,
                                                .epoch = shard_of(loose)->epoch,
                                                .members = shard_of(loose)->target};
        REQUIRE(apply(&command) == Q_OK);
    }
}

TEST(whatever_changes_replicas_breaks_the_seal)
{
    open_map(1);
    EXPECT(reshard(2) == Q_OK && fill(0, NOBODY, 0) == Q_OK && successor()->sealed != 0);
    const struct cluster_shard *shard = shard_of(successor()->id);
    const node_id new = other_than(shard);
    EXPECT(retarget(shard, shard->replicas.nodes[0], new) == Q_OK && successor()->sealed == 0);
    /* It has nothing that would have to be moved. */
    EXPECT(cluster_members_have(&shard->replicas, new) && !cluster_shard_is_moving(shard));
    EXPECT(fill(0, NOBODY, 0) == Q_OK && successor()->sealed != 0);
    shard = shard_of(loose);
    EXPECT(retarget(shard, shard->replicas.nodes[0], other_than(shard)) == Q_OK);
    EXPECT(cluster_shard_is_moving(shard) && successor()->sealed == 0);
    EXPECT(fill(0, NOBODY, 0) == Q_OK && successor()->sealed == 0); /* That is waited for. */
    finish_move();
    EXPECT(successor()->sealed != 0);
}

/* Moves a replica away from a node in that state. True if the successor then has new shards. */
static bool starts_again(uint16_t cluster_version, enum cluster_node_state state)
{
    open_map(1);
    map.cluster_version = cluster_version;
    REQUIRE(reshard(2) == Q_OK);
    const struct cluster_shard before = *shard_of(successor()->id);
    const struct cluster_shard *source = shard_of(loose);
    map_edit_node(&map, source->replicas.nodes[1])->state = state;
    REQUIRE(retarget(source, source->replicas.nodes[0], other_than(source)) == Q_OK);
    REQUIRE(fill(0, NOBODY, 0) == Q_OK);
    finish_move();
    const bool is_new = cluster_map_is_gone(&map, CLUSTER_GONE_SHARD, before.group);
    REQUIRE(shards_of(successor()->id) == 2 && (successor()->sealed == 0) == is_new);
    REQUIRE(cluster_members_same(&shard_of(successor()->id)->replicas, &before.replicas));
    return is_new;
}

TEST(it_starts_again_when_a_removed_node_has_left_the_old_shards)
{
    EXPECT(!starts_again(CLUSTER_VERSION_4, CLUSTER_NODE_REMOVING));
    EXPECT(!starts_again(CLUSTER_VERSION_5, CLUSTER_NODE_DRAINING));
    EXPECT(starts_again(CLUSTER_VERSION_5, CLUSTER_NODE_REMOVING));
    EXPECT(fill(0, NOBODY, 0) == Q_OK && fill(successor()->sealed, NOBODY, 7) == Q_OK);
    EXPECT(successor() == NULL && shards_of(loose) == 2);
}

TEST(it_goes_when_the_reshard_is_called_off_or_its_keyspace_dropped)
{
    open_map(2);
    EXPECT(reshard(4) == Q_OK && fill(0, NOBODY, 0) == Q_OK);
    EXPECT(reshard(2) == Q_OK && successor() == NULL && keyspace()->next_count == 0);
    EXPECT(reshard(1) == Q_OK && successor() != NULL);
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_DROP, .made_for = keyspace()->changed, .keyspace = {.id = loose}};
    EXPECT(apply(&command) == Q_OK && successor() == NULL && map.keyspace_count == 1);
    EXPECT(map.shard_count == 1);
}

TEST(replicas_of_the_new_shards_may_be_given)
{
    open_map(1);
    map_edit_keyspace(&map, loose)->replication = CLUSTER_RF_GIVEN;
    EXPECT(reshard(2) == Q_EINVAL && strstr(answer.text, "must be given") != NULL);
    uint8_t seats[2 * CLUSTER_COMMAND_SEATS_SIZE];
    struct writer w = writer_of(seats, sizeof seats);
    const struct cluster_members wanted[] = {{.count = 2, .nodes = {4, 2}},
                                             {.count = 1, .nodes = {3}}};
    cluster_command_add_seats(&w, &wanted[0]);
    cluster_command_add_seats(&w, &wanted[1]);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = keyspace()->changed,
                                      .keyspace = *keyspace(),
                                      .seats = bytes_of(seats, writer_size(&w))};
    command.keyspace.shard_count = 2;
    EXPECT(apply(&command) == Q_OK);
    const struct cluster_shard *first = shard_of(successor()->id);
    EXPECT(cluster_members_same(&first[0].replicas, &wanted[0]));
    EXPECT(first[0].replicas.nodes[0] == 4); /* In their order. */
    EXPECT(cluster_members_same(&first[1].replicas, &wanted[1]));
}

TEST(a_reshard_that_needs_too_much_memory_is_refused)
{
    open_map(200);
    EXPECT(reshard(82) == Q_EINVAL && strstr(answer.text, "at most 81") != NULL);
    EXPECT(reshard(81) == Q_OK);
}
