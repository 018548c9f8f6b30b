/* Newer maps from other nodes. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

static struct world world;

/* A group of the newer map is only on nodes of which one does not know it yet: the other one must
 * give it the map before it may take part itself. */
TEST(a_start_tells_the_newer_map_before_it_takes_part)
{
    world_prepare(&world, 2);
    world.options.shard_count = 1;
    root_open(&world);
    world_settle(&world);
    REQUIRE(root_map(&world)->root.replicas.count == 1); /* The first has the only vote. */
    world_crash(&world, 2, 0);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 2)};
    command.keyspace.replication = 2;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 200);
    const uint64_t version = root_map(&world)->version;
    world_crash(&world, 1, 10);
    root_start(&world, 1);
    root_start(&world, 2);
    REQUIRE(node_map(world.places[2].node->ctx)->version < version);
    for (int i = 0; i < 10000 && !(node_is_active(world.places[1].node->groups) &&
                                   node_is_active(world.places[2].node->groups));
         i++) {
        root_step(&world);
    }
    EXPECT(node_is_active(world.places[1].node->groups) &&
           node_is_active(world.places[2].node->groups));
    EXPECT(node_map(world.places[2].node->ctx)->version >= version);
    world_close(&world);
}
