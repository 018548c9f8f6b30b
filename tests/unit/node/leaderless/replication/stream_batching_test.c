/* Which peers a write is streamed to and when, and the receipts that confirm it. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/raft/log/group_commit.h"

#include <stdio.h>

#define LINGER_MS      8
#define WRITES         60
#define OPERATIONS_MAX 512

/* What the replicas have sent, by receiver. */
struct traffic {
    size_t stretches[WORLD_NODES_MAX + 1]; /* With writes in them. */
    size_t repairs;
    size_t asking_stretches;
    size_t confirms;
    size_t receipts;
    size_t questions[WORLD_NODES_MAX + 1];
    bool loses_receipts;
};

static struct traffic traffic;
static node_id replicas[3]; /* The first one takes the writes. */

static enum world_verdict count_traffic(struct world *of, const struct world_message *sent)
{
    static struct origin_operation operations[OPERATIONS_MAX];
    (void)of;
    if (world_message_type(sent) != PEER_LEADERLESS) {
        return WORLD_PASS;
    }
    struct reader r = reader_of(bytes_of(sent->body, sent->size));
    (void)read_bytes(&r, PEER_HEADER_SIZE + 8);
    const size_t receipts_before = traffic.receipts;
    while (reader_left(&r) > 0) {
        const size_t size = read_u32(&r);
        (void)read_u32(&r);
        struct leaderless_message message;
        REQUIRE(leaderless_message_decode(read_bytes(&r, size), &message, operations,
                                          OPERATIONS_MAX) == Q_OK);
        traffic.stretches[sent->to] += message.range.count > 0;
        traffic.asking_stretches += message.kind == LEADERLESS_MSG_RANGE && message.asks;
        traffic.repairs += message.kind == LEADERLESS_MSG_ASK && message.record.size > 0;
        traffic.confirms += message.kind == LEADERLESS_MSG_CONFIRM;
        traffic.receipts += message.kind == LEADERLESS_MSG_APPLIED;
        traffic.questions[sent->to] += message.kind == LEADERLESS_MSG_ASK;
    }
    return traffic.loses_receipts && traffic.receipts > receipts_before ? WORLD_DROP : WORLD_PASS;
}

static void lingering(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->linger_ms = LINGER_MS;
}

static void open_cluster(size_t nodes,
                         void (*tweak)(const struct world_place *, struct node_options *))
{
    loose_open_tweaked(nodes, 3, tweak);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    memcpy(replicas, shard->replicas.nodes, sizeof replicas);
    loose_set(replicas[0], LEVEL_ALL, "k", "the clocks are set");
    root_run_for(&world, 200);
    traffic = (struct traffic){0};
    world.judge = count_traffic;
}

/* Returns the simulated milliseconds that it took. */
static uint64_t set(node_id at, enum level level, const char *value)
{
    const uint64_t began_ms = world.now_ms;
    loose_set(at, level, "k", value);
    return world.now_ms - began_ms;
}

static void keep_busy(node_id at)
{
    for (int i = 0; i < WRITES; i++) {
        (void)set(at, LEVEL_QUORUM, "busy");
    }
}

static node_id peer_that(bool is_spare)
{
    const struct node *origin = loose_node(replicas[0]);
    REQUIRE(node_peer_is_spare(origin->leaderless, replicas[1]) !=
            node_peer_is_spare(origin->leaderless, replicas[2]));
    return replicas[node_peer_is_spare(origin->leaderless, replicas[1]) == is_spare ? 1 : 2];
}

TEST(one_peer_gets_each_quorum_write_and_the_other_batches)
{
    for (size_t nodes = 3; nodes <= 5; nodes += 2) {
        open_cluster(nodes, lingering);
        keep_busy(replicas[0]);
        EXPECT(traffic.confirms == 0 && traffic.receipts >= WRITES);
        const size_t count = traffic.stretches[replicas[1]] + traffic.stretches[replicas[2]];
        EXPECT(count > WRITES && count < WRITES + WRITES / 4);
        EXPECT(traffic.questions[replicas[1]] + traffic.questions[replicas[2]] <= WRITES + 1);
        for (node_id at = 1; at <= nodes; at++) {
            char value[16];
            (void)snprintf(value, sizeof value, "at %u", at);
            (void)set(at, LEVEL_QUORUM, value);
            EXPECT(loose_holds(at % (node_id)nodes + 1, LEVEL_QUORUM, "k", value));
        }
        (void)set(replicas[0], LEVEL_QUORUM, "last");
        root_run_for(&world, (uint64_t)2 * LINGER_MS);
        EXPECT(loose_agrees());
        loose_close();
    }
}

