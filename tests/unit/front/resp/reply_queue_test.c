/* Replies, pushes and drops on one connection, with a fake node. */
#include "db/pubsub/publication.h"
#include "front/pubsub/channels.h"
#include "front/resp/reply_queue.h"
#include "unit/front/fake_node.h"

#define MESSAGE "3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n"

static struct bench *subscribed_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    bench_send(bench, "hello 3\r\nsubscribe news\r\n");
    buf_clear(session_output(bench->session));
    return bench;
}

static uint64_t publish(struct bench *bench, struct bytes message)
{
    return channels_deliver(
        &bench->front, &(struct publication){.channel = bytes_of_text("news"), .message = message});
}

static void drop(struct bench *bench)
{
    channels_disconnect_receivers(&bench->front,
                                  &(struct publication){.channel = bytes_of_text("news")});
}

static void turn_after(struct bench *bench, uint64_t ms)
{
    drops_turn(&bench->front, fake_monotonic_ms(NULL) + ms);
}

/* Publishes until the subscriber is dropped. Returns the messages that it has taken. */
static size_t flood(struct bench *bench)
{
    const size_t size = PUSH_OUTPUT_MAX / 4;
    uint8_t *message = heap_alloc(size);
    size_t count = 0;
    while (count < 10 && publish(bench, bytes_of(message, size)) == 1) {
        count++;
    }
    heap_free(message);
    return count;
}

TEST(a_dropped_subscriber_gets_its_replies_in_order_and_nothing_else)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "get a\r\nget b\r\n");
    drop(bench);
    drop(bench);
    bench_send(bench, "get c\r\n");
    EXPECT(publish(bench, bytes_of_text("x")) == 0);
    turn_after(bench, 0);
    fake_answer_text(&bench->node, 1, "b");
    EXPECT(bench_got(bench, "") && !session_wants_close(bench->session));
    fake_answer_text(&bench->node, 0, "a");
    EXPECT(bench_got(bench, "$1\r\na\r\n$1\r\nb\r\n") && session_wants_close(bench->session));
    EXPECT(bench->node.submitted == 2 && bench->front.drops.counts[DROP_LATE_MESSAGE] == 1);
    bench_free(bench);
}

TEST(the_replies_end_before_the_first_command_that_stays_unanswered)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "get a\r\nget b\r\nget c\r\n");
    drop(bench);
    EXPECT(drops_deadline(&bench->front) == 0);
    fake_answer_text(&bench->node, 0, "a");
    fake_answer_text(&bench->node, 2, "c");
    turn_after(bench, DROP_GRACE_MS - 1);
    EXPECT(!session_wants_close(bench->session));
    EXPECT(drops_deadline(&bench->front) == fake_monotonic_ms(NULL) + DROP_GRACE_MS);
    turn_after(bench, DROP_GRACE_MS);
    EXPECT(bench_got(bench, "$1\r\na\r\n") && session_wants_close(bench->session));
    EXPECT(drops_deadline(&bench->front) == UINT64_MAX);
    bench_free(bench);
}

TEST(a_pop_that_blocks_before_or_after_the_drop_is_cancelled)
{
    for (int blocks_first = 0; blocks_first <= 1; blocks_first++) {
        struct bench *bench = subscribed_bench();
        bench_send(bench, "blpop list 0\r\nping\r\n");
        REQUIRE(bench->node.submitted == 1);
        struct node_request *pop = bench->node.requests[0].request;
        if (blocks_first) {
            pop->blocked(pop);
        }
        drop(bench);
        turn_after(bench, 0);
        if (!blocks_first) {
            pop->blocked(pop);
        }
        session_resume(bench->session);
        EXPECT(bench_got(bench, "") && session_wants_close(bench->session));
        EXPECT(bench->node.cancelled == 1 && bench->front.blocked_clients == 0);
        bench_free(bench);
    }
}

TEST(a_pop_that_commits_during_the_drop_is_answered)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "brpoplpush list list 0\r\n");
    drop(bench);
    turn_after(bench, 0);
    fake_answer_text(&bench->node, 0, "job");
    EXPECT(bench_got(bench, "$3\r\njob\r\n") && session_wants_close(bench->session));
    bench_free(bench);
}

TEST(a_slow_reader_loses_only_the_pushes_behind_its_last_reply)
{
    struct bench *bench = subscribed_bench();
    EXPECT(publish(bench, bytes_of_text("x")) == 1);
    bench_send(bench, "get a\r\n");
    fake_answer_text(&bench->node, 0, "a");
    EXPECT(flood(bench) == 4);
    EXPECT(session_wants_close(bench->session) && session_memory(bench->session) < 4096);
    EXPECT(bench_got(bench, ">" MESSAGE "$1\r\na\r\n"));
    EXPECT(bench->front.drops.counts[DROP_SLOW_READER] == 1);
    bench_free(bench);
}

TEST(a_slow_reader_with_a_command_in_flight_skips_no_reply)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "get a\r\nget b\r\n");
    fake_answer_text(&bench->node, 0, "a");
    EXPECT(flood(bench) == 4);
    fake_answer_text(&bench->node, 1, "b");
    struct buf *output = session_output(bench->session);
    REQUIRE(bytes_starts_with(buf_bytes(output), "$1\r\na\r\n>3\r\n"));
    buf_trim(output, buf_size(output) - 9);
    EXPECT(bench_got(bench, "\r\n$1\r\nb\r\n") && session_wants_close(bench->session));
    bench_free(bench);
}

TEST(a_message_is_no_array_before_hello_2_is_answered)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "get a\r\nhello 2\r\n");
    EXPECT(publish(bench, bytes_of_text("x")) == 1 && bench_got(bench, ">" MESSAGE));
    fake_answer_text(&bench->node, 0, "a");
    session_resume(bench->session);
    EXPECT(bytes_starts_with(buf_bytes(session_output(bench->session)), "$1\r\na\r\n*14\r\n"));
    buf_clear(session_output(bench->session));
    EXPECT(publish(bench, bytes_of_text("x")) == 1 && bench_got(bench, "*" MESSAGE));
    bench_free(bench);
}

TEST(refused_input_is_answered_after_the_pending_commands)
{
    struct bench *bench = subscribed_bench();
    bench_send(bench, "get a\r\n");
    session_refuse_input(bench->session, bytes_of_text("-ERR too long\r\n"));
    fake_answer_text(&bench->node, 0, "a");
    EXPECT(bench_got(bench, "$1\r\na\r\n-ERR too long\r\n") && session_wants_close(bench->session));
    bench_free(bench);
}
