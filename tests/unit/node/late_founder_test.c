/* A listed node that starts after a majority has founded the cluster takes its own seat, once. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/control/health/local_status.h"

static void run_until_member(node_id place)
{
    for (int i = 0; i < 20000 && !node_is_active(loose_node(place)->groups); i++) {
        world_step(&world);
    }
    REQUIRE(node_is_active(loose_node(place)->groups));
}

/* Nodes 1 and 2 of three, with a leaderless keyspace on all three. */
static void open_without_3(void)
{
    world_prepare(&world, 3);
    world.dials = true;
    world.options.boots_by_majority = true;
    world.options.rejoin = true;
    world_start(&world, 1);
    world_start(&world, 2);
    run_until_member(1);
    world_run_for(&world, 2000);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = 3;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    loose = cluster_map_keyspace_by_number(root_map(&world), 1)->id;
    world_run_for(&world, 1000);
    for (int i = 0; i < 10000 && !node_takes_writes(loose_node(1)->control); i++) {
        world_step(&world);
    }
}

TEST(a_late_node_keeps_its_number_and_its_next_empty_directory_does_not)
{
    open_without_3();
    loose_set(1, LEVEL_QUORUM, "k", "early");
    world_start(&world, 3);
    while (!loose_node(3)->ctx->booted) {
        REQUIRE(world.now_ms < 60000);
        world_step(&world);
    }
    EXPECT(loose_holds(3, LEVEL_ONE, "k", "early"));
    run_until_member(3);
    EXPECT(node_self(loose_node(3)->ctx) == 3 && root_map(&world)->node_count == 3);
    loose_settle();

    const struct cluster_node *seated = cluster_map_node(root_map(&world), 3);
    struct cluster_command again = {
        .kind = CLUSTER_COMMAND_UPDATE, .made_for = seated->changed, .node = *seated};
    again.node.nonce++;
    EXPECT(root_change(&world, 1, &again) == Q_EINVAL);

    world_crash(&world, 3, 0);
    world_wipe(&world, 3);
    world_start(&world, 3);
    run_until_member(3);
    EXPECT(node_self(loose_node(3)->ctx) == 4);
    loose_close();
}

static void connect_3(bool is_connected)
{
    node_peer_changed(loose_node(3), 1, is_connected);
    node_peer_changed(loose_node(3), 2, is_connected);
}

/* It hears the others before its own connections are up, so it has no source when it first looks
 * for one. After that only its empty replica gives it a reason to look again. */
TEST(a_late_node_fills_its_replica_while_nobody_writes)
{
    open_without_3();
    loose_set(1, LEVEL_QUORUM, "k", "early");
    world_start(&world, 3);
    while (!loose_node(3)->ctx->booted) {
        REQUIRE(world.now_ms < 60000);
        world_step(&world);
    }
    connect_3(false);
    world_run_for(&world, 4000);
    REQUIRE(!leaderless_has_state(groups_leaderless(loose_node(3)->groups, loose_shard())));
    connect_3(true);
    world_run_for(&world, 3000);
    EXPECT(leaderless_has_state(groups_leaderless(loose_node(3)->groups, loose_shard())));
    loose_close();
}
