/* The cluster map is rebuilt only if an election cannot help. */
#include "core/cluster/epoch.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"

enum { SURVIVOR = 1, ABSENT = 2, EMPTIED = 3 };

static void tweak(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->starts_over = true;
    options->resume_alone = true;
    options->joins_formed = true;
    options->rejoin = true;
    options->rebuilds_map = true;
}

/* Leaves SURVIVOR without a leader for longer than a rebuild waits for one. */
static void lose_one_voter_and_stop_another(void)
{
    world_prepare(&world, 3);
    world.dials = true;
    world.tweak = tweak;
    world.options.shard_count = 1;
    root_open(&world);
    root_run_for(&world, 2000);
    world_crash(&world, ABSENT, 0);
    world_crash(&world, EMPTIED, 0);
    world_wipe(&world, EMPTIED);
    root_start(&world, EMPTIED);
    root_run_for(&world, 10000);
    REQUIRE(!loose_node(EMPTIED)->ctx->booted);
}

static uint64_t epoch_once_all_have_joined(void)
{
    root_run_for(&world, 15000);
    REQUIRE(loose_node(EMPTIED)->ctx->booted && loose_node(ABSENT)->ctx->booted);
    const uint64_t epoch = cluster_epoch_of(loose_node(SURVIVOR)->ctx->view.map->version);
    loose_close();
    return epoch;
}

TEST(the_map_is_not_rebuilt_if_an_absent_voter_returns_with_its_data)
{
    lose_one_voter_and_stop_another();
    root_start(&world, ABSENT);
    EXPECT(epoch_once_all_have_joined() == 0);
}

TEST(the_map_is_rebuilt_if_a_second_voter_returns_empty)
{
    lose_one_voter_and_stop_another();
    world_wipe(&world, ABSENT);
    root_start(&world, ABSENT);
    EXPECT(epoch_once_all_have_joined() > 0);
}
