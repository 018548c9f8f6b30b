/* A node restarts before the others, and takes writes by a wall clock that nobody can check. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/time/clock_driver.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)

static void resume_alone(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->resume_alone = true;
}

static int64_t run(node_id at, enum op op, const char *key, int64_t a)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("100")};
    const struct request request = {.op = op,
                                    .flags = op == OP_SET ? REQUEST_EXPIRES : 0,
                                    .a = a,
                                    .level = LEVEL_ONE,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = op == OP_SET ? 2 : 1};
    answer_ask(&world, at, &answer, request, 3000);
    answer_wait(&world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR);
    return answer.item.integer;
}

static int64_t left_ms(node_id at, const char *key)
{
    return run(at, OP_TTL, key, 1);
}

static uint64_t stamps_ahead_ms(node_id at)
{
    const struct leaderless_shards *shards = loose_node(at)->leaderless;
    return leaderless_clock_peek_ms(shards) - leaderless_clock_peek_expiry_ms(shards);
}

static void crash_all(void)
{
    root_run_for(&world, 500);
    for (node_id id = 1; id <= world.count; id++) {
        world_crash(&world, id, 0);
    }
}

/* The others return one by one, so the second has only the wrong clock to compare with. */
static void restart_with_first_ahead(int64_t ahead_ms)
{
    crash_all();
    world.places[1].wall_ahead_ms = ahead_ms;
    for (node_id id = 1; id <= world.count; id++) {
        root_start(&world, id);
        root_run_for(&world, 5000);
        if (id == 1) {
            loose_set(1, LEVEL_ONE, "k", "alone");
        }
    }
}

TEST(its_writes_arrive_and_no_key_expires_early)
{
    for (uint8_t nodes = 2; nodes <= 4; nodes++) {
        loose_open_tweaked(nodes, nodes, resume_alone);
        (void)run(2, OP_SET, "lasting", 10 * MINUTE_MS);
        const int64_t end_ms = (int64_t)world.now_ms + 10 * MINUTE_MS;
        restart_with_first_ahead(HOUR_MS);
        for (node_id at = 1; at <= nodes; at++) {
            EXPECT(loose_holds(at, LEVEL_ONE, "k", "alone"));
            EXPECT(llabs(left_ms(at, "lasting") - (end_ms - (int64_t)world.now_ms)) < 1000);
        }
        loose_set(2, LEVEL_ONE, "k", "later");
        root_run_for(&world, 500);
        EXPECT(loose_holds(1, LEVEL_ONE, "k", "later"));
        loose_close();
    }
}

TEST(keys_and_their_counts_expire_on_time_while_timestamps_are_ahead)
{
    loose_open_tweaked(3, 3, resume_alone);
    restart_with_first_ahead(HOUR_MS);
    REQUIRE(stamps_ahead_ms(2) > HOUR_MS / 2);
    (void)run(2, OP_SET, "quota", 3000);
    EXPECT(run(2, OP_INCRBY, "quota", -1) == 99);
    root_run_for(&world, 2000);
    EXPECT(run(3, OP_INCRBY, "quota", -1) == 98);
    root_run_for(&world, 2500);
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(left_ms(at, "quota") == -2);
        EXPECT(
            groups_leaderless(loose_node(at)->groups, loose_shard())->machine.meta.expiring_count ==
            0);
    }
    loose_close();
}

TEST(a_restart_does_not_take_timestamps_that_are_ahead_for_the_time)
{
    loose_open_tweaked(3, 3, resume_alone);
    (void)run(2, OP_SET, "lasting", 10 * MINUTE_MS);
    restart_with_first_ahead(HOUR_MS);
    crash_all();
    for (node_id id = 1; id <= 3; id++) {
        root_start(&world, id);
    }
    root_run_for(&world, 5000);
    loose_set(3, LEVEL_ALL, "k", "later");
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(loose_holds(at, LEVEL_ONE, "k", "later") && left_ms(at, "lasting") > 9 * MINUTE_MS);
    }
    loose_close();
}

TEST(timestamps_come_back_to_the_time)
{
    loose_open_tweaked(3, 3, resume_alone);
    restart_with_first_ahead(8000);
    REQUIRE(stamps_ahead_ms(2) > 1000);
    for (int second = 0; second < 4 * 8; second++) {
        loose_set(1 + (node_id)second % 3, LEVEL_ALL, "k", "v");
        root_run_for(&world, 1000);
    }
    EXPECT(stamps_ahead_ms(1) == 0 && stamps_ahead_ms(2) == 0 && stamps_ahead_ms(3) == 0);
    loose_close();
}

TEST(with_a_right_clock_its_write_wins_over_one_that_was_made_while_it_was_down)
{
    loose_open_tweaked(3, 3, resume_alone);
    world_crash(&world, 1, 0);
    root_run_for(&world, 15000);
    loose_set(2, LEVEL_ONE, "k", "earlier");
    loose_cut_off(1, true);
    root_start(&world, 1);
    root_run_for(&world, 5000);
    loose_set(1, LEVEL_ONE, "k", "later");
    loose_cut_off(1, false);
    root_run_for(&world, 3000);
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "later") && stamps_ahead_ms(2) == 0);
    loose_close();
}

/* Node 1 logs a lead over clocks that are an hour behind, and misses their correction. */
TEST(a_correction_of_slow_clocks_that_it_has_missed_expires_no_key)
{
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        loose_open_tweaked(2, 2, resume_alone);
        (void)run(2, OP_SET, "lasting", 10 * MINUTE_MS);
        world.places[1].wall_ahead_ms = world.places[2].wall_ahead_ms = -HOUR_MS;
        root_run_for(&world, 4000);
        REQUIRE(loose_node(1)->leaderless->clock.saved.lead_ms == HOUR_MS);
        world_crash(&world, 1, 0);
        world.places[1].wall_ahead_ms = world.places[2].wall_ahead_ms = 0;
        root_run_for(&world, 4000);
        loose_cut_off(1, is_alone);
        root_start(&world, 1);
        root_run_for(&world, 5000);
        loose_cut_off(1, false);
        loose_set(2, LEVEL_ONE, "k", "v");
        root_run_for(&world, 5000);
        EXPECT(left_ms(1, "lasting") > 9 * MINUTE_MS && left_ms(2, "lasting") > 9 * MINUTE_MS);
        loose_close();
    }
}
