/* Transactions that take long or have to wait, and the commands that meet their locks. */
#include "db/script/evaluate.h"
#include "harness/root_world.h"
#include "node/router/cross_shard/pause.h"
#include "node/router/cross_shard/reservations.h"
#include "node/router/cross_shard/stats.h"
#include "node/router/request/router_state.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

#define LOOPERS_MAX 300
#define T(text)     bytes_of_text(text)
/* Finds so many keys in the shard of "b", one in each round. */
#define FIND(count)                                                                                \
    "local k = 1 for i = 1, " #count " do k = redis.call('GET', '{b}' .. k) + 0 end "
#define WALK(count) FIND(count) "return redis.call('SET', 'a', 1)"

static struct world world;
static struct write_pause backup;
static struct caller loopers[LOOPERS_MAX];

static group_id shard_of(const char *key)
{
    return node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, bytes_of_text(key));
}

static struct replica *replica_of(node_id id, const char *key)
{
    return groups_replica(world.places[id].node->groups, shard_of(key));
}

static struct cross_shard_stats stats_of(node_id id)
{
    return node_cross_shard_stats(world.places[id].node->router);
}

/* One shard has the key "a" and the other "b". */
static void open_two_shards(uint8_t replication)
{
    memset(loopers, 0, sizeof loopers);
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.replication = replication;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    REQUIRE(shard_of("a") != shard_of("b") && node_says(&world, 1, "MSET a 0 b 0", "OK"));
}

static void fill(int count)
{
    for (int i = 1; i <= count; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "SET {b}%d %d", i, i + 1);
        REQUIRE(node_says(&world, 1, line, "OK"));
    }
}

static void ignore_done(struct write_pause *pause)
{
    (void)pause;
}

static void begin_pause(node_id id, uint32_t limit_ms)
{
    struct node *node = world.places[id].node;
    backup = (struct write_pause){.done = ignore_done};
    node_pause_begin(node->router, &backup, node_keyspace(node->ctx, KEYSPACE_NONE)->id, limit_ms);
    world_run_for(&world, 100);
}

/* The script declares the keys "a" and "b". */
static struct answer *send_script(struct caller *caller, const char *code)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct bytes args[] = {
        script_sha_bytes(&sha), T(code), T(""), T(""), T(""), T("2"), T("a"), T("b")};
    struct answer *answer = &caller->answers[caller->count++];
    answer_ask(&world, caller->node, answer,
               (struct request){.op = OP_SCRIPT, .args = args, .arg_count = 8}, 0);
    return answer;
}

static bool script_says(const char *code, const char *wanted)
{
    struct caller caller = {.world = &world, .node = 1};
    const bool is_same = answer_says(&world, send_script(&caller, code), wanted);
    caller_close(&caller);
    return is_same;
}

/* Each of `count` clients repeats the command. Returns the number of errors. */
static size_t loop_for(size_t count,
                       struct answer *(*send)(struct caller *, const char *),
                       const char *line,
                       int steps)
{
    size_t errors = 0;
    for (int step = 0; step < steps; step++) {
        for (size_t i = 0; i < count; i++) {
            struct caller *caller = &loopers[i];
            if (caller->answers[0].count > 0) {
                errors += caller->answers[0].item.kind == REPLY_ERROR;
                caller_close(caller);
                caller->count = 0;
            }
            if (caller->count == 0) {
                *caller = (struct caller){.world = &world, .node = (node_id)(1 + i % 3)};
                (void)send(caller, line);
            }
        }
        world_step(&world);
    }
    return errors;
}

static void close_loopers(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        caller_close(&loopers[i]);
    }
}

TEST(a_transaction_that_works_in_one_shard_keeps_its_locks_in_the_other)
{
    open_two_shards(3);
    fill(150);
    world.delay_max_ms = 12;
    const uint64_t began_ms = world.now_ms;
    EXPECT(script_says(WALK(150), "OK"));
    EXPECT(world.now_ms - began_ms > (uint64_t)3 * world.options.election_max_ms);
    EXPECT(stats_of(1).restarts == 0);
    world_close(&world);
}

TEST(a_script_that_finds_too_many_keys_one_by_one_is_told_so)
{
    open_two_shards(3);
    fill(300);
    world.delay_max_ms = 40;
    EXPECT(script_says(WALK(300), "TRYAGAIN finding the undeclared keys"));
    EXPECT(node_says(&world, 1, "GET a", "0"));
    world_close(&world);
}

TEST(a_long_wait_for_a_lock_takes_no_log_entries)
{
    open_two_shards(3);
    begin_pause(3, 4000);
    struct caller caller = {.world = &world, .node = 1};
    const struct answer *mset = caller_send(&caller, "MSET a 1 b 1");
    world_run_for(&world, 1500);
    const raft_index before = replica_of(1, "a")->raft.log.last_index;
    world_run_for(&world, 2000);
    EXPECT(replica_of(1, "a")->raft.log.last_index == before);
    EXPECT(answer_says(&world, mset, "OK") && stats_of(1).restarts == 0);
    caller_close(&caller);
    world_close(&world);
}

