/* A pipeline keeps its order across shards, and pays for that with few commits. */
#define CALLER_COMMANDS_MAX 16

#include "base/os/heap.h"
#include "db/cross_shard/messages.h"
#include "harness/root_world.h"
#include "node/router/cross_shard/stats.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forwarding.h"
#include "node/router/lifecycle.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

static struct world world;
static struct caller caller;

static group_id shard_of(const char *key)
{
    return node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, bytes_of_text(key));
}

static node_id node_of(const char *key)
{
    node_id id = 1;
    while (groups_replica(world.places[id].node->groups, shard_of(key)) == NULL) {
        REQUIRE(++id <= 3);
    }
    return id;
}

/* The keys "a", "b" and "c" are each on one node, and the caller is at that of "c". */
static void open_three_shards(void)
{
    world_prepare(&world, 3);
    world.options.shard_count = 3;
    world.options.replication = 1;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    REQUIRE(node_of("a") != node_of("b") && node_of("b") != node_of("c") &&
            node_of("c") != node_of("a"));
    REQUIRE(node_says(&world, 1, "MSET a 0 b 0 c 0", "OK"));
    world_run_for(&world, 100);
    caller = (struct caller){.world = &world, .node = node_of("c")};
}

static void close_all(void)
{
    caller_close(&caller);
    world_close(&world);
}

/* Sends the commands, which are separated by "; ". */
static void send_all(const char *text)
{
    while (*text != '\0') {
        char command[64];
        const size_t size = strcspn(text, ";");
        (void)snprintf(command, sizeof command, "%.*s", (int)size, text);
        (void)caller_send(&caller, command);
        text += size + (text[size] == ';' ? 2 : 0);
    }
}

/* The replies to all commands so far, separated by "; ". */
static bool replies_are(const char *text)
{
    bool are_same = true;
    for (size_t i = 0; i < caller.count; i++) {
        char reply[64];
        const size_t size = strcspn(text, ";");
        (void)snprintf(reply, sizeof reply, "%.*s", (int)size, text);
        are_same &= answer_says(&world, &caller.answers[i], reply);
        text += size + (text[size] == ';' ? 2 : 0);
    }
    return are_same && *text == '\0';
}

static struct cross_shard_stats stats(void)
{
    return node_cross_shard_stats(world.places[caller.node].node->router);
}

static raft_index entries_in(const char *key)
{
    return groups_replica(world.places[node_of(key)].node->groups, shard_of(key))
        ->raft.log.last_index;
}

/* Takes the first forward of an operation out of the network, or loses the answers of a node. */
static struct {
    enum op op;
    struct world_message *kept;
    node_id silent;
} tap;

static enum world_verdict judge(struct world *unused, const struct world_message *message)
{
    (void)unused;
    const enum peer_message_type type = world_message_type(message);
    const size_t head = PEER_HEADER_SIZE + 16; /* The request follows. */
    if (type == PEER_FORWARD && tap.kept == NULL &&
        request_peek_op(bytes_of(message->body + head, message->size - head)) == tap.op) {
        tap.kept = heap_alloc_raw(sizeof *tap.kept + message->size);
        memcpy(tap.kept, message, sizeof *message + message->size);
        return WORLD_DROP;
    }
    return type == PEER_FORWARD_REPLY && message->from == tap.silent ? WORLD_DROP : WORLD_PASS;
}

static void keep_first(enum op op)
{
    tap.op = op;
    tap.kept = NULL;
    tap.silent = NODE_NONE;
    world.judge = judge;
    for (int ms = 0; tap.kept == NULL; ms++) {
        REQUIRE(ms < 1000);
        world_step(&world);
    }
}

static void deliver_kept(void)
{
    world_post(&world, tap.kept, world.now_ms + 1);
    world_run_for(&world, 20);
    heap_free(tap.kept);
    tap.op = OP_LIMIT - 1;
    tap.kept = NULL;
}

#define COUNTING "INCR a; INCR b; INCR a; INCR c; INCR a; INCR b"
#define COUNTED  "1; 1; 2; 1; 3; 2"

TEST(writes_to_several_shards_commit_as_one_group_without_a_lock_in_the_busiest)
{
    open_three_shards();
    const raft_index home = entries_in("a");
    const raft_index other = entries_in("b");
    send_all(COUNTING "; LPUSH a x");
    EXPECT(replies_are(COUNTED "; WRONGTYPE"));
    EXPECT(stats().groups == 1 && stats().grouped == 7);
    EXPECT(entries_in("a") == home + 1 && entries_in("b") == other + 2);
    EXPECT(node_says(&world, 1, "MGET a b c", "3 2 1"));
    close_all();
}