TEST(the_spare_peer_takes_over_from_one_whose_disk_stalls)
{
    open_cluster(3, lingering);
    keep_busy(replicas[0]);
    const uint64_t usual_ms = set(replicas[0], LEVEL_QUORUM, "usual");
    const node_id stalled = peer_that(false);
    world.places[stalled].disk_holds = true;
    EXPECT(set(replicas[0], LEVEL_QUORUM, "stalls") <= usual_ms + LINGER_MS);
    EXPECT(peer_that(true) == stalled);
    EXPECT(set(replicas[0], LEVEL_QUORUM, "goes on") <= usual_ms);
    EXPECT(traffic.confirms == 0);
    world.places[stalled].disk_holds = false;
    loose_close();
}

TEST(level_all_does_not_wait_for_the_batch_of_a_spare_peer)
{
    open_cluster(3, lingering);
    const uint64_t usual_ms = set(replicas[0], LEVEL_ALL, "usual");
    for (int i = 0; i < 10; i++) {
        (void)set(replicas[0], LEVEL_QUORUM, "quorum");
        EXPECT(set(replicas[0], LEVEL_ALL, "all") <= usual_ms);
        EXPECT(loose_agrees());
    }
    loose_close();
}

TEST(a_quorum_read_asks_the_peer_that_has_the_latest_writes)
{
    open_cluster(3, lingering);
    for (size_t slow = 1; slow <= 2; slow++) {
        world.places[replicas[slow]].disk_holds = true;
        keep_busy(replicas[0]);
        world.places[replicas[slow]].disk_holds = false;
        REQUIRE(peer_that(true) == replicas[slow]);
        for (int i = 0; i < 10; i++) {
            (void)set(replicas[0], LEVEL_QUORUM, "read");
            EXPECT(loose_holds(replicas[0], LEVEL_QUORUM, "k", "read"));
        }
    }
    EXPECT(traffic.repairs == 0);
    loose_close();
}

TEST(no_receipt_leaves_before_the_write_is_durable)
{
    open_cluster(3, lingering);
    world.places[replicas[1]].disk_holds = true;
    world.places[replicas[2]].disk_holds = true;
    EXPECT(
        loose_is_refused(loose_run(replicas[0], OP_SET, LEVEL_QUORUM, "k", "v"), "OUTCOMEUNKNOWN"));
    EXPECT(traffic.asking_stretches > 0 && traffic.receipts == 0);
    world.places[replicas[1]].disk_holds = false;
    world.places[replicas[2]].disk_holds = false;
    loose_close();
}

TEST(a_write_whose_receipts_are_lost_is_confirmed_by_a_question)
{
    open_cluster(3, lingering);
    traffic.loses_receipts = true;
    (void)set(replicas[0], LEVEL_QUORUM, "v");
    EXPECT(traffic.receipts > 0 && traffic.confirms > 0);
    loose_close();
}

/* The first replica takes no streams for a second, and the second one stamps ahead of it. */
static void fall_behind(void)
{
    struct node *behind = loose_node(replicas[0]);
    struct node *ahead = loose_node(replicas[1]);
    for (size_t i = 1; i <= 2; i++) {
        links_peer(behind->links, replicas[i])->leaderless->resumes_at_ms =
            behind->ctx->now_ms + 1000;
    }
    hlc_observe(&ahead->leaderless->clock.stamps.hlc,
                hlc_from_ms(leaderless_clock_peek_ms(ahead->leaderless) + 400));
}

