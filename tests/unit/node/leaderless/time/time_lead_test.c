/* The time of leaderless shards follows a majority of wall clocks, and no minority. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/time/clock_driver.h"

#define HOUR_MS INT64_C(3600000)

static int64_t real_ms(void)
{
    return (int64_t)(WORLD_WALL_MS + world.now_ms);
}

static void shift_all(int64_t ahead_ms)
{
    for (node_id id = 1; id <= world.count; id++) {
        world.places[id].wall_ahead_ms = ahead_ms;
    }
}

static int64_t run(node_id at, enum op op, uint32_t flags, int64_t a)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request request = {.op = op,
                                    .flags = flags,
                                    .a = a,
                                    .level = LEVEL_QUORUM,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = op == OP_SET ? 2 : 1};
    struct token token = {0}; /* A forwarded write returns its version only with one. */
    struct answer asked = {.request.token = &token};
    answer_ask(&world, at, &asked, request, 10000);
    answer_wait(&world, &asked);
    REQUIRE(asked.item.kind != REPLY_ERROR);
    const int64_t result = op == OP_SET ? (int64_t)asked.request.version.hlc : asked.item.integer;
    answer_deinit(&asked);
    return result;
}

/* Through every node; versions grow from *version on. */
static void expect_time(int64_t ahead_ms, int64_t *version)
{
    for (node_id at = 1; at <= world.count; at++) {
        const int64_t at_ms = real_ms() + ahead_ms + 60000;
        const int64_t written = run(at, OP_SET, REQUEST_EXPIRES | REQUEST_ABSOLUTE, at_ms);
        REQUIRE(written > *version);
        *version = written;
        const node_id other = 1 + at % (node_id)world.count;
        const int64_t left_ms = run(other, OP_TTL, 0, 1);
        REQUIRE(left_ms > 55000 && left_ms < 60500);
        REQUIRE(run(other, OP_TTL, REQUEST_ABSOLUTE, 1) == at_ms);
    }
}

static void restart_all(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        world_crash(&world, id, 0);
    }
    for (node_id id = 1; id <= world.count; id++) {
        root_start(&world, id);
    }
    root_run_for(&world, 4000);
}

TEST(time_follows_all_clocks_forward_and_back_and_versions_grow)
{
    static const int64_t AHEAD_MS[] = {3 * HOUR_MS, 7300, -HOUR_MS, 5 * HOUR_MS};
    for (size_t nodes = 1; nodes <= 5; nodes += 2) {
        loose_open(nodes, nodes < 3 ? 1 : 3, 2);
        int64_t version = 0;
        for (size_t i = 0; i < 4; i++) {
            expect_time(world.places[1].wall_ahead_ms, &version);
            shift_all(AHEAD_MS[i]);
            root_run_for(&world, 2000);
        }
        shift_all(0);
        root_run_for(&world, 2000);
        restart_all();
        expect_time(0, &version);
        shift_all(-HOUR_MS); /* Before the nodes can notice. */
        restart_all();
        expect_time(-HOUR_MS, &version);
        EXPECT(hlc_to_ms((hlc_time)version) > WORLD_WALL_MS + 5 * HOUR_MS);
        loose_close();
    }
}

TEST(a_key_that_has_expired_stays_gone_when_the_clocks_are_set_back)
{
    loose_open(3, 3, 1);
    (void)run(1, OP_SET, REQUEST_EXPIRES, HOUR_MS);
    shift_all(2 * HOUR_MS);
    root_run_for(&world, 2000);
    EXPECT(run(2, OP_TTL, 0, 1) == -2);
    shift_all(0);
    root_run_for(&world, 2000);
    EXPECT(run(3, OP_TTL, 0, 1) == -2);
    loose_close();
}

TEST(one_wrong_clock_moves_nothing_also_when_its_node_starts_alone)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    world.places[1].wall_ahead_ms = HOUR_MS;
    root_run_for(&world, 2000);
    expect_time(0, &version);
    for (node_id id = 1; id <= 3; id++) {
        world_crash(&world, id, 0);
    }
    world.places[1].wall_ahead_ms = 5 * HOUR_MS;
    for (node_id id = 1; id <= 3; id++) {
        root_start(&world, id);
        root_run_for(&world, id == 1 ? 5000 : 0);
    }
    root_run_for(&world, 4000);
    const int64_t left_ms = run(2, OP_TTL, 0, 1);
    EXPECT(left_ms > 45000 && left_ms < 55000);
    loose_close();
}

static void step_by_an_hour(struct leaderless_shards *shards)
{
    struct median_effects effects = {0};
    median_clock_step(&shards->clock, shards->ctx->now_ms, shards->clock.offset_ms + HOUR_MS,
                      &effects);
    leaderless_note_write(shards, hlc_from_ms(effects.announce_ms));
}

