/* The keyspace that a cluster is started with: made once, where it is wanted, and left there. */
#include "core/cluster/change/change.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define PATIENCE_MS 20000
#define NODES       4

static struct world world;

/* Shard i is on the nodes at the places i, i + 1, i + 2; the last one on a single node. */
static struct own_keyspace wanted(void)
{
    struct own_keyspace own = {.keyspace = {.number = 7,
                                            .engine = CLUSTER_ENGINE_LEADERLESS,
                                            .placement = CLUSTER_PLACEMENT_RANGES,
                                            .level = CLUSTER_LEVEL_ONE,
                                            .floor = CLUSTER_LEVEL_ONE,
                                            .shard_count = NODES,
                                            .value_size_max = 1000}};
    REQUIRE(cluster_name_set(&own.keyspace.name, bytes_of_text("own")) == 0);
    for (size_t i = 0; i < NODES; i++) {
        own.shards[i].count = i + 1 < NODES ? 3 : 1;
        own.shards[i].first_key = (struct cluster_split){.size = i > 0, .bytes = {(uint8_t)i}};
        for (size_t j = 0; j < own.shards[i].count; j++) {
            own.shards[i].places[j] = (uint8_t)((i + j) % NODES);
        }
    }
    return own;
}

static const struct cluster_keyspace *found(const struct cluster_map *map)
{
    return cluster_map_keyspace_by_name(map, bytes_of_text("own"));
}

static void open_world(void)
{
    world_prepare(&world, NODES);
    world.options.shard_count = 5;
    world.options.replication = 3;
    world.options.own = wanted();
    root_open(&world);
}

static void wait_for_keyspace(void)
{
    for (int i = 0; i < PATIENCE_MS && found(root_map(&world)) == NULL; i++) {
        root_step(&world);
    }
    REQUIRE(found(root_map(&world)) != NULL);
}

static void expect_seats(void)
{
    const struct cluster_map *map = root_map(&world);
    const struct own_keyspace own = wanted();
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != found(map)->id) {
            continue;
        }
        const struct own_shard *seats = &own.shards[shard->index];
        REQUIRE(shard->epoch == 1 && !cluster_shard_is_moving(shard));
        REQUIRE(shard->replicas.count == seats->count);
        for (size_t j = 0; j < seats->count; j++) {
            REQUIRE(shard->replicas.nodes[j] == seats->places[j] + 1u);
        }
        REQUIRE(shard->split.size == (shard->index > 0) && shard->split.bytes[0] == shard->index);
        count++;
    }
    REQUIRE(count == NODES);
}

TEST(all_nodes_ask_and_one_keyspace_is_made_where_it_is_wanted)
{
    open_world();
    wait_for_keyspace();
    expect_seats();
    /* The planner has the time to move what it thinks is uneven: two nodes hold two replicas more.
     */
    root_run_for(&world, 10000);
    expect_seats();
    EXPECT(root_map(&world)->keyspace_count == 2);
    EXPECT(found(root_map(&world))->replication == CLUSTER_RF_GIVEN);
    world_close(&world);
}

TEST(who_comes_back_does_not_make_it_again_and_what_was_dropped_is_made_anew)
{
    open_world();
    wait_for_keyspace();
    root_run_for(&world, 1000);
    const keyspace_id first = found(root_map(&world))->id;
    world_crash(&world, 2, 0);
    root_run_for(&world, 1000);
    root_start(&world, 2);
    root_run_for(&world, 2000);
    EXPECT(found(root_map(&world))->id == first);
    const struct cluster_command drop = {.kind = CLUSTER_COMMAND_DROP,
                                         .made_for = found(root_map(&world))->changed,
                                         .keyspace = {.id = first}};
    REQUIRE(root_change(&world, 1, &drop) == 0);
    wait_for_keyspace();
    EXPECT(found(root_map(&world))->id > first);
    expect_seats();
    world_close(&world);
}
