/* Groups whose members are cancelled, stopped, or need a locked key or a shard that is down. */
#include "db/cross_shard/messages.h"
#include "db/text/request_id.h"
#include "harness/root_world.h"
#include "node/router/blocking/waits.h"
#include "node/router/cross_shard/stats.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/lifecycle.h"
#include "node/router/request/router_state.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

#define CALLER_COUNT 4

static struct world world;
static struct caller callers[CALLER_COUNT];

static node_id node_of(const char *key)
{
    const struct node_context *ctx = world.places[1].node->ctx;
    const group_id shard = node_group_of_key(ctx, KEYSPACE_NONE, bytes_of_text(key));
    node_id id = 1;
    while (groups_replica(world.places[id].node->groups, shard) == NULL) {
        REQUIRE(++id <= 3);
    }
    return id;
}

/* The keys "a", "b" and "c" are each on one node. The callers are at that of "a". */
static node_id open_three_shards(void)
{
    world_prepare(&world, 3);
    world.options.shard_count = 3;
    world.options.replication = 1;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    REQUIRE(node_of("c") != node_of("a") && node_of("c") != node_of("b"));
    REQUIRE(node_says(&world, 1, "MSET a 0 b 0 c 0", "OK"));
    for (size_t i = 0; i < CALLER_COUNT; i++) {
        callers[i] = (struct caller){.world = &world, .node = node_of("a")};
    }
    return node_of("a");
}

static void close_all(void)
{
    for (size_t i = 0; i < CALLER_COUNT; i++) {
        caller_close(&callers[i]);
    }
    world_close(&world);
}

TEST(a_shard_that_is_down_fails_only_the_members_that_need_it)
{
    const node_id id = open_three_shards();
    isolate(&world, node_of("c"), true);
    const struct answer *doomed = caller_send(&callers[0], "MSET a 1 c 1");
    const struct answer *first = caller_send(&callers[1], "MSET a 2 b 2");
    const struct answer *follower = caller_send(&callers[1], "MSET b 3 c 3");
    const struct answer *second = caller_send(&callers[2], "MSET a 4 b 4");
    EXPECT(answer_says(&world, first, "OK") && answer_says(&world, second, "OK"));
    EXPECT(doomed->count == 0);
    EXPECT(node_cross_shard_stats(world.places[id].node->router).grouped == 2);
    EXPECT(answer_says(&world, doomed, "CLUSTERDOWN"));
    EXPECT(answer_says(&world, follower, "CLUSTERDOWN"));
    EXPECT(node_says(&world, id, "MGET a b", "4 4"));
    close_all();
}

static void ignore_reply(struct node_request *request, struct bytes reply)
{
    (void)request;
    (void)reply;
}

/* Locks the key for a minute, as a long script or a large RENAME does. */
static void hold_lock(const char *key)
{
    static struct node_request call;
    struct node *node = world.places[node_of(key)].node;
    const group_id shard = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(key));
    struct buf head = {0};
    struct buf keys = {0};
    lock_head_write(
        &head, &(struct lock_head){.id = {1, 1}, .home = shard, .round = 1, .patience_ms = 60000});
    buf_append_sized(&keys, bytes_of_text(key));
    const struct bytes args[] = {buf_bytes(&head), buf_bytes(&keys)};
    node_request_init(&call, &(struct request){.op = OP_LOCK, .args = args, .arg_count = 2});
    call.done = ignore_reply;
    request_submit(node->router, &call, shard);
    world_run_for(&world, 100);
    buf_deinit(&head);
    buf_deinit(&keys);
}

TEST(a_key_that_stays_locked_does_not_fail_unrelated_members)
{
    const node_id id = open_three_shards();
    hold_lock("c");
    const struct answer *unrelated = caller_send(&callers[0], "MSET a 1 b 1");
    const struct answer *between = caller_send(&callers[1], "MSET b 2 {a}x 2");
    const struct answer *doomed = caller_send(&callers[2], "MSET {a}x 3 c 3");
    EXPECT(answer_says(&world, unrelated, "OK") && answer_says(&world, between, "OK"));
    EXPECT(answer_says(&world, doomed, "TRYAGAIN lock contention"));
    EXPECT(node_says(&world, id, "MGET a b {a}x", "1 2 2"));
    close_all();
}

