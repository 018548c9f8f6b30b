/* Data crosses a saturated link about once, and lost data is still sent again. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/links/broadcast.h"
#include "node/links/pieces.h"

#include <stdio.h>

#define KEYS       40
#define VALUE_SIZE ((size_t)50 * 1000)
#define DATA_SIZE  (KEYS * VALUE_SIZE)

static char value[VALUE_SIZE + 1];

/* Each node has one queue for all that it receives. */
static struct network {
    size_t bytes_per_ms;
    size_t received[WORLD_NODES_MAX + 1];
    uint64_t free_at_us[WORLD_NODES_MAX + 1];
} network;

static enum world_verdict enqueue(struct world *of, const struct world_message *message)
{
    uint64_t *free_at_us = &network.free_at_us[message->to];
    *free_at_us = *free_at_us > of->now_ms * 1000 ? *free_at_us : of->now_ms * 1000;
    *free_at_us += message->size * 1000 / network.bytes_per_ms;
    network.received[message->to] += message->size;
    world_post(of, message, *free_at_us / 1000 + 1);
    return WORLD_DROP;
}

static void throttle(size_t bytes_per_ms)
{
    network = (struct network){.bytes_per_ms = bytes_per_ms};
    world.judge = enqueue;
}

static void open_cluster(uint16_t shards)
{
    memset(value, 'v', VALUE_SIZE);
    loose_open(3, 3, shards);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
}

static void keep_log_bytes(uint64_t bytes)
{
    world.options.log_keep_bytes = bytes;
    for (node_id at = 1; at <= 3; at++) {
        loose_node(at)->ctx->options.log_keep_bytes = bytes;
    }
}

/* Runs a GET or a SET on all keys at once, and returns how many succeeded. */
static size_t run_on_all_keys(node_id at, enum op op, enum level level)
{
    static struct answer answers[KEYS];
    for (size_t i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%zu", i);
        const struct bytes args[] = {bytes_of(key, strlen(key)), bytes_of(value, VALUE_SIZE)};
        const struct request request = {.op = op,
                                        .level = level,
                                        .keyspace = loose,
                                        .args = args,
                                        .arg_count = op == OP_SET ? 2 : 1};
        answers[i] = (struct answer){0};
        answer_ask(&world, at, &answers[i], request, 5000);
    }
    size_t successes = 0;
    for (size_t i = 0; i < KEYS; i++) {
        answer_wait(&world, &answers[i]);
        successes += op == OP_SET ? answers[i].item.kind == REPLY_STATUS
                                  : buf_size(&answers[i].reply) > VALUE_SIZE;
        answer_deinit(&answers[i]);
    }
    return successes;
}

static bool has_received_below(node_id at, size_t percent)
{
    print_message("# node %u received %zu %% of the data\n", at,
                  100 * network.received[at] / DATA_SIZE);
    return 100 * network.received[at] < percent * DATA_SIZE;
}

static void write_without_node_3(void)
{
    loose_cut_off(3, true);
    REQUIRE(run_on_all_keys(1, OP_SET, LEVEL_QUORUM) == KEYS);
    root_run_for(&world, 6000); /* Queued pieces are given up by then. */
}

static bool node_3_catches_up(size_t bytes_per_ms)
{
    throttle(bytes_per_ms);
    loose_cut_off(3, false);
    root_run_for(&world, 2000 + 2 * DATA_SIZE / bytes_per_ms);
    return has_received_below(3, 150) && run_on_all_keys(3, OP_GET, LEVEL_ONE) == KEYS;
}

TEST(writes_are_streamed_once)
{
    open_cluster(8);
    keep_log_bytes(8 * DATA_SIZE);
    throttle(4000);
    EXPECT(run_on_all_keys(1, OP_SET, LEVEL_ALL) == KEYS);
    EXPECT(has_received_below(2, 125));
    loose_close();
}

TEST(delayed_reads_do_not_fetch_values_that_the_node_has)
{
    open_cluster(1);
    REQUIRE(run_on_all_keys(1, OP_SET, LEVEL_ALL) == KEYS);
    throttle(4000);
    network.free_at_us[1] = (world.now_ms + 300) * 1000;
    EXPECT(run_on_all_keys(1, OP_GET, LEVEL_QUORUM) == KEYS);
    EXPECT(has_received_below(1, 25));
    loose_close();
}

