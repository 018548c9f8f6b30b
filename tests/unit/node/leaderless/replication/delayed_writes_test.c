/* A reconnected peer's writes are stored at once, and shown later. */
#include "harness/loose_world.h"

static void tweak(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->resume_alone = true;
    options->watch_ms = 100;
    options->resume_delay_ms = 2000;
}

/* Node 3 reconnects, takes a write, and stops while its peers still hide that write. */
static void write_and_stop(void)
{
    loose_open_tweaked(3, 3, tweak);
    loose_set(3, LEVEL_ALL, "k", "old");
    loose_cut_off(3, true);
    root_run_for(&world, 800);
    loose_cut_off(3, false);
    root_run_for(&world, 400);
    loose_set(3, LEVEL_ONE, "k", "new");
    root_run_for(&world, 300);
    world_crash(&world, 3, 0);
    loose_set(1, LEVEL_QUORUM, "other", "not held up");
    REQUIRE(loose_holds(1, LEVEL_ONE, "k", "old") && loose_holds(2, LEVEL_ONE, "k", "old"));
}

TEST(they_are_shown_in_time_without_their_origin)
{
    write_and_stop();
    root_run_for(&world, 2000);
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "new") && loose_holds(2, LEVEL_ONE, "k", "new"));
    loose_close();
}

TEST(they_survive_a_crash_of_the_replicas_that_hide_them)
{
    write_and_stop();
    world_crash(&world, 1, 0);
    world_crash(&world, 2, 0);
    root_start(&world, 1);
    root_start(&world, 2);
    root_run_for(&world, 5000);
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "new") && loose_holds(2, LEVEL_ONE, "k", "new"));
    loose_close();
}
