/* context/log_memory and lifecycle/startup_log: logs stay within their memory, also at a start. */
#include "harness/loose_world.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/control/lifecycle/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"

#include <stdio.h>

#define LOG_MAX ((uint64_t)16 * 1024)
#define ROOMY   ((uint64_t)1 << 30)
#define WRITES  300

static const char *key_of(int number)
{
    static char key[16];
    (void)snprintf(key, sizeof key, "key%d", number);
    return key;
}

static int64_t increment(node_id at)
{
    struct answer counted = {0};
    answer_increment(&world, at, &counted, "counter", "");
    answer_wait(&world, &counted);
    REQUIRE(counted.item.kind == REPLY_INTEGER);
    const int64_t count = counted.item.integer;
    answer_deinit(&counted);
    return count;
}

static void open_roomy(size_t nodes)
{
    temporary_directory_prefer_memory();
    world_prepare(&world, nodes);
    world.options.log_keep_bytes = ROOMY;
    for (node_id id = 1; id <= nodes; id++) {
        world_start(&world, id);
    }
}

static void set_budget(struct node_options *options)
{
    options->log_keep_bytes = LOG_MAX / 4;
    options->log_memory_max = LOG_MAX;
}

static uint64_t held_count(node_id at)
{
    const struct raft_log *log = &node_raft(world.places[at].node->groups, GROUP_FIRST)->log;
    return log->last_index - log->start_index;
}

TEST(a_start_applies_the_old_part_of_a_long_log_once_and_does_not_load_it)
{
    open_roomy(1);
    for (int i = 0; i < WRITES; i++) {
        (void)increment(1);
        world_run_for(&world, 20);
    }
    REQUIRE(held_count(1) > WRITES);
    set_budget(&world.options);
    /* The first start ends before it has written to the log. */
    for (int start = 0; start < 2; start++) {
        world_crash(&world, 1, 0);
        world_start(&world, 1);
        EXPECT(held_count(1) > 0 && held_count(1) * LOG_ENTRY_MEMORY <= LOG_MAX);
    }
    EXPECT(increment(1) == WRITES + 1);
    world_crash(&world, 1, 0);
    world_start(&world, 1);
    EXPECT(increment(1) == WRITES + 2);
    world_close(&world);
}

TEST(what_a_start_has_applied_is_persistent_before_its_log_goes)
{
    open_roomy(1);
    for (int i = 0; i < WRITES; i++) {
        (void)increment(1);
        world_run_for(&world, 20);
    }
    set_budget(&world.options);
    world_crash(&world, 1, 0);
    world_start(&world, 1);
    struct replica *replica = groups_replica(world.places[1].node->groups, GROUP_FIRST);
    uint64_t persisted = 0;
    REQUIRE(machine_persisted(&replica->machine, &persisted) == Q_OK);
    EXPECT(replica->raft.log.start_index > 0 && persisted >= replica->raft.log.start_index);
    world_close(&world);
}

TEST(a_start_applies_nothing_that_was_not_committed_however_old_it_is)
{
    static struct answer lost[WRITES];
    open_roomy(3);
    const node_id leader = world_settle(&world);
    EXPECT(increment(leader) == 1);
    const raft_index committed =
        node_raft(world.places[leader].node->groups, GROUP_FIRST)->commit_index;
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, leader, id, id != leader);
    }
    for (int i = 0; i < WRITES; i++) {
        answer_increment(&world, leader, &lost[i], "counter", "");
    }
    world_run_for(&world, 20);
    REQUIRE(held_count(leader) > WRITES);
    world_crash(&world, leader, 0);
    set_budget(&world.options);
    world_start(&world, leader);
    EXPECT(node_raft(world.places[leader].node->groups, GROUP_FIRST)->applied_index <= committed);
    world_run_for(&world, 3000);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, leader, id, false);
    }
    (void)world_settle(&world);
    EXPECT(increment(leader) == 2);
    for (int i = 0; i < WRITES; i++) {
        answer_deinit(&lost[i]);
    }
    world_close(&world);
}

/* Compaction alone looks ten times a second, and never waits for the engine. */
TEST(a_burst_of_writes_does_not_take_the_log_past_its_limit_and_its_ring_shrinks)
{
    open_roomy(1);
    for (int i = 0; i < 4 * WRITES; i++) {
        (void)increment(1);
    }
    struct node *node = world.places[1].node;
    REQUIRE(groups_replica(node->groups, GROUP_FIRST)->capacity > 1024);
    set_budget(&node->ctx->options);
    node->control->lifecycle->compact_at_ms = UINT64_MAX / 2;
    for (int i = 0; i < WRITES; i++) {
        (void)increment(1);
        REQUIRE(log_memory_stats(node->ctx).size <= LOG_MAX);
    }
    EXPECT(log_memory_stats(node->ctx).stalls > 0);
    EXPECT(groups_replica(node->groups, GROUP_FIRST)->capacity < 1024);
    world_close(&world);
}

static void write_backlog(bool is_bounded)
{
    loose_cut_off(3, true);
    for (int i = 0; i < WRITES; i++) {
        loose_set(1, LEVEL_QUORUM, key_of(i), "value");
        world_step(&world);
        REQUIRE(!is_bounded || log_memory_stats(loose_node(1)->ctx).size <= LOG_MAX);
    }
}

static void expect_backlog_arrives(void)
{
    loose_cut_off(3, false);
    loose_settle();
    for (int i = 0; i < WRITES; i++) {
        REQUIRE(loose_holds(1, LEVEL_ONE, key_of(i), "value"));
        REQUIRE(loose_holds(3, LEVEL_ONE, key_of(i), "value"));
    }
    loose_close();
}

TEST(the_backlog_of_a_leaderless_replica_that_is_away_stays_within_the_limit)
{
    loose_open(3, 3, 1);
    set_budget(&loose_node(1)->ctx->options);
    write_backlog(true);
    EXPECT(groups_leaderless(loose_node(1)->groups, loose_shard())->first > 1);
    expect_backlog_arrives();
}

TEST(a_start_does_not_load_a_long_leaderless_backlog_and_the_replica_still_gets_it)
{
    loose_open(3, 3, 1);
    loose_node(1)->ctx->options.log_keep_bytes = ROOMY;
    write_backlog(false);
    REQUIRE(log_memory_stats(loose_node(1)->ctx).size > 2 * LOG_MAX);
    set_budget(&world.options);
    world_crash(&world, 1, 0);
    world_start(&world, 1);
    EXPECT(log_memory_stats(loose_node(1)->ctx).size <= LOG_MAX);
    root_run_for(&world, 3000);
    expect_backlog_arrives();
}
