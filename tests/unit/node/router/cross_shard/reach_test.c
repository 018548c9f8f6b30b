/* Transactions that span keyspaces: MOVE and FLUSHALL. */
#include "core/cluster/restore_mark.h"
#include "db/cross_shard/locks.h"
#include "db/keys/slot_set.h"
#include "db/types/key/flush.h"
#include "node/router/cross_shard/pause.h"
#include "unit/node/router/two_databases.h"

#define PAIRS   "a 1 b 1 c 1 d 1"
#define LETTERS "a b c d"

static struct world world;

static void ask_to_move(node_id id, struct answer *answer)
{
    answer->request.destination = database(&world, 1)->id;
    ask_in(&world, id, answer, (struct request){.op = command_rows[CMD_MOVE].op}, "a 1");
}

static void ask_to_flush_all(node_id id, struct answer *answer)
{
    answer->request.flushes_all = true;
    ask_in(&world, id, answer, (struct request){.op = flush_op()}, "");
}

static void restart(node_id id)
{
    world_crash(&world, id, 0);
    world_start(&world, id);
    world_run_for(&world, 1500);
}

TEST(a_moved_key_is_in_one_database_whenever_its_coordinator_crashes)
{
    open_databases(&world, 3, 1);
    bool has_seen[2] = {false, false};
    for (uint64_t ms = 0; ms < 24; ms += 2) {
        (void)run_in(&world, 0, OP_SET, "a 1");
        struct answer move = {0};
        ask_to_move(3, &move);
        world_run_for(&world, ms);
        restart(3);
        const int64_t moved = run_in(&world, 1, OP_DEL, "a");
        EXPECT(moved + run_in(&world, 0, OP_DEL, "a") == 1);
        has_seen[moved] = true;
        answer_deinit(&move);
    }
    EXPECT(has_seen[0] && has_seen[1]);
    world_close(&world);
}

TEST(flushall_empties_all_shards_or_none_whenever_its_coordinator_crashes)
{
    open_databases(&world, 3, 2);
    bool has_seen[2] = {false, false};
    for (uint64_t ms = 0; ms < 30; ms += 3) {
        (void)run_in(&world, 0, OP_MSET, PAIRS);
        (void)run_in(&world, 1, OP_MSET, PAIRS);
        struct answer flush = {0};
        ask_to_flush_all(3, &flush);
        world_run_for(&world, ms);
        restart(3);
        const int64_t left =
            run_in(&world, 0, OP_EXISTS, LETTERS) + run_in(&world, 1, OP_EXISTS, LETTERS);
        EXPECT(left == 0 || left == 8);
        has_seen[left == 0] = true;
        answer_deinit(&flush);
    }
    EXPECT(has_seen[0] && has_seen[1]);
    world_close(&world);
}

TEST(flushall_is_decided_in_the_database_that_cannot_be_dropped)
{
    open_databases(&world, 3, 2);
    (void)run_in(&world, 0, OP_MSET, PAIRS);
    struct answer flush = {.request.flushes_all = true};
    ask_in(&world, 3, &flush,
           (struct request){.op = flush_op(), .keyspace = database(&world, 1)->id}, "");
    EXPECT(answer_says(&world, &flush, "OK") && run_in(&world, 0, OP_EXISTS, LETTERS) == 0);
    /* Recovery asks the home, which no drop may take away. */
    EXPECT(cluster_map_shard(root_map(&world), flush.request.decided_in)->keyspace ==
           database(&world, 0)->id);
    answer_deinit(&flush);
    world_close(&world);
}

static bool is_counted(uint16_t number)
{
    struct answer count = {0};
    ask_in(&world, 1, &count,
           (struct request){.op = OP_DBSIZE,
                            .level = LEVEL_LINEARIZABLE,
                            .keyspace = database(&world, number)->id,
                            .a = DBSIZE_AT_ONCE},
           "");
    answer_wait(&world, &count);
    const bool is_error = count.item.kind == REPLY_ERROR;
    answer_deinit(&count);
    return !is_error;
}

static bool has_locked_shard(void)
{
    bool is_locked = false;
    for (size_t i = 0; i < root_map(&world)->shard_count; i++) {
        const group_id group = root_map(&world)->shards[i].group;
        is_locked |=
            locks_hold_shard(&groups_replica(world.places[1].node->groups, group)->machine);
    }
    return is_locked;
}

/* SWAPDB makes these counts before it lets database 0 go. */
TEST(no_lock_of_a_flushall_outlasts_a_count_of_each_database)
{
    open_databases(&world, 3, 2);
    bool has_met_lock = false;
    for (uint64_t ms = 0; ms < 30; ms += 3) {
        struct answer flush = {0};
        ask_to_flush_all(3, &flush);
        world_run_for(&world, ms);
        world_crash(&world, 3, 0);
        world_run_for(&world, 100);
        has_met_lock |= has_locked_shard();
        for (size_t tries = 0; !is_counted(0) || !is_counted(1); tries++) {
            REQUIRE(tries < 200);
            world_run_for(&world, 50);
        }
        world_run_for(&world, 100); /* Node 1 may be a follower. */
        EXPECT(!has_locked_shard());
        world_start(&world, 3);
        world_run_for(&world, 1500);
        answer_deinit(&flush);
    }
    EXPECT(has_met_lock);
    world_close(&world);
}

