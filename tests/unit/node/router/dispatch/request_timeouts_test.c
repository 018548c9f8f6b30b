/* Requests that wait for a busy leader, and for one that is dead. */
#include "node/raft/stall_keepalive.h"
#include "node/router/cross_shard/pause.h"
#include "node/router/forward/large_replies.h"
#include "unit/node/router/long_script_world.h"

#define NODES      4
#define BUSY_ERROR "TRYAGAIN a long script"

static struct world world;
static struct caller runner;

static const struct answer *hold_shard_of_a(void)
{
    runner = (struct caller){.world = &world, .node = 1};
    return caller_eval(&runner, "redis.call('INCR', KEYS[1])" LONG_LOOP, "{a}script", "{a}script");
}

static void close_all(void)
{
    caller_close(&runner);
    world_close(&world);
}

/* The transactions begin 1 ms apart, so the script meets them at each of their steps. */
TEST(transactions_and_their_pipelines_wait_for_a_long_script_at_any_step)
{
    static struct caller callers[40];
    open_for_long_scripts(&world, NODES, 0);
    for (int i = 0; i < 40; i++) {
        char line[64];
        callers[i] = (struct caller){.world = &world, .node = (node_id)(1 + i / 2 % NODES)};
        (void)snprintf(line, sizeof line, "MSET {%c}%d 1 {%c}%d 1", "ab"[i % 2], i, "ba"[i % 2], i);
        (void)caller_send(&callers[i], line);
        (void)snprintf(line, sizeof line, "INCR {b}%d", i);
        (void)caller_send(&callers[i], line);
        if (i == 24) {
            (void)hold_shard_of_a();
        }
        world_step(&world);
    }
    world_run_for(&world, 3 * LONG_WORLD_TIMEOUT_MS);
    EXPECT(node_says(&world, 2, "GET {b}39", "nil"));
    EXPECT(runner.answers[0].count == 0 && callers[39].answers[0].count == 0);
    for (size_t i = 0; i < 40; i++) {
        EXPECT(answer_says(&world, &callers[i].answers[0], "OK"));
        EXPECT(answer_says(&world, &callers[i].answers[1], "2"));
        caller_close(&callers[i]);
    }
    close_all();
}

static bool mset_says(node_id id, const char *other_key, const char *wanted)
{
    const struct bytes a = bytes_of_text("a");
    const struct bytes args[] = {a, a, bytes_of_text(other_key), a};
    struct answer answer = {0};
    answer_ask(&world, id, &answer, (struct request){.op = OP_MSET, .args = args, .arg_count = 4},
               700);
    const bool is_same = answer_says(&world, &answer, wanted);
    answer_deinit(&answer);
    return is_same;
}

static node_id leader_of_a(void)
{
    const group_id group =
        node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, bytes_of_text("a"));
    node_id id = 1;
    while (groups_replica(world.places[id].node->groups, group) == NULL) {
        id++;
    }
    return node_raft(world.places[id].node->groups, group)->leader;
}

static void ignore_done(struct write_pause *pause)
{
    (void)pause;
}

TEST(a_caller_with_its_own_timeout_is_told_of_the_script)
{
    open_for_long_scripts(&world, NODES, 0);
    (void)hold_shard_of_a();
    world_run_for(&world, 100);
    for (node_id id = 1; id <= NODES; id++) {
        EXPECT(mset_says(id, "b", BUSY_ERROR));
    }
    EXPECT(mset_says(leader_of_a(), "a", BUSY_ERROR));
    struct node *node = world.places[2].node;
    struct write_pause pause = {.done = ignore_done};
    node_pause_begin(node->router, &pause, node_keyspace(node->ctx, KEYSPACE_NONE)->id, 1000);
    world_run_for(&world, 1100);
    EXPECT(!pause.is_held && pause.is_busy);
    close_all();
}

TEST(a_busy_node_still_reports_a_shard_without_a_majority_as_down)
{
    open_for_long_scripts(&world, 3, 0);
    const node_id leader = leader_of_a();
    isolate(&world, leader, true);
    world_run_for(&world, 2000);
    stall_note_long_work(world.places[leader].node->ctx);
    EXPECT(mset_says(leader, "b", "CLUSTERDOWN") && mset_says(leader, "a", "CLUSTERDOWN"));
    world_close(&world);
}

/* ---- reads of a node without a replica ---- */

enum sign { SIGN_NONE, SIGN_BUSY, SIGN_PIECE };

static node_id outsider;

/* Returns the leader, which has just given that sign of working on large replies. */
static node_id open_with_sign(enum sign sign)
{
    const node_id leader = open_one_shard(&world, NODES);
    outsider = node_beside(&world, leader, false);
    REQUIRE(node_says(&world, outsider, "GET ready", "1"));
    if (sign == SIGN_BUSY) {
        stall_announce(world.places[leader].node->groups);
    } else if (sign == SIGN_PIECE) {
        (void)large_replies_note_progress(world.places[outsider].node->router, leader, 0, 0);
    }
    world_run_for(&world, 5);
    return leader;
}

/* Nothing reaches the outsider for nearly two election timeouts. */
static bool repeats_stalled_read(enum sign sign)
{
    (void)open_with_sign(sign);
    runner = (struct caller){.world = &world, .node = outsider};
    const struct answer *get = caller_send(&runner, "GET ready");
    const uint64_t sent_ms = get->request.of_forward.sent_ms;
    const uint64_t until_ms = world.now_ms + 1100;
    while (world.now_ms + 1 < until_ms) {
        for (struct list *link = world.queue.next; link != &world.queue; link = link->next) {
            struct world_message *message = LIST_ITEM(link, struct world_message, link);
            message->deliver_at_ms = message->to == outsider ? until_ms : message->deliver_at_ms;
        }
        world_step(&world);
    }
    REQUIRE(get->count == 0);
    const bool is_repeated =
        get->request.state != REQUEST_FORWARDED || get->request.of_forward.sent_ms != sent_ms;
    REQUIRE(answer_says(&world, get, "1"));
    close_all();
    return is_repeated;
}

TEST(a_read_is_not_repeated_while_its_leader_builds_replies)
{
    EXPECT(repeats_stalled_read(SIGN_NONE));
    EXPECT(!repeats_stalled_read(SIGN_BUSY));
    EXPECT(!repeats_stalled_read(SIGN_PIECE));
}

/* In simulated ms. */
static uint64_t read_time_after_death(enum sign sign, bool is_silent)
{
    const node_id leader = open_with_sign(sign);
    runner = (struct caller){.world = &world, .node = outsider};
    const struct answer *get = caller_send(&runner, "GET ready");
    const uint64_t began_ms = world.now_ms;
    REQUIRE(get->request.forwarded_to == leader);
    isolate(&world, leader, true);
    if (!is_silent) {
        world_crash(&world, leader, 0);
    }
    REQUIRE(answer_says(&world, get, "1"));
    const uint64_t took_ms = world.now_ms - began_ms;
    close_all();
    return took_ms;
}

TEST(a_leader_that_dies_while_it_builds_replies_delays_reads_no_longer_than_an_idle_one)
{
    for (int is_silent = 0; is_silent <= 1; is_silent++) {
        const uint64_t idle_ms = read_time_after_death(SIGN_NONE, is_silent);
        EXPECT(read_time_after_death(SIGN_BUSY, is_silent) <= idle_ms + 50);
        EXPECT(read_time_after_death(SIGN_PIECE, is_silent) <= idle_ms + 50);
    }
}