TEST(a_connection_that_asks_for_order_per_shard_forms_no_group)
{
    open_three_shards();
    caller.pipeline.orders_by_shard = true;
    isolate(&world, node_of("a"), true);
    send_all(COUNTING);
    EXPECT(answer_says(&world, &caller.answers[5], "2") && caller.answers[0].count == 0);
    EXPECT(stats().groups == 0);
    close_all();
}

TEST(no_write_takes_effect_while_an_earlier_one_cannot)
{
    open_three_shards();
    isolate(&world, node_of("b"), true);
    send_all("INCR b; INCR a; INCR c; INCR a; INCR c");
    world_run_for(&world, 3000);
    EXPECT(caller.answers[0].count == 0 && node_says(&world, caller.node, "MGET a c", "0 0"));
    isolate(&world, node_of("b"), false);
    EXPECT(replies_are("1; 1; 1; 2; 2"));
    close_all();
}

/* A transaction across shards has lower limits than a command, and fetches its rows. The shard that
 * is down is the home of the first group, and has no lock to show that. */
TEST(a_command_whose_group_falls_apart_runs_in_its_own_shard)
{
    static const char *const CASES[][2] = {{"INCR a; INCR b; INCR c; INCR b", "1; 1; 1; 2"},
                                           {"INCR a; INCR b; INCR a; INCR c", "1; 1; 2; 1"},
                                           {"INCR a; GETDEL b; INCR c; INCR b", "1; 0; 1; 1"}};
    for (size_t i = 0; i < 3; i++) {
        open_three_shards();
        isolate(&world, node_of("b"), true);
        send_all(CASES[i][0]);
        EXPECT(answer_says(&world, &caller.answers[0], "1"));
        const struct replica *own =
            groups_replica(world.places[node_of("a")].node->groups, shard_of("a"));
        EXPECT(request_peek_op(raft_log_at(&own->raft.log, entries_in("a"))->payload) == OP_INCRBY);
        EXPECT(node_says(&world, caller.node, "GET c", "0"));
        isolate(&world, node_of("b"), false);
        EXPECT(replies_are(CASES[i][1]));
        close_all();
    }
}

TEST(reads_and_pops_share_a_group_with_writes)
{
    open_three_shards();
    send_all("RPUSH {a}l x y; GET b; INCR b; LPOP {a}l; GET b; SET c z; GET c; GETDEL a");
    EXPECT(replies_are("2; 0; 1; x; 1; OK; z; 0"));
    EXPECT(stats().groups == 1 && stats().grouped == 8);
    close_all();
}

/* The ids of all commands have the same time. */
static void send_with_id(const char *command, size_t number)
{
    char id[32];
    (void)snprintf(id, sizeof id, "%llu-%zu", (unsigned long long)WORLD_WALL_MS, number);
    (void)caller_send_with_id(&caller, command, id);
}

static void send_with_ids(void)
{
    static const char *const COMMANDS[] = {"INCR a", "INCR b", "INCR a",
                                           "INCR c", "INCR a", "INCR b"};
    for (size_t i = 0; i < 6; i++) {
        send_with_id(COMMANDS[i], i);
    }
}

TEST(writes_with_request_ids_form_groups_and_run_once)
{
    for (enum on_error mode = ON_ERROR_CONTINUE; mode <= ON_ERROR_STRICT; mode++) {
        open_three_shards();
        caller.pipeline.on_error = mode;
        send_with_ids();
        EXPECT(replies_are(COUNTED));
        send_with_ids();
        EXPECT(replies_are(COUNTED "; " COUNTED));
        EXPECT(stats().groups == 2 && node_says(&world, 1, "MGET a b c", "3 2 1"));
        close_all();
    }
}

/* The id of a write to several keys takes a row of its own, and an entry evicts only a few. */
TEST(a_group_adds_no_more_rows_of_request_ids_than_it_evicts)
{
    open_three_shards();
    send_all("INCR b; INCR c; INCR b");
    for (size_t i = 0; i < 7; i++) {
        send_with_id("DEL {a}x {a}y", i);
    }
    EXPECT(replies_are("1; 1; 2; 0; 0; 0; 0; 0; 0; 0"));
    EXPECT(stats().groups == 1 && stats().grouped == 9);
    close_all();
}

TEST(a_version_that_a_client_sees_belongs_to_one_write)
{
    open_three_shards();
    caller.pipeline.shows_versions = true;
    send_all("SET a 1; SET b 1; SET c 1; SET {a}x 1; SET a 2; SET b 2; SET c 2; SET {a}x 2");
    EXPECT(replies_are("OK; OK; OK; OK; OK; OK; OK; OK") && stats().groups == 2);
    for (size_t i = 0; i < 4; i++) {
        EXPECT(caller.answers[i].request.version.hlc != 0 &&
               caller.answers[i].request.version.hlc < caller.answers[i + 4].request.version.hlc);
    }
    close_all();
}