/* Only node 1 sees the majority before the clocks are set back. */
TEST(nodes_follow_one_that_has_stepped)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    expect_time(0, &version);
    step_by_an_hour(loose_node(1)->leaderless);
    root_run_for(&world, 3000);
    expect_time(0, &version);
    for (node_id id = 1; id <= 3; id++) {
        const struct median_clock *time = &loose_node(id)->leaderless->clock;
        EXPECT(time->lead_ms == HOUR_MS && time->phase == MEDIAN_FOLLOWING);
    }
    loose_close();
}

TEST(a_step_is_announced_until_all_nodes_have_followed)
{
    loose_open(5, 5, 1);
    int64_t version = 0;
    expect_time(0, &version);
    loose_cut_off(4, true);
    loose_cut_off(5, true);
    root_run_for(&world, 6000);
    world.places[2].disk_holds = true;
    world.places[3].disk_holds = true;
    step_by_an_hour(loose_node(1)->leaderless);
    root_run_for(&world, 1000);
    /* Nodes 2 and 3 have followed, and lose that in a power cut. */
    for (node_id id = 2; id <= 3; id++) {
        REQUIRE(loose_node(id)->leaderless->clock.offset_ms >
                loose_node(4)->leaderless->clock.offset_ms + 1000);
        world_crash(&world, id, 0);
        world.places[id].disk_holds = false;
    }
    EXPECT(loose_node(1)->leaderless->clock.phase == MEDIAN_STEPPING);
    root_start(&world, 2);
    root_start(&world, 3);
    loose_cut_off(4, false);
    loose_cut_off(5, false);
    root_run_for(&world, 5000);
    expect_time(0, &version);
    EXPECT(hlc_to_ms((hlc_time)version) > WORLD_WALL_MS + HOUR_MS);
    EXPECT(loose_node(1)->leaderless->clock.phase != MEDIAN_STEPPING);
    loose_close();
}

TEST(a_step_is_announced_until_all_nodes_have_stored_it)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    expect_time(0, &version);
    world.places[2].disk_holds = true;
    world.places[3].disk_holds = true;
    step_by_an_hour(loose_node(1)->leaderless);
    root_run_for(&world, 3000);
    loose_set(1, LEVEL_ONE, "other", "after the step");
    world.places[2].disk_holds = false;
    world.places[3].disk_holds = false;
    restart_all();
    root_run_for(&world, 5000);
    EXPECT(loose_holds(2, LEVEL_LOCAL, "other", "after the step"));
    expect_time(0, &version);
    EXPECT(loose_node(1)->leaderless->clock.phase != MEDIAN_STEPPING);
    loose_close();
}

/* Node 1 is cut off, and comes back with the right wall clock. */
static void restart_alone(void)
{
    world_crash(&world, 1, 0);
    world.places[1].wall_ahead_ms = 0;
    root_run_for(&world, 10000);
    root_start(&world, 1);
    for (int i = 0; i < 50; i++) {
        (void)leaderless_clock_now_ms(loose_node(1)->leaderless);
        root_run_for(&world, 100);
    }
    REQUIRE(leaderless_clock_is_set(loose_node(1)->leaderless));
}

TEST(a_wall_clock_that_was_put_right_while_its_node_was_down_is_not_corrected_again)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    world.places[1].wall_ahead_ms = -HOUR_MS;
    root_run_for(&world, 2000);
    expect_time(0, &version);
    loose_cut_off(1, true);
    restart_alone();
    EXPECT((int64_t)leaderless_clock_peek_expiry_ms(loose_node(1)->leaderless) < real_ms() + 1000);
    loose_close();
}

TEST(a_step_is_still_announced_after_a_restart_alone)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    expect_time(0, &version);
    loose_cut_off(1, true);
    root_run_for(&world, 6000);
    step_by_an_hour(loose_node(1)->leaderless);
    root_run_for(&world, 2000);
    restart_alone();
    loose_cut_off(1, false);
    root_run_for(&world, 5000);
    expect_time(0, &version);
    EXPECT(hlc_to_ms((hlc_time)version) > WORLD_WALL_MS + HOUR_MS);
    loose_close();
}

static void cut_off_first_two(bool cut)
{
    for (node_id id = 3; id <= world.count; id++) {
        world_cut(&world, 1, id, cut);
        world_cut(&world, 2, id, cut);
    }
}

/* The first `count` nodes log a lead over clocks that are an hour behind. Then all nodes lose
 * power, and the clocks are corrected. */
static void leave_lead_in_logs(node_id count)
{
    for (node_id id = count + 1; id <= world.count; id++) {
        world.places[id].disk_holds = true;
    }
    shift_all(-HOUR_MS);
    root_run_for(&world, 3000);
    REQUIRE(loose_node(count)->leaderless->clock.saved.lead_ms == HOUR_MS);
    shift_all(0);
    for (node_id id = 1; id <= world.count; id++) {
        world_crash(&world, id, 0);
        world.places[id].disk_holds = false;
    }
}

/* Nodes 1 and 2 choose their time together with node 3, which then restarts and chooses its own
 * with nodes 4 and 5. The two sides stay apart. */
