/* A node without a replica turns to another coordinator when its own announces a stop. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/router/forward/forward_check.h"

static node_id coordinator;

static enum world_verdict note_forward(struct world *of, const struct world_message *sent)
{
    (void)of;
    if (world_message_type(sent) == PEER_FORWARD) {
        coordinator = sent->to;
    }
    return WORLD_PASS;
}

static node_id coordinator_of_write(node_id at)
{
    coordinator = NODE_NONE;
    loose_set(at, LEVEL_QUORUM, "k", "v");
    REQUIRE(coordinator != NODE_NONE);
    return coordinator;
}

TEST(no_write_is_forwarded_to_a_replica_that_is_stopping)
{
    loose_open_tweaked(4, 3, NULL);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    node_id outside = 1;
    while (cluster_members_have(&shard->replicas, outside)) {
        outside++;
    }
    world.judge = note_forward;
    const node_id first = coordinator_of_write(outside);
    EXPECT(coordinator_of_write(outside) == first);
    router_announce_stop(world.places[first].node->router);
    root_run_for(&world, 5);
    EXPECT(coordinator_of_write(outside) != first);
    loose_close();
}