TEST(members_with_a_common_key_wait_for_it_as_one)
{
    const node_id id = open_three_shards();
    hold_lock("c");
    const struct answer *first = caller_send(&callers[0], "MSET a 1 c 1");
    const struct answer *second = caller_send(&callers[1], "MSET b 2 c 2");
    EXPECT(answer_says(&world, first, "TRYAGAIN lock contention"));
    EXPECT(answer_says(&world, second, "TRYAGAIN lock contention"));
    EXPECT(node_cross_shard_stats(world.places[id].node->router).waits == 1);
    close_all();
}

TEST(a_halted_pipeline_runs_nothing_behind_its_failure)
{
    const node_id id = open_three_shards();
    isolate(&world, node_of("c"), true);
    callers[0].pipeline.on_error = ON_ERROR_HALT;
    const struct answer *doomed = caller_send(&callers[0], "MSET a 1 c 1");
    const struct answer *behind = caller_send(&callers[0], "MSET a 2 b 2");
    EXPECT(answer_says(&world, doomed, "CLUSTERDOWN"));
    answer_wait(&world, behind);
    EXPECT(behind->request.refused && node_says(&world, id, "MGET a b", "0 0"));
    close_all();
}

TEST(a_refused_member_stops_its_followers_only_under_strict)
{
    const node_id id = open_three_shards();
    callers[0].pipeline.on_error = ON_ERROR_STRICT;
    callers[1].pipeline.on_error = ON_ERROR_HALT;
    for (size_t i = 0; i < 3; i++) {
        const struct answer *before = caller_send(&callers[i], "MSET a 1 b 1");
        const struct answer *refused = caller_send_with_id(&callers[i], "MSET a 2 b 2", "1000-old");
        const struct answer *behind = caller_send(&callers[i], "MSET a 3 b 3");
        EXPECT(answer_says(&world, before, "OK") && answer_says(&world, refused, "REQIDEXPIRED"));
        EXPECT(answer_says(&world, behind, i == 0 ? "HALTED" : "OK"));
        EXPECT(node_says(&world, id, "MGET a b", i == 0 ? "1 1" : "3 3"));
    }
    close_all();
}

/* The cluster gets users, or is finalized, while the first try waits for its group. */
TEST(a_retry_with_an_owner_does_not_run_beside_its_first_try_without_one)
{
    for (size_t first = 0; first < 2; first++) {
        const node_id id = open_three_shards();
        const struct env *env = world.places[id].node->ctx->env;
        char ids[2][REQUEST_ID_OWNED_SIZE_MAX];
        for (size_t i = 0; i < 2; i++) {
            (void)snprintf(ids[i], sizeof ids[i], "%llu-same%s",
                           (unsigned long long)env->wall_ms(env->context),
                           i == 0 ? "" : ".someuser");
        }
        REQUIRE(request_id_owner(bytes_of_text(ids[1])).size > 0);
        (void)caller_send(&callers[0], "MSET a 1 b 1");
        const struct answer *try = caller_send_with_id(&callers[1], "MSET a 2 b 2", ids[first]);
        const struct answer *retry = caller_send_with_id(&callers[2], "MSET a 3 b 3", ids[!first]);
        EXPECT(answer_says(&world, try, "OK") && answer_says(&world, retry, "OK"));
        EXPECT(node_says(&world, id, "MGET a b", "2 2"));
        close_all();
    }
}

/* Pipelines two writes between two transactions. Returns the number of groups that they took. */
static uint64_t run_between_transactions(const char *first, const char *second)
{
    const struct router *router = world.places[callers[1].node].node->router;
    const uint64_t before = node_cross_shard_stats(router).groups;
    (void)caller_send(&callers[1], "MSET a 1 b 1");
    (void)caller_send(&callers[1], first);
    (void)caller_send(&callers[1], "MSET a 2 b 2");
    const struct answer *last = caller_send(&callers[1], second);
    (void)caller_send(&callers[1], "MSET a 3 b 3");
    REQUIRE(answer_says(&world, caller_send(&callers[1], "MSET a 4 b 4"), "OK"));
    REQUIRE(last->count == 1 && last->item.kind != REPLY_ERROR);
    return node_cross_shard_stats(router).groups - before;
}