static void choose_different_times(void)
{
    root_start(&world, 1);
    root_start(&world, 2);
    root_run_for(&world, 1000);
    root_start(&world, 3);
    root_run_for(&world, 1700);
    world_crash(&world, 3, 0);
    cut_off_first_two(true);
    for (node_id id = 3; id <= 5; id++) {
        root_start(&world, id);
    }
    root_run_for(&world, 3000);
    REQUIRE(loose_node(1)->leaderless->clock.offset_ms >
            loose_node(3)->leaderless->clock.offset_ms + 60000);
}

static void join_sides(void)
{
    cut_off_first_two(false);
    root_run_for(&world, 5000);
}

TEST(nodes_follow_one_that_has_chosen_the_lead_of_a_majority_at_its_start)
{
    loose_open(5, 5, 1);
    int64_t version = 0;
    expect_time(0, &version);
    leave_lead_in_logs(3);
    choose_different_times();
    const uint64_t chosen_ms = leaderless_clock_peek_expiry_ms(loose_node(1)->leaderless);
    join_sides();
    /* The nodes would also agree if the first two went back, but their keys would expire late. */
    for (node_id id = 1; id <= 5; id++) {
        EXPECT(leaderless_clock_peek_expiry_ms(loose_node(id)->leaderless) >= chosen_ms);
    }
    loose_set(1, LEVEL_ONE, "other", "after the start");
    root_run_for(&world, 1000);
    EXPECT(loose_holds(3, LEVEL_LOCAL, "other", "after the start"));
    expect_time(0, &version);
    EXPECT(loose_node(1)->leaderless->clock.phase != MEDIAN_STEPPING);
    loose_close();
}

TEST(a_lead_that_only_a_minority_has_logged_expires_no_key)
{
    loose_open(5, 5, 1);
    (void)run(4, OP_SET, REQUEST_EXPIRES, HOUR_MS / 2);
    root_run_for(&world, 1000);
    leave_lead_in_logs(2);
    choose_different_times();
    join_sides();
    EXPECT((int64_t)leaderless_clock_peek_expiry_ms(loose_node(4)->leaderless) < real_ms() + 1000);
    loose_close();
}

TEST(a_ceiling_from_one_wrong_clock_is_not_announced_with_the_lead_of_all)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    expect_time(0, &version);
    shift_all(-10000);
    root_run_for(&world, 3000);
    /* As if node 1 had started alone with a wrong wall clock. */
    loose_cut_off(1, true);
    loose_node(1)->leaderless->clock.offset_ms += HOUR_MS;
    loose_set(1, LEVEL_ONE, "other", "an hour ahead");
    world_crash(&world, 1, 0);
    loose_cut_off(1, false);
    for (node_id id = 2; id <= 3; id++) {
        world_crash(&world, id, 0);
    }
    for (node_id id = 1; id <= 3; id++) {
        root_start(&world, id);
    }
    root_run_for(&world, 6000);
    for (node_id id = 1; id <= 3; id++) {
        const struct leaderless_shards *shards = loose_node(id)->leaderless;
        EXPECT((int64_t)leaderless_clock_peek_expiry_ms(shards) < real_ms() + 1000);
        EXPECT(loose_holds(id, LEVEL_LOCAL, "other", "an hour ahead"));
    }
    loose_close();
}

TEST(a_node_that_is_ahead_of_the_only_peer_that_it_hears_waits_for_it)
{
    loose_open(3, 3, 1);
    int64_t version = 0;
    expect_time(0, &version);
    world_cut(&world, 2, 3, true);
    for (int second = 0; second <= 12; second++) {
        loose_set(3, LEVEL_ONE, "other", "node 1 keeps hearing the time of node 3");
        root_run_for(&world, 1000);
        if (second == 6) {
            loose_node(2)->leaderless->clock.offset_ms += 3000;
        }
        if (second >= 6) {
            loose_set(2, LEVEL_ONE, "k", second == 12 ? "ahead" : "earlier");
        }
    }
    root_run_for(&world, 1000);
    EXPECT(loose_holds(1, LEVEL_LOCAL, "k", "ahead"));
    loose_close();
}

static uint64_t latency_ms;

static enum world_verdict delay(struct world *of, const struct world_message *message)
{
    world_post(of, message, of->now_ms + latency_ms);
    return WORLD_DROP;
}

TEST(the_latency_between_regions_does_not_slow_time_down)
{
    for (latency_ms = 30; latency_ms <= 120; latency_ms *= 4) {
        loose_open(3, 3, 1);
        world.judge = delay;
        root_run_for(&world, 31000); /* The clocks are sampled again. */
        int64_t lag_max_ms = 0;
        for (int i = 0; i < 200; i++) {
            loose_set(1, LEVEL_ONE, "k", "v");
            root_run_for(&world, 50);
            const int64_t lag_ms =
                real_ms() - (int64_t)leaderless_clock_peek_expiry_ms(loose_node(1)->leaderless);
            lag_max_ms = lag_ms > lag_max_ms ? lag_ms : lag_max_ms;
        }
        EXPECT(lag_max_ms <= 20);
        loose_close();
    }
}