TEST(a_transaction_that_waited_for_a_group_writes_a_later_version)
{
    open_three_shards();
    caller.pipeline.shows_versions = true;
    send_all("SET a 1; SET b 1; SET c 1; SET {a}x 1");
    keep_first(OP_COMMIT);
    static struct caller other;
    other = (struct caller){.world = &world, .node = node_of("a")};
    const struct answer *write = caller_send(&other, "MSET b 2 {c}x 2");
    world_run_for(&world, 20);
    EXPECT(write->count == 0);
    deliver_kept();
    EXPECT(replies_are("OK; OK; OK; OK") && answer_says(&world, write, "OK"));
    const struct answer *read = caller_send(&other, "GET b");
    EXPECT(answer_says(&world, read, "2"));
    EXPECT(caller.answers[1].request.version.hlc != 0);
    EXPECT(read->request.version.hlc > caller.answers[1].request.version.hlc);
    caller_close(&other);
    close_all();
}

static void ignore_reply(struct node_request *request, struct bytes reply)
{
    (void)request;
    (void)reply;
}

/* Locks the key for a transaction whose coordinator is gone. */
static void abandon_lock(const char *key)
{
    static struct node_request call;
    struct buf head = {0};
    struct buf keys = {0};
    lock_head_write(
        &head,
        &(struct lock_head){.id = {1, 1}, .home = shard_of(key), .round = 1, .patience_ms = 300});
    buf_append_sized(&keys, bytes_of_text(key));
    const struct bytes args[] = {buf_bytes(&head), buf_bytes(&keys)};
    node_request_init(&call, &(struct request){.op = OP_LOCK, .args = args, .arg_count = 2});
    call.done = ignore_reply;
    request_submit(world.places[node_of(key)].node->router, &call, shard_of(key));
    world_run_for(&world, 10);
    buf_deinit(&head);
    buf_deinit(&keys);
}

TEST(a_group_waits_for_a_lock_in_its_home)
{
    open_three_shards();
    abandon_lock("a");
    send_all(COUNTING);
    world_run_for(&world, 200);
    EXPECT(caller.answers[0].count == 0);
    EXPECT(replies_are(COUNTED) && stats().groups == 1);
    close_all();
}

TEST(a_late_copy_of_a_decision_does_not_run_again)
{
    open_three_shards();
    send_all(COUNTING);
    keep_first(OP_DECIDE_COMMANDS);
    EXPECT(replies_are(COUNTED));
    world_run_for(&world, 100);
    deliver_kept();
    EXPECT(node_says(&world, 1, "MGET a b c", "3 2 1"));
    close_all();
}

/* The decision carries the request id of one command, which does not protect the others. */
TEST(a_late_copy_of_a_decision_with_a_request_id_does_not_run_again)
{
    open_three_shards();
    send_all(COUNTING);
    send_with_id("INCR {a}once", 0);
    keep_first(OP_DECIDE_COMMANDS);
    forward_peer_lost(world.places[caller.node].node->router, node_of("a"));
    EXPECT(replies_are(COUNTED "; 1"));
    world_run_for(&world, 100);
    deliver_kept();
    EXPECT(node_says(&world, 1, "MGET a b c {a}once", "3 2 1 1"));
    close_all();
}

TEST(replies_survive_a_lost_answer)
{
    static const enum op STEPS[] = {OP_DECIDE_COMMANDS, OP_COMMIT};
    for (size_t i = 0; i < 2; i++) {
        open_three_shards();
        send_all(COUNTING);
        keep_first(STEPS[i]);
        tap.silent = tap.kept->to;
        deliver_kept();
        tap.silent = NODE_NONE;
        EXPECT(replies_are(COUNTED) && node_says(&world, 1, "MGET a b c", "3 2 1"));
        close_all();
    }
}

TEST(replies_survive_a_commit_that_recovery_has_delivered)
{
    open_three_shards();
    send_all(COUNTING);
    keep_first(OP_COMMIT);
    isolate(&world, caller.node, true);
    world_run_for(&world, 3000);
    EXPECT(node_says(&world, node_of("b"), "GET b", "2") && caller.answers[1].count == 0);
    isolate(&world, caller.node, false);
    EXPECT(replies_are(COUNTED));
    deliver_kept();
    close_all();
}