TEST(a_quorum_write_is_logged_once_and_above_what_a_faster_clock_wrote)
{
    open_cluster(3, lingering);
    const struct leaderless_replica *replica =
        groups_leaderless(loose_node(replicas[0])->groups, loose_shard());
    fall_behind();
    (void)set(replicas[1], LEVEL_QUORUM, "first");
    const raft_index before = replica->last;
    (void)set(replicas[0], LEVEL_QUORUM, "second");
    EXPECT(replica->last == before + 1);
    EXPECT(loose_holds(replicas[2], LEVEL_QUORUM, "k", "second"));
    loose_close();
}

TEST(a_write_is_confirmed_although_a_later_one_has_overtaken_it)
{
    static struct answer slow;
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("slow")};
    for (int adds = 0; adds <= 1; adds++) {
        open_cluster(3, lingering);
        loose_set(replicas[0], LEVEL_ALL, "k", "1");
        world.places[replicas[0]].disk_holds = true;
        struct request request = {
            .op = OP_SET, .level = LEVEL_ALL, .keyspace = loose, .args = args, .arg_count = 2};
        answer_ask(&world, replicas[0], &slow, request, 1000);
        root_run_for(&world, 20);
        if (adds) {
            EXPECT(loose_run(replicas[1], OP_INCRBY, LEVEL_QUORUM, "k", NULL)->kind ==
                   REPLY_INTEGER);
        } else {
            (void)set(replicas[1], LEVEL_QUORUM, "fast");
        }
        world.places[replicas[0]].disk_holds = false;
        answer_wait(&world, &slow);
        EXPECT(slow.item.kind == REPLY_STATUS);
        EXPECT(adds || loose_holds(replicas[0], LEVEL_ALL, "k", "fast"));
        answer_deinit(&slow);
        loose_close();
    }
}

/* More than the receipts of one message. Later writes of the same node are no reason to repeat one.
 */
TEST(concurrent_writes_of_one_key_are_each_logged_once)
{
    static struct answer answers[300];
    const size_t count = sizeof answers / sizeof answers[0];
    open_cluster(3, lingering);
    const struct leaderless_replica *replica =
        groups_leaderless(loose_node(replicas[0])->groups, loose_shard());
    const raft_index before = replica->last;
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_ALL, .keyspace = loose, .args = args, .arg_count = 2};
    for (size_t i = 0; i < count; i++) {
        answer_ask(&world, replicas[0], &answers[i], request, 1000);
    }
    for (size_t i = 0; i < count; i++) {
        answer_wait(&world, &answers[i]);
        EXPECT(answers[i].item.kind == REPLY_STATUS);
        answer_deinit(&answers[i]);
    }
    EXPECT(replica->last == before + count && traffic.confirms == 0);
    loose_close();
}

TEST(weaker_levels_ask_for_no_receipts)
{
    open_cluster(3, lingering);
    (void)set(replicas[0], LEVEL_ONE, "one");
    (void)set(replicas[0], LEVEL_CAUSAL, "causal");
    loose_settle();
    EXPECT(traffic.asking_stretches == 0 && traffic.receipts == 0);
    loose_close();
}

static void ask_set(struct answer *out_answer, const char *key)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("v")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_QUORUM, .keyspace = loose, .args = args, .arg_count = 2};
    answer_ask(&world, replicas[0], out_answer, request, 0);
}

TEST(a_node_that_answers_quorum_writes_gathers_while_further_ones_arrive)
{
    open_cluster(3, lingering);
    struct node *origin = loose_node(replicas[0]);
    static struct answer answers[3];
    ask_set(&answers[0], "a");
    ask_set(&answers[1], "b");
    answer_wait(&world, &answers[1]);
    EXPECT(answers[0].count == 1 && group_commit_holds_log(origin->groups));
    ask_set(&answers[2], "c");
    node_turn(origin);
    EXPECT(group_commit_holds_log(origin->groups));
    node_turn(origin);
    EXPECT(!group_commit_holds_log(origin->groups));
    for (size_t i = 0; i < 3; i++) {
        answer_wait(&world, &answers[i]);
        EXPECT(answer_starts(&answers[i], "OK"));
        answer_deinit(&answers[i]);
    }
    loose_close();
}