TEST(a_blocked_reader_gets_an_entry_that_a_later_member_removes)
{
    static const char *const LINES[][2] = {
        {"XADD s 1 f v", "XDEL s 1"},      {"XADD s 1 f v", "XADD s MAXLEN 1 2 f w"},
        {"XADD s 1 f v", "SET s text"},    {"XADD s 1 f v", "RENAME s t"},
        {"XADD s 1 f v", "PEXPIREAT s 1"}, {"RENAME old s", "DEL s"},
        {"COPY old s", "XTRIM s MAXLEN 0"}};
    for (size_t i = 0; i < sizeof LINES / sizeof LINES[0]; i++) {
        REQUIRE(node_says(&world, open_three_shards(), "XADD old 1 f v", "1-0"));
        const struct answer *reader = caller_send(&callers[0], "XREAD BLOCK 900 STREAMS s 0");
        world_run_for(&world, 50);
        EXPECT(run_between_transactions(LINES[i][0], LINES[i][1]) == 2);
        EXPECT(answer_says(&world, reader, "s 1-0 f v"));
        close_all();
    }
}

TEST(a_reader_of_two_shards_is_blocked_only_when_both_know_it)
{
    (void)open_three_shards();
    struct answer *reader = caller_send(&callers[0], "XREAD BLOCK 0 STREAMS {a}s {b}s 0 0");
    const struct waiter *waiter = reader->request.work.state;
    for (int ms = 0; ms < 1000 && !waiter->is_blocked; ms++) {
        world_step(&world);
    }
    EXPECT(waiter->is_blocked);
    EXPECT(waits_of(world.places[node_of("b")].node->router)->entries.count == 1);
    close_all();
}

TEST(removing_older_entries_of_a_stream_keeps_a_group_together)
{
    static const char *const LINES[] = {"XADD s MAXLEN 2 3 f v", "XDEL s 1", "EXPIRE s 100"};
    for (size_t i = 0; i < sizeof LINES / sizeof LINES[0]; i++) {
        REQUIRE(node_says(&world, open_three_shards(), "XADD s 1 f v", "1-0"));
        EXPECT(run_between_transactions("XADD s 2 f v", LINES[i]) == 1);
        close_all();
    }
}

TEST(a_cancelled_member_has_no_effect_and_its_follower_goes_on)
{
    const node_id id = open_three_shards();
    struct router *router = world.places[id].node->router;
    isolate(&world, node_of("b"), true);
    struct answer *cancelled = caller_send(&callers[0], "MSET a 1 {b}1 1");
    const struct answer *follower = caller_send(&callers[0], "MSET a 2 {b}2 2");
    const struct answer *other = caller_send(&callers[1], "MSET a 3 {b}3 3");
    world_run_for(&world, 10);
    struct answer *waiting = caller_send(&callers[2], "MSET a 4 {b}4 4");
    REQUIRE(follower->request.state == REQUEST_TRANSACTING);
    router_cancel(router, &cancelled->request);
    router_cancel(router, &waiting->request);
    requests_check(router);
    isolate(&world, node_of("b"), false);
    EXPECT(answer_says(&world, other, "OK") && answer_says(&world, follower, "OK"));
    EXPECT(cancelled->count == 0 && waiting->count == 0);
    EXPECT(node_says(&world, id, "MGET {b}1 {b}2 {b}3 {b}4", "nil 2 3 nil"));
    close_all();
}

TEST(a_node_that_stops_refuses_each_member_once)
{
    const node_id id = open_three_shards();
    isolate(&world, node_of("b"), true);
    for (size_t i = 0; i < CALLER_COUNT; i++) {
        (void)caller_send(&callers[i], "MSET a 1 b 1");
        (void)caller_send(&callers[i], "MSET a 2 b 2");
        world_run_for(&world, i % 2 * 10);
    }
    world_crash(&world, id, 0);
    for (size_t i = 0; i < (size_t)2 * CALLER_COUNT; i++) {
        const struct answer *answer = &callers[i / 2].answers[i % 2];
        EXPECT(answer->count == 1 && answer->request.refused);
    }
    close_all();
}
