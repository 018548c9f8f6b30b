/* The record of Sentinel's master during orderly stops. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/sentinel_master.h"

/* With the default drain-ms, a stopping master waits this long for its successor. */
#define RESIGN_MS 1000
#define START_MS  300

static struct world world;

static node_id named_by(node_id id)
{
    return node_sentinel_view(world.places[id].node->control).master;
}

static bool is_named_by_any(node_id master)
{
    return named_by(1) == master || named_by(2) == master || named_by(3) == master;
}

/* Returns whether the node was the master. */
static bool restart(node_id id)
{
    const bool was_master = node_awaits_sentinel_successor(world.places[id].node->control);
    for (int ms = 0; ms < RESIGN_MS && (ms < 100 || is_named_by_any(id)); ms += 10) {
        node_prepare_stop(world.places[id].node);
        world_run_for(&world, 10);
    }
    REQUIRE(!is_named_by_any(id));
    world_crash(&world, id, SIZE_MAX);
    world_start(&world, id);
    world_run_for(&world, START_MS);
    return was_master;
}

TEST(a_stopping_master_is_replaced_although_all_nodes_have_just_started_and_none_was_asked)
{
    world_prepare(&world, 3);
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    (void)world_settle(&world);
    node_shows_sentinel_master(world.places[1].node->control);
    world_run_for(&world, 5000);
    size_t masters_stopped = 0;
    for (node_id i = 0; i < 9; i++) {
        masters_stopped += restart(i % 3 + 1);
    }
    EXPECT(masters_stopped >= 3);
    world_close(&world);
}
