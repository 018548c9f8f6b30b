/* core/cluster/planner/affinity: where the shards of a growing cluster end up. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

static struct cluster_map map;

/* Summed over all nodes: the peers with which each shares a shard. */
static size_t count_neighbours(void)
{
    size_t count = 0;
    for (size_t a = 0; a < map.node_count; a++) {
        for (size_t b = 0; b < map.node_count; b++) {
            bool shares = false;
            for (size_t i = 0; i < map.shard_count && a != b; i++) {
                shares |= cluster_members_have(&map.shards[i].replicas, map.nodes[a].id) &&
                          cluster_members_have(&map.shards[i].replicas, map.nodes[b].id);
            }
            count += shares;
        }
    }
    return count;
}

static void apply(const struct cluster_command *command)
{
    struct cluster_answer answer;
    REQUIRE(cluster_map_apply(&map, command, &answer) == Q_OK);
}

/* Plans once, and completes about half of the moves. False: nothing was left to do. */
static bool advance(struct prng *prng)
{
    static struct planner_plan plan;
    const struct planner_view view = {.dead_after_ms = 10000, .moves_max = PLANNER_MOVES_DEFAULT};
    planner_plan(&map, &view, &plan);
    for (size_t i = 0; i < plan.target_count; i++) {
        struct cluster_command command;
        planner_target_command(&plan, i, &command);
        apply(&command);
    }
    bool is_busy = plan.target_count > 0;
    for (group_id group = 0; group < map.next_group; group++) {
        const struct cluster_shard *shard = cluster_map_shard(&map, group);
        const bool is_moving = shard != NULL && cluster_shard_is_moving(shard);
        is_busy |= is_moving;
        if (is_moving && prng_chance(prng, 1, 2)) {
            apply(&(struct cluster_command){.kind = CLUSTER_COMMAND_PLACED,
                                            .made_for = shard->changed,
                                            .group = shard->group,
                                            .epoch = shard->epoch,
                                            .members = shard->target});
        }
    }
    return is_busy;
}

static void grow(size_t nodes, size_t step, size_t zones)
{
    struct prng prng;
    prng_init(&prng, 1);
    while (map.node_count < nodes) {
        for (size_t i = 0; i < step; i++) {
            (void)maps_add_node(&map, zones);
        }
        for (size_t round = 0; advance(&prng); round++) {
            REQUIRE(round < 10000);
        }
    }
    for (size_t i = 0; i < nodes; i++) {
        size_t load = 0;
        for (size_t j = 0; j < map.shard_count; j++) {
            load += cluster_members_have(&map.shards[j].replicas, map.nodes[i].id);
        }
        REQUIRE(load == 3 * map.shard_count / nodes);
    }
}

TEST(nodes_of_a_grown_cluster_share_their_shards_with_few_peers)
{
    const size_t steps[] = {1, 3, 21};
    for (size_t zones = 0; zones <= 3; zones += 3) {
        for (size_t i = 0; i < 3; i++) {
            maps_init(&map, 3, zones, 96, 3);
            grow(24, steps[i], zones);
            EXPECT(count_neighbours() <= (size_t)24 * 8);
        }
    }
}

TEST(each_keyspace_spreads_over_the_new_nodes)
{
    for (size_t step = 1; step <= 9; step *= 3) {
        maps_init(&map, 3, 0, 24, 3);
        struct cluster_keyspace second = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 24);
        second.replication = 3;
        const keyspace_id id = maps_add_keyspace(&map, second, NULL);
        grow(12, step, 0);
        for (size_t i = 0; i < map.node_count; i++) {
            size_t load = 0;
            for (size_t j = 0; j < map.shard_count; j++) {
                load += map.shards[j].keyspace == id &&
                        cluster_members_have(&map.shards[j].replicas, map.nodes[i].id);
            }
            EXPECT(load >= 4 && load <= 8);
        }
    }
}
