/* A node that restarts before its reserved timestamps have passed moves no time into the future. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/time/clock_driver.h"

#define WATCH_MS 5000
/* The nodes' times differ by the time that messages take. */
#define TOLERANCE_MS 50

static bool is_in_the_future(hlc_time time)
{
    return hlc_to_ms(time) > WORLD_WALL_MS + world.now_ms + TOLERANCE_MS;
}

static const struct cluster_members *replicas(void)
{
    return &cluster_map_shard(root_map(&world), loose_shard())->replicas;
}

/* Restarts a replica straight after it has reserved timestamps for a write, and returns it. */
static node_id restart_writer(void)
{
    const node_id id = replicas()->nodes[replicas()->count - 1];
    root_run_for(&world, 10000);
    loose_set(id, LEVEL_ALL, "k", "v");
    world_crash(&world, id, 0);
    root_start(&world, id);
    REQUIRE(is_in_the_future(loose_node(id)->leaderless->clock.stamps.ceiling));
    for (size_t steps = 0; root_leader(&world) == NODE_NONE; steps++) {
        REQUIRE(steps < WATCH_MS);
        root_step(&world);
    }
    return id;
}

/* Watches the next timestamp of each node, and the stable time, by which keys expire. */
static void require_no_future(void)
{
    for (const uint64_t end_ms = world.now_ms + WATCH_MS; world.now_ms < end_ms;) {
        root_step(&world);
        for (node_id id = 1; id <= world.count; id++) {
            struct leaderless_shards *shards = loose_node(id)->leaderless;
            hlc_time time = 0;
            REQUIRE(!leaderless_clock_stamp(shards, 0, &time) || !is_in_the_future(time));
            REQUIRE(!is_in_the_future(shards->stable.time));
        }
        const struct cluster_map *map = root_map(&world);
        REQUIRE(!is_in_the_future(cluster_map_keyspace_by_number(map, 1)->since));
    }
}

static bool reads_and_writes(node_id at)
{
    loose = cluster_map_keyspace_by_number(root_map(&world), 1)->id; /* A reshard changes it. */
    return loose_holds(at, LEVEL_ALL, "k", "v") &&
           loose_run(at, OP_SET, LEVEL_ALL, "k", "later")->kind != REPLY_ERROR;
}

TEST(the_stable_time_of_a_single_node_stays_behind)
{
    loose_open(1, 1, 1);
    const node_id restarted = restart_writer();
    require_no_future();
    EXPECT(reads_and_writes(restarted));
    loose_close();
}

TEST(the_other_replicas_do_not_stamp_ahead)
{
    loose_open(4, 3, 1);
    const node_id restarted = restart_writer();
    require_no_future();
    EXPECT(reads_and_writes(restarted));
    loose_close();
}

TEST(a_replica_that_fetches_the_state_does_not_stamp_ahead)
{
    loose_open(3, 1, 1);
    const node_id restarted = restart_writer();
    const node_id target = restarted % 3 + 1;
    const struct cluster_command command = root_target(&world, loose_shard(), &target, 1);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    require_no_future();
    EXPECT(reads_and_writes(restarted));
    EXPECT(replicas()->count == 1 && replicas()->nodes[0] == target);
    loose_close();
}

TEST(a_resharded_keyspace_does_not_begin_in_the_future)
{
    loose_open(3, 1, 1);
    const node_id restarted = restart_writer();
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), loose);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 6;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    require_no_future();
    EXPECT(reads_and_writes(restarted));
    EXPECT(cluster_map_keyspace(root_map(&world), loose)->shard_count == 6);
    loose_close();
}