TEST(a_script_that_lists_keys_waits_for_the_end_of_a_reshard)
{
    open_two_shards(3);
    const struct node_context *ctx = world.places[1].node->ctx;
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = node_keyspace(ctx, KEYSPACE_NONE)->changed,
                                      .keyspace = *node_keyspace(ctx, KEYSPACE_NONE)};
    command.keyspace.shard_count = 3;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 10);
    REQUIRE(node_keyspace(ctx, KEYSPACE_NONE)->next_count > 0);
    EXPECT(script_says("return #redis.call('KEYS', '*')", "2"));
    world_close(&world);
}

TEST(a_pause_that_cannot_reach_one_shard_releases_the_other)
{
    open_two_shards(1);
    const char *healthy = replica_of(1, "a") != NULL ? "SET a 1" : "SET b 1";
    const char *lost = replica_of(1, "a") != NULL ? "b" : "a";
    isolate(&world, replica_of(2, lost) != NULL ? 2 : 3, true);
    begin_pause(1, 4000);
    struct caller caller = {.world = &world, .node = 1};
    const struct answer *set = caller_send(&caller, healthy);
    world_run_for(&world, 1500);
    EXPECT(set->count == 1 && !backup.is_held);
    EXPECT(answer_says(&world, set, "OK"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_command_that_queues_in_one_shard_does_not_count_as_crossing)
{
    open_two_shards(3);
    fill(150);
    struct caller holder = {.world = &world, .node = 1};
    (void)send_script(&holder, WALK(150));
    world_run_for(&world, 20);
    EXPECT(node_says(&world, 2, "INCR a", "2"));
    EXPECT(stats_of(2).committed == 0 && stats_of(2).waits == 0);
    caller_close(&holder);
    world_close(&world);
}

TEST(a_hot_key_is_free_of_locks_soon_after_one_stall)
{
    open_two_shards(3);
    fill(60);
    world.delay_max_ms = 4;
    struct caller holder = {.world = &world, .node = 1};
    const struct answer *walk = send_script(&holder, WALK(60));
    EXPECT(loop_for(LOOPERS_MAX, caller_send, "INCR a", 2000) == 0 && walk->count == 1);
    EXPECT(replica_of(1, "a")->machine.meta.layout.lock_rows == 0);
    close_loopers(LOOPERS_MAX);
    caller_close(&holder);
    world_close(&world);
}

TEST(a_write_gets_its_turn_among_scripts_that_lock_whole_shards)
{
    static const char LIST[] = "redis.call('KEYS', '*') " FIND(60);
    open_two_shards(3);
    fill(60);
    for (node_id i = 0; i < 6; i++) {
        (void)loop_for(2, send_script, LIST, 100);
        struct caller caller = {.world = &world, .node = 1 + i % 3};
        const struct answer *set = caller_send(&caller, "SET {b}c 1");
        const uint64_t began_ms = world.now_ms;
        while (set->count == 0) {
            EXPECT(loop_for(2, send_script, LIST, 10) == 0);
        }
        EXPECT(world.now_ms - began_ms < 1500); /* Simulated time. */
        EXPECT(answer_says(&world, set, "OK"));
        caller_close(&caller);
    }
    close_loopers(2);
    world_close(&world);
}

TEST(commands_get_their_turn_on_a_key_that_transactions_keep_locked)
{
    open_two_shards(3);
    fill(10);
    (void)loop_for(6, send_script, WALK(10), 100);
    static struct caller callers[40];
    for (size_t i = 0; i < 40; i++) {
        callers[i] = (struct caller){.world = &world, .node = 1};
        (void)caller_send(&callers[i], "SET a 2");
    }
    for (size_t i = 0; i < 40; i++) {
        while (callers[i].answers[0].count == 0) {
            EXPECT(loop_for(6, send_script, WALK(10), 10) == 0);
        }
        EXPECT(answer_says(&world, &callers[i].answers[0], "OK"));
        caller_close(&callers[i]);
    }
    close_loopers(6);
    world_close(&world);
}

TEST(a_pipeline_on_a_key_that_transactions_keep_locked_queues_once_and_keeps_its_order)
{
    static const char READ_ALL[] = FIND(10) "return redis.call('INCRBY', 'a', 0)";
    open_two_shards(3);
    fill(10);
    (void)loop_for(6, send_script, READ_ALL, 100);
    for (node_id id = 1; id <= 3; id++) {
        struct caller caller = {.world = &world, .node = id};
        for (size_t i = 0; i < CALLER_COMMANDS_MAX; i++) {
            (void)caller_send(&caller, "INCR a");
        }
        while (caller.answers[CALLER_COMMANDS_MAX - 1].count == 0) {
            EXPECT(loop_for(6, send_script, READ_ALL, 10) == 0);
        }
        for (int64_t i = 0; i < CALLER_COMMANDS_MAX; i++) {
            EXPECT(caller.answers[i].item.integer ==
                   ((int64_t)id - 1) * CALLER_COMMANDS_MAX + i + 1);
        }
        EXPECT(world.places[id].node->router->reservations->last_id == 1);
        caller_close(&caller);
    }
    close_loopers(6);
    world_close(&world);
}

static raft_index entry_count(void)
{
    return replica_of(1, "a")->raft.log.last_index + replica_of(1, "b")->raft.log.last_index;
}

/* Each looper sends the command once, with a key of its own before `rest`. */
static void expect_all_succeed(void **state_, size_t count, const char *name, const char *rest)
{
    for (size_t i = 0; i < count; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "%s {b}%zu %s", name, i, rest);
        loopers[i] = (struct caller){.world = &world, .node = (node_id)(1 + i % 3)};
        (void)caller_send(&loopers[i], line);
    }
    for (size_t i = 0; i < count; i++) {
        answer_wait(&world, &loopers[i].answers[0]);
        EXPECT(loopers[i].answers[0].count == 1 && loopers[i].answers[0].item.kind != REPLY_ERROR);
    }
    close_loopers(count);
}

TEST(a_long_queue_on_slow_links_costs_no_errors_and_no_more_entries)
{
    open_two_shards(3);
    world.delay_max_ms = 20;
    const raft_index before = entry_count();
    expect_all_succeed(state_, 200, "MSET", "1 a 1");
    /* At this rate no two transactions share a FORGET, and a few yield. */
    EXPECT(entry_count() - before <= (raft_index)5 * 210);
    world_close(&world);
}

static uint64_t wait_count(void)
{
    return stats_of(1).waits + stats_of(2).waits + stats_of(3).waits;
}

TEST(transactions_that_only_read_a_key_do_not_wait_and_can_still_write_it)
{
    open_two_shards(3);
    REQUIRE(node_says(&world, 1, "SADD {a}set x y z", "3"));
    expect_all_succeed(state_, 3, "SUNIONSTORE", "{a}set");
    expect_all_succeed(state_, 3, "SUNIONSTORE", "{a}set");
    const uint64_t before = wait_count();
    expect_all_succeed(state_, 30, "SUNIONSTORE", "{a}set");
    EXPECT(before > 0 && wait_count() == before);
    static const char *const MOVES[] = {"SMOVE {a}set {b}x x", "SMOVE {a}set {b}y y"};
    for (node_id i = 0; i < 2; i++) {
        loopers[i] = (struct caller){.world = &world, .node = 1 + i};
        (void)caller_send(&loopers[i], MOVES[i]);
    }
    EXPECT(answer_says(&world, loopers[0].answers, "1") &&
           answer_says(&world, loopers[1].answers, "1"));
    EXPECT(node_says(&world, 3, "SMEMBERS {a}set", "z"));
    close_loopers(2);
    world_close(&world);
}

TEST(a_request_that_runs_out_of_time_behind_a_lock_is_told_of_contention)
{
    open_two_shards(3);
    begin_pause(3, 4 * world.options.request_timeout_ms);
    struct caller callers[] = {{.world = &world, .node = 1}, {.world = &world, .node = 2}};
    (void)caller_send(&callers[0], "MSET a 1 b 1");
    (void)caller_send(&callers[1], "SET a 1");
    world_run_for(&world, (uint64_t)2 * world.options.request_timeout_ms);
    for (size_t i = 0; i < 2; i++) {
        EXPECT(answer_says(&world, callers[i].answers, "TRYAGAIN lock contention"));
        caller_close(&callers[i]);
    }
    world_close(&world);
}

TEST(a_blocked_pop_takes_its_first_key_although_that_shard_commits_last)
{
    static const char PUSH[] = "redis.call('RPUSH', '{b}urgent', 'x') "
                               "return redis.call('RPUSH', '{a}later', 'y')";
    open_two_shards(3);
    for (node_id id = 1; id <= 3; id++) {
        struct caller waiter = {.world = &world, .node = id};
        struct caller earlier = {.world = &world, .node = 1 + id % 3};
        const struct answer *pop = caller_send(&waiter, "BLPOP {b}urgent {a}later 0");
        world_run_for(&world, 100);
        EXPECT(script_says(PUSH, "1") && answer_says(&world, pop, "{b}urgent x"));
        EXPECT(node_says(&world, 1, "DEL {a}later", "1"));
        /* It leaves that element to a client that has waited longer. */
        const struct answer *first = caller_send(&earlier, "BLPOP {b}urgent 0");
        world_run_for(&world, 100);
        pop = caller_send(&waiter, "BLPOP {b}urgent {a}later 0");
        world_run_for(&world, 100);
        EXPECT(script_says(PUSH, "1") && answer_says(&world, first, "{b}urgent x"));
        EXPECT(answer_says(&world, pop, "{a}later y"));
        caller_close(&earlier);
        caller_close(&waiter);
    }
    world_close(&world);
}
