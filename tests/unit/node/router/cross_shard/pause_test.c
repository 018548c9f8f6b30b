/* Writes that meet the pause of a backup. */
#include "db/types/key/flush.h"
#include "node/router/cross_shard/pause.h"
#include "unit/node/router/caller.h"

#define TIMEOUT_MS 3000

static struct world world;
static struct write_pause backup;

static void ignore_done(struct write_pause *pause)
{
    (void)pause;
}

static group_id shard_of(const char *key)
{
    return node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, bytes_of_text(key));
}

/* Node 3 pauses the writes of two shards, one with the key "a" and one with "b". */
static void open_paused(uint32_t limit_ms)
{
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.request_timeout_ms = TIMEOUT_MS;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    REQUIRE(shard_of("a") != shard_of("b") && node_says(&world, 1, "MSET a 0 b 0", "OK"));
    struct node *node = world.places[3].node;
    backup = (struct write_pause){.done = ignore_done};
    node_pause_begin(node->router, &backup, node_keyspace(node->ctx, KEYSPACE_NONE)->id, limit_ms);
    world_run_for(&world, 100);
    REQUIRE(backup.is_held);
}

TEST(a_paused_write_is_not_logged_until_the_pause_ends)
{
    open_paused(1000);
    const struct raft_log *log = &node_raft(world.places[1].node->groups, shard_of("a"))->log;
    const raft_index before = log->last_index;
    struct caller callers[3];
    for (node_id i = 0; i < 3; i++) {
        callers[i] = (struct caller){.world = &world, .node = i + 1};
        (void)caller_send(&callers[i], "INCR a");
    }
    world_run_for(&world, 500);
    EXPECT(log->last_index == before + 3); /* One reservation of each node. */
    for (node_id i = 0; i < 3; i++) {
        answer_wait(&world, &callers[i].answers[0]);
        caller_close(&callers[i]);
    }
    EXPECT(node_says(&world, 1, "GET a", "3"));
    world_close(&world);
}

TEST(writes_within_and_across_shards_outlast_the_pause_of_a_lost_node)
{
    open_paused(TIMEOUT_MS);
    world_crash(&world, 3, 0);
    struct caller within = {.world = &world, .node = 1};
    struct caller across = {.world = &world, .node = 2};
    const struct answer *set = caller_send(&within, "SET c 1");
    const struct answer *mset = caller_send(&across, "MSET a 1 b 2");
    const struct answer *behind = caller_send(&across, "MGET a b");
    world_run_for(&world, TIMEOUT_MS);
    EXPECT(set->count == 0 && mset->count == 0);
    EXPECT(answer_says(&world, set, "OK"));
    EXPECT(answer_says(&world, mset, "OK"));
    EXPECT(answer_says(&world, behind, "1 2"));
    caller_close(&within);
    caller_close(&across);
    world_close(&world);
}

TEST(a_write_across_shards_gives_up_on_a_pause_of_three_timeouts)
{
    open_paused(3 * TIMEOUT_MS);
    EXPECT(node_says(&world, 1, "MSET a 1 b 2", "TRYAGAIN"));
    world_run_for(&world, (uint64_t)2 * TIMEOUT_MS);
    EXPECT(node_says(&world, 1, "MGET a b", "0 0"));
    world_close(&world);
}

TEST(a_flush_of_one_shard_waits_for_the_pause_of_all_keyspaces)
{
    const node_id leader = open_one_shard(&world, 3);
    struct router *router = world.places[leader].node->router;
    backup = (struct write_pause){.done = ignore_done};
    node_pause_begin(router, &backup, KEYSPACE_NONE, TIMEOUT_MS);
    world_run_for(&world, 100);
    REQUIRE(backup.is_held);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    const struct answer *flush = caller_submit(&caller, (struct request){.op = flush_op()});
    world_run_for(&world, 500);
    EXPECT(flush->count == 0 && node_says(&world, leader, "GET ready", "1"));
    node_pause_end(router, &backup);
    EXPECT(answer_says(&world, flush, "OK"));
    EXPECT(backup.is_held && node_says(&world, leader, "GET ready", "nil"));
    caller_close(&caller);
    world_close(&world);
}