TEST(flushall_is_refused_while_database_0_is_restored)
{
    open_databases(&world, 3, 1);
    (void)run_in(&world, 1, OP_SET, "a 1");
    struct cluster_command alter = {.kind = CLUSTER_COMMAND_ALTER,
                                    .made_for = database(&world, 0)->changed,
                                    .keyspace = *database(&world, 0)};
    REQUIRE(cluster_name_set(&alter.keyspace.name,
                             bytes_of_text(RESTORE_MARK_PREFIX
                                           "0123456789abcdef" RESTORE_MARK_SUFFIX_ONE)) == Q_OK);
    REQUIRE(root_change(&world, 1, &alter) == Q_OK);
    world_run_for(&world, 100);
    struct answer flush = {.request.flushes_all = true};
    ask_in(&world, 3, &flush,
           (struct request){.op = flush_op(), .keyspace = database(&world, 1)->id}, "");
    EXPECT(answer_says(&world, &flush, "LOADING") && run_in(&world, 1, OP_EXISTS, "a") == 1);
    answer_deinit(&flush);
    world_close(&world);
}

static void ignore_done(struct write_pause *pause)
{
    (void)pause;
}

TEST(flushall_covers_a_database_that_was_created_while_it_waited)
{
    open_databases(&world, 3, 1);
    struct router *router = world.places[1].node->router;
    struct write_pause pause = {.done = ignore_done};
    node_pause_begin(router, &pause, database(&world, 1)->id, 4000);
    world_run_for(&world, 100);
    struct answer flush = {0};
    ask_to_flush_all(2, &flush);
    create_database(&world, 2, 1);
    (void)run_in(&world, 2, OP_SET, "a 1");
    REQUIRE(pause.is_held && flush.count == 0);
    node_pause_cancel(router, &pause);
    EXPECT(answer_says(&world, &flush, "OK"));
    EXPECT(run_in(&world, 2, OP_EXISTS, "a") == 0);
    answer_deinit(&flush);
    world_close(&world);
}

/* The second and the third write queue behind the first, and then form a group. */
TEST(a_client_does_not_pass_the_mark_of_a_restore_in_a_group_with_that_restore)
{
    open_databases(&world, 3, 2);
    struct router *router = world.places[1].node->router;
    struct write_pause pause = {.done = ignore_done};
    node_pause_begin(router, &pause, database(&world, 1)->id, 4000);
    world_run_for(&world, 100);
    struct answer writes[3] = {{.request.is_of_restore = true}, {.request.is_of_restore = true}};
    for (size_t i = 0; i < 3; i++) {
        ask_in(&world, 2, &writes[i],
               (struct request){.op = OP_MSET, .keyspace = database(&world, 1)->id}, PAIRS);
        world_run_for(&world, 5);
    }
    struct cluster_command alter = {.kind = CLUSTER_COMMAND_ALTER,
                                    .made_for = database(&world, 1)->changed,
                                    .keyspace = *database(&world, 1)};
    REQUIRE(cluster_name_set(&alter.keyspace.name,
                             bytes_of_text(RESTORE_MARK_PREFIX "0123456789abcdef")) == Q_OK);
    REQUIRE(root_change(&world, 1, &alter) == Q_OK);
    world_run_for(&world, 100);
    node_pause_cancel(router, &pause);
    for (size_t i = 0; i < 3; i++) {
        EXPECT(answer_says(&world, &writes[i], i < 2 ? "OK" : "LOADING"));
        answer_deinit(&writes[i]);
    }
    world_close(&world);
}

TEST(a_flush_of_some_slots_leaves_the_other_shards_of_every_database)
{
    open_databases(&world, 3, 2);
    struct slot_set lower = {0};
    slot_set_add_range(&lower, 0, SLOT_COUNT / 2 - 1); /* It has b and c. */
    (void)run_in(&world, 0, OP_MSET, PAIRS);
    (void)run_in(&world, 1, OP_MSET, PAIRS);
    struct answer flush = {.request.slots = &lower};
    ask_to_flush_all(2, &flush);
    EXPECT(answer_says(&world, &flush, "OK"));
    for (uint16_t number = 0; number < 2; number++) {
        EXPECT(run_in(&world, number, OP_EXISTS, "a d") == 2);
        EXPECT(run_in(&world, number, OP_EXISTS, "b c") == 0);
    }
    answer_deinit(&flush);
    world_close(&world);
}

TEST(a_read_between_two_writes_waits_for_the_lock_of_a_move)
{
    open_databases(&world, 3, 1);
    for (uint64_t ms = 0; ms < 12; ms++) {
        (void)run_in(&world, 0, OP_SET, "a 1");
        struct answer move = {0};
        struct caller caller = {.world = &world, .node = (node_id)(1 + ms % 3)};
        ask_to_move(3, &move);
        world_run_for(&world, ms);
        (void)caller_send(&caller, "SET x 1");
        const struct answer *get = caller_send(&caller, "GET a");
        EXPECT(answer_says(&world, caller_send(&caller, "SET y 1"), "OK"));
        EXPECT(get->count == 1 && get->item.kind != REPLY_ERROR);
        EXPECT(answer_says(&world, &move, "1") && run_in(&world, 1, OP_DEL, "a") == 1);
        caller_close(&caller);
        answer_deinit(&move);
    }
    world_close(&world);
}
