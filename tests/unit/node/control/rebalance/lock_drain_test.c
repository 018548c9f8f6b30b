/* Reshards that meet the locks of long transactions. */
#include "harness/root_world.h"
#include "node/router/cross_shard/stats.h"
#include "unit/node/router/long_script_world.h"

#include <stdio.h>

#define WRITE_BOTH "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) "

static struct world world;

static const struct cluster_keyspace *keyspace(void)
{
    return node_keyspace(world.places[1].node->ctx, KEYSPACE_NONE);
}

static void begin_reshard(uint16_t shard_count)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = shard_count;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 10);
}

static bool reshard_ends(void)
{
    for (int i = 0; i < 10000 && keyspace()->next_count > 0; i++) {
        world_step(&world);
    }
    return keyspace()->next_count == 0;
}

/* Returns the longest of the commands, in simulated ms. */
static uint64_t use_other_keys(bool crosses_shards)
{
    uint64_t longest_ms = 0;
    for (int i = 0; i < 40; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "MSET k%d 1 k%d 1", i, crosses_shards ? i + 2 : i);
        const uint64_t began_ms = world.now_ms;
        REQUIRE(node_says(&world, 2, line, "OK"));
        longest_ms = world.now_ms - began_ms > longest_ms ? world.now_ms - began_ms : longest_ms;
        world_run_for(&world, 50);
    }
    return longest_ms;
}

static void reshard_behind_script(void **state_, uint16_t shard_count)
{
    open_for_long_scripts(&world, 3, 0);
    struct caller holder = {.world = &world, .node = 1};
    const struct answer *script = caller_eval(&holder, WRITE_BOTH LONG_LOOP "return 7", "a", "b");
    world_run_for(&world, 100);
    begin_reshard(shard_count);
    EXPECT(use_other_keys(false) < 200);
    EXPECT(use_other_keys(true) < LONG_WORLD_TIMEOUT_MS / 2);
    EXPECT(node_says(&world, 3, "INCR {a}beside", "1") &&
           node_says(&world, 3, "INCR {b}beside", "1"));
    EXPECT(script->count == 0 && keyspace()->next_count > 0);
    EXPECT(answer_says(&world, script, "7"));
    EXPECT(node_cross_shard_stats(world.places[1].node->router).restarts == 0);
    EXPECT(reshard_ends() && node_says(&world, 3, "MGET a b {a}beside {b}beside", "1 1 1 1"));
    EXPECT(node_says(&world, 3, "DBSIZE", "46"));
    caller_close(&holder);
    world_close(&world);
}

TEST(keys_that_nobody_has_locked_stay_available)
{
    reshard_behind_script(state_, 1);
    reshard_behind_script(state_, 5);
}

TEST(the_locks_of_a_dead_coordinator_delay_no_other_key)
{
    open_for_long_scripts(&world, 5, 0);
    struct caller holder = {.world = &world, .node = 5};
    (void)caller_eval(&holder, WRITE_BOTH LONG_LOOP, "a", "b");
    world_run_for(&world, 100);
    begin_reshard(1);
    world_crash(&world, 5, 0);
    EXPECT(use_other_keys(false) < 2 * (uint64_t)world.options.election_min_ms + 100);
    EXPECT(reshard_ends() && node_says(&world, 3, "MGET a b", "0 0"));
    caller_close(&holder);
    world_close(&world);
}

TEST(a_script_that_holds_whole_shards_finishes_first)
{
    open_for_long_scripts(&world, 3, 0);
    struct caller holder = {.world = &world, .node = 1};
    const struct answer *script =
        caller_eval(&holder, "local n = #redis.call('KEYS', '*')" LONG_LOOP "return n", "a", "b");
    world_run_for(&world, 200);
    const uint64_t restarts = node_cross_shard_stats(world.places[1].node->router).restarts;
    begin_reshard(3);
    EXPECT(answer_says(&world, script, "2") && reshard_ends());
    EXPECT(node_cross_shard_stats(world.places[1].node->router).restarts == restarts);
    caller_close(&holder);
    world_close(&world);
}

static void keep_script_running(struct caller *caller, node_id node, const char *const keys[2])
{
    if (caller->answers[0].count > 0) {
        REQUIRE(caller->answers[0].item.kind != REPLY_ERROR);
        caller_close(caller);
        caller->count = 0;
    }
    if (caller->count == 0) {
        *caller = (struct caller){.world = &world, .node = node};
        (void)caller_eval(caller, WRITE_BOTH "for i = 1, 1500000 do end", keys[0], keys[1]);
    }
}

TEST(long_transactions_that_always_overlap_do_not_starve_a_reshard)
{
    static const char *const KEYS[][2] = {{"a", "b"}, {"d", "c"}, {"e", "f"}};
    static struct caller callers[3];
    open_for_long_scripts(&world, 3, 0);
    for (int step = 0; step < 30000 && keyspace()->shard_count == 2; step++) {
        for (int i = 0; i < 3 && step >= 500 * i; i++) {
            keep_script_running(&callers[i], (node_id)i + 1, KEYS[i]);
        }
        if (step == 1200) {
            begin_reshard(1);
        }
        world_step(&world);
    }
    EXPECT(keyspace()->shard_count == 1);
    for (size_t i = 0; i < 3; i++) {
        caller_close(&callers[i]);
    }
    world_close(&world);
}
