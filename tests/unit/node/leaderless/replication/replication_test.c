/* What replicas say by themselves: beats and reports, until all that was written is stable. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/time/clock_driver.h"

TEST(a_write_becomes_stable_although_the_nodes_of_other_shards_are_idle)
{
    loose_open(4, 1, 4);
    root_run_for(&world, 3000);
    const node_id writer = cluster_map_shard(root_map(&world), loose_shard())->replicas.nodes[0];
    loose_set(writer, LEVEL_ONE, "k", "v");
    root_run_for(&world, 1000);
    EXPECT(loose_node(writer)->leaderless->stable.time >= answer.request.version.hlc);
    for (node_id at = 1; at <= 4; at++) {
        EXPECT(leaderless_shards_pace_ms(loose_node(at)->leaderless) == 0);
    }
    loose_close();
}