/* Only "a" is in the home, and its caller leaves while the group waits for a lock. */
TEST(a_home_whose_commands_were_cancelled_does_not_decide_without_a_lock)
{
    open_three_shards();
    send_all("INCR b; INCR c; INCR {b}x; INCR {c}x; INCR a; INCR a");
    keep_first(OP_ACQUIRE);
    const raft_index before = entries_in("a");
    struct router *router = world.places[caller.node].node->router;
    router_cancel(router, &caller.answers[5].request);
    router_cancel(router, &caller.answers[4].request);
    deliver_kept();
    EXPECT(answer_says(&world, &caller.answers[3], "1"));
    const struct replica *home =
        groups_replica(world.places[node_of("a")].node->groups, shard_of("a"));
    for (raft_index i = before + 1; i <= entries_in("a"); i++) {
        EXPECT(request_peek_op(raft_log_at(&home->raft.log, i)->payload) != OP_DECIDE_COMMANDS);
    }
    EXPECT(node_says(&world, 1, "MGET a b c", "0 1 1"));
    close_all();
}

TEST(a_write_behind_a_failed_one_is_refused_and_joins_no_group)
{
    open_three_shards();
    send_all(COUNTING "; GET a");
    caller.answers[4].request.earlier_error = ERROR_BUSY;
    caller.answers[5].request.earlier_error = ERROR_BUSY;
    EXPECT(replies_are("1; 1; 2; 1; BUSY; BUSY; 2"));
    EXPECT(node_says(&world, 1, "MGET a b c", "2 1 1"));
    close_all();
}

/* ---- reads ---- */

TEST(reads_of_several_shards_take_one_round)
{
    open_three_shards();
    send_all("GET a; GET b; GET c");
    EXPECT(replies_are("0; 0; 0")); /* Now the node knows how far the shards have come. */
    world_run_for(&world, 100);
    const uint64_t before = world.places[caller.node].node->ctx->counters.forwarded_total;
    send_all("GET a; GET b; GET c; GET {a}none; GET b");
    EXPECT(world.places[caller.node].node->ctx->counters.forwarded_total == before + 4);
    EXPECT(replies_are("0; 0; 0; 0; 0; 0; nil; 0"));
    EXPECT(world.places[caller.node].node->ctx->counters.forwarded_total == before + 4);
    close_all();
}

static enum world_verdict hold_read_of_a(struct world *unused, const struct world_message *message)
{
    (void)unused;
    if (world_message_type(message) != PEER_FORWARD_ORDERED || message->from != caller.node ||
        message->to != node_of("a") || tap.kept != NULL) {
        return WORLD_PASS;
    }
    tap.kept = heap_alloc_raw(sizeof *tap.kept + message->size);
    memcpy(tap.kept, message, sizeof *message + message->size);
    return WORLD_DROP;
}

/* Another client writes "b" and then "a". Who has seen "a" changed must see "b" changed too. */
TEST(a_read_is_not_older_than_the_read_before_it)
{
    static const char *const CHANGES[][2] = {{"SET a 1", "OK"}, {"DEL a", "1"}};
    for (size_t i = 0; i < 2; i++) {
        open_three_shards();
        send_all("GET a; GET b");
        EXPECT(replies_are("0; 0"));
        tap.kept = NULL;
        world.judge = hold_read_of_a;
        send_all("GET a; GET b");
        world_run_for(&world, 10);
        world.judge = NULL;
        EXPECT(node_says(&world, node_of("b"), "SET b 1", "OK"));
        EXPECT(node_says(&world, node_of("a"), CHANGES[i][0], CHANGES[i][1]));
        deliver_kept();
        EXPECT(replies_are(i == 0 ? "0; 0; 1; 1" : "0; 0; nil; 1"));
        close_all();
    }
}

TEST(a_connection_is_given_up_when_a_write_in_doubt_keeps_it_from_other_shards)
{
    open_three_shards();
    send_all("GET a; INCR a");
    EXPECT(replies_are("0; 1"));
    send_all("INCR a");
    world_turns(&world);
    isolate(&world, node_of("a"), true);
    EXPECT(replies_are("0; 1; OUTCOMEUNKNOWN"));
    send_all("INCR c");
    EXPECT(replies_are("0; 1; OUTCOMEUNKNOWN; CLUSTERDOWN"));
    world_run_for(&world, 100);
    EXPECT(caller.pipeline.is_stuck && node_says(&world, caller.node, "INCR c", "1"));
    close_all();
}

TEST(a_write_in_doubt_does_not_land_after_a_count_of_all_keys)
{
    open_three_shards();
    send_all("MSET {a}new 1 {b}new 1");
    keep_first(OP_DECIDE);
    isolate(&world, node_of("a"), true);
    EXPECT(replies_are("OUTCOMEUNKNOWN"));
    isolate(&world, node_of("a"), false);
    world_run_for(&world, 3000);
    EXPECT(buf_size(&caller.pipeline.doubts) > 0);
    EXPECT(answer_says(&world, caller_submit(&caller, (struct request){.op = OP_DBSIZE}), "3"));
    EXPECT(buf_size(&caller.pipeline.doubts) == 0);
    deliver_kept();
    EXPECT(node_says(&world, 1, "EXISTS {a}new {b}new", "0"));
    close_all();
}
