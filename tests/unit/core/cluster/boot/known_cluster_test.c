/* core/cluster/boot/known_cluster: nodes that have heard of a cluster never found another. */
#include "harness/boot_world.h"
#include "harness/test.h"

/* It comes back after `down_ms` with an empty directory. */
static void wipe(size_t i, uint64_t down_ms)
{
    world.hosts[i] = (struct host){.nonce = prng_next(&world.prng) | 1};
    host_stop(&world, i, down_ms);
}

static void form(uint64_t seed, size_t count, bool by_majority)
{
    world_init(&world, seed, count);
    world.by_majority = by_majority;
    REQUIRE(world_run_until_done(&world, 10000));
    world.flight_count = 0; /* Only the survivor is to be heard of from here on. */
}

/* The hosts from `first` on have no map, and say why and what to do. */
static bool wait_and_explain(size_t first)
{
    bool all = !world.split;
    for (size_t i = first; i < world.count; i++) {
        all = all && world.hosts[i].boot.state == BOOT_WAITING &&
              strstr(text_of_host(i), "already exists (member 127.0.0.1:7482)") != NULL &&
              strstr(text_of_host(i), "quorate recover") != NULL;
    }
    return all;
}

TEST(an_empty_majority_founds_nothing_beside_a_survivor)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        form(seed, 3 + 2 * (seed % 3), true);
        world.loss_percent = prng_below(&world.prng, 40);
        for (size_t i = 1; i < world.count; i++) {
            wipe(i, seed % 2 == 0 ? 500 : prng_below(&world.prng, 5000));
        }
        world_run_for(&world, 12000);
        EXPECT(wait_and_explain(1));
    }
}

TEST(a_survivor_that_is_reachable_and_slow_is_waited_for)
{
    form(1, 3, true);
    wipe(1, 500);
    wipe(2, 500);
    world.hosts[0].paused_until_ms = world.now_ms + 30000;
    world_run_for(&world, 29000);
    EXPECT(!world.split);
    EXPECT(strstr(text_of_host(1), "127.0.0.1:7482: it accepts connections but has not") != NULL);
    world_run_for(&world, 5000);
    EXPECT(wait_and_explain(1));
}

/* Only host 1 ever hears the survivor, and is restarted before the others come. */
TEST(a_known_cluster_outlasts_its_survivor_and_a_restart_and_is_passed_on)
{
    form(2, 5, true);
    for (size_t i = 1; i < 5; i++) {
        wipe(i, i == 1 ? 500 : 6000);
    }
    world_run_for(&world, 2000);
    host_stop(&world, 0, 1000000);
    host_stop(&world, 1, 2000);
    world_run_for(&world, 20000);
    EXPECT(wait_and_explain(1));
}

TEST(all_listed_nodes_found_nothing_while_one_knows_of_a_cluster)
{
    form(3, 3, false);
    wipe(1, 500);
    wipe(2, 4000);
    world_run_for(&world, 2000);
    wipe(0, 2000);
    world_run_for(&world, 20000);
    EXPECT(wait_and_explain(0));
    for (size_t i = 0; i < 3; i++) {
        wipe(i, 1000); /* As the text says. */
    }
    EXPECT(world_run_until_done(&world, 5000));
}

TEST(a_held_node_holds_the_majority_until_its_hold_ends)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        world_init(&world, seed, 3 + 2 * (seed % 2));
        world.by_majority = true;
        host_start(&world, 0);
        for (int second = 0; second < 15; second++) {
            boot_hold(&world.hosts[0].boot, world.now_ms, 0x77);
            world_run_for(&world, 1000);
        }
        EXPECT(world.cluster_id == 0);
        EXPECT(strstr(text_of_host(2), "0000000000000077 sends messages to 127.0.0.1:7482") !=
               NULL);
        EXPECT(world.hosts[2].existing.cluster_id == 0);
        EXPECT(world_run_until_done(&world, 20000));
    }
}