TEST(the_writes_of_a_dead_node_are_relayed_once)
{
    open_cluster(1);
    keep_log_bytes(8 * DATA_SIZE);
    write_without_node_3();
    world_crash(&world, 1, 0);
    EXPECT(node_3_catches_up(2000));
    loose_close();
}

TEST(the_pages_of_a_state_transfer_are_sent_once)
{
    open_cluster(8);
    keep_log_bytes(1000);
    write_without_node_3();
    EXPECT(node_3_catches_up(1000));
    loose_close();
}

TEST(the_pieces_of_a_large_message_are_sent_once)
{
    open_cluster(1);
    keep_log_bytes(1000);
    pieces_set_limit(loose_node(1)->links, 3 * VALUE_SIZE);
    pieces_set_limit(loose_node(2)->links, 3 * VALUE_SIZE);
    write_without_node_3();
    EXPECT(node_3_catches_up(300));
    loose_close();
}

TEST(the_chunks_of_a_snapshot_are_sent_once)
{
    memset(value, 'v', VALUE_SIZE);
    world_open(&world, 3);
    keep_log_bytes(VALUE_SIZE);
    const node_id leader = world_settle(&world);
    const node_id follower = world_other(&world, leader, leader);
    loose_cut_off(follower, true);
    for (size_t i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%zu", i);
        answer_set(&world, leader, &answer, key, value);
        answer_wait(&world, &answer);
    }
    world_run_for(&world, 3000);
    const struct raft *leading = node_raft(loose_node(leader)->groups, GROUP_FIRST);
    const raft_index start = leading->log.start_index;
    REQUIRE(start > KEYS / 2);
    throttle(600);
    loose_cut_off(follower, false);
    world_run_for(&world, 7000);
    EXPECT(has_received_below(follower, 125));
    EXPECT(node_raft(loose_node(follower)->groups, GROUP_FIRST)->applied_index >= start);
    loose_close();
}

static void ignore_answer(struct broadcast *broadcast, struct bytes reply)
{
    (void)broadcast;
    (void)reply;
}

static void require_all_answered(struct broadcast *broadcast)
{
    REQUIRE(broadcast->silent == NODE_NONE && broadcast->disconnected == NODE_NONE);
}

TEST(a_large_broadcast_is_sent_once)
{
    static const uint8_t message[DATA_SIZE];
    struct broadcast broadcast = {.answered = ignore_answer, .done = require_all_answered};
    open_cluster(1);
    throttle(5000);
    links_broadcast(loose_node(1)->links, &broadcast, bytes_of(message, sizeof message));
    root_run_for(&world, 2000);
    EXPECT(has_received_below(2, 125));
    loose_close();
}

static uint64_t loses_until_ms;
static bool loses_echoes;

static enum world_verdict lose(struct world *of, const struct world_message *message)
{
    const bool is_lost = (message->size > VALUE_SIZE && of->now_ms < loses_until_ms) ||
                         (loses_echoes && world_message_type(message) == PEER_ECHO);
    return is_lost ? WORLD_DROP : WORLD_PASS;
}

/* Returns the simulated time that the writes take when their first transmission is lost. */
static uint64_t write_through_loss(bool with_echoes)
{
    open_cluster(1);
    keep_log_bytes(8 * DATA_SIZE);
    const uint64_t began_ms = world.now_ms;
    loses_until_ms = began_ms + 50;
    loses_echoes = with_echoes;
    world.judge = lose;
    REQUIRE(run_on_all_keys(1, OP_SET, LEVEL_ALL) == KEYS);
    const uint64_t took_ms = world.now_ms - began_ms;
    loose_close();
    return took_ms;
}

TEST(lost_writes_are_sent_again_after_an_echo)
{
    EXPECT(write_through_loss(false) < 300);
}

TEST(lost_writes_are_sent_again_even_if_no_echo_returns)
{
    EXPECT(write_through_loss(true) < 4000);
}
