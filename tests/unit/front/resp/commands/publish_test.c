/* Pub/sub, MONITOR and the figures of INFO through sessions, on a fake node. */
#include "db/pubsub/logged_messages.h"
#include "front/pubsub/channels.h"
#include "front/pubsub/inbox.h"
#include "front/resp/reply_queue.h"
#include "front/stats/metrics.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

static struct bench *open_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    return bench;
}

/* Compares and takes a session's output; a space in `wanted` stands for a line end. */
static bool has_got(struct session *session, const char *wanted)
{
    struct buf flat = {0};
    const struct bytes all = buf_bytes(session_output(session));
    for (size_t i = 0; i + 2 < all.size; i++) {
        if (all.data[i] != '\r') {
            buf_append_uint(&flat, all.data[i] == '\n' ? ' ' : all.data[i], 1);
        }
    }
    const bool is_same = bytes_equal(buf_bytes(&flat), bytes_of_text(wanted));
    if (!is_same) {
        print_message("got: %.*s\n", (int)buf_size(&flat), (const char *)buf_bytes(&flat).data);
    }
    buf_deinit(&flat);
    buf_clear(session_output(session));
    return is_same;
}

static void send_line(struct session *session, const char *line)
{
    const size_t size = strlen(line);
    uint8_t *room = session_input_reserve(session, size + 1);
    memcpy(room, bytes_of_text(line).data, size);
    room[size] = '\n';
    session_input_added(session, size + 1);
}

static bool says(struct session *session, const char *line, const char *wanted)
{
    send_line(session, line);
    return has_got(session, wanted);
}

static bool mentions(struct session *session, const char *line, const char *part)
{
    send_line(session, line);
    const struct bytes got = buf_bytes(session_output(session));
    const bool is_so = memmem(got.data, got.size, part, strlen(part)) != NULL;
    buf_clear(session_output(session));
    return is_so;
}

TEST(channels_patterns_and_shard_channels_are_apart)
{
    struct bench *bench = open_bench();
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(says(other, "subscribe a a", "*3 $9 subscribe $1 a :1 *3 $9 subscribe $1 a :1"));
    EXPECT(says(other, "psubscribe ?", "*3 $10 psubscribe $1 ? :2"));
    EXPECT(says(other, "ssubscribe a", "*3 $10 ssubscribe $1 a :1"));
    EXPECT(says(bench->session, "publish a x\nspublish a y\npublish ab z", ":2 :1 :0"));
    EXPECT(has_got(other, "*3 $7 message $1 a $1 x *4 $8 pmessage $1 ? $1 a $1 x "
                          "*3 $8 smessage $1 a $1 y"));
    EXPECT(says(bench->session, "pubsub numsub a b\npubsub numpat", "*4 $1 a :1 $1 b :0 :1"));
    EXPECT(says(bench->session, "pubsub shardchannels\npubsub channels b*", "*1 $1 a *0"));
    EXPECT(mentions(bench->session, "client list type pubsub", "flags=P sub=1 psub=1 ssub=1"));
    EXPECT(says(other, "unsubscribe", "*3 $11 unsubscribe $1 a :1"));
    EXPECT(says(other, "reset", "+RESET") && bench->front.channels == NULL);
    EXPECT(says(other, "client reply off\nsunsubscribe", "*3 $12 sunsubscribe $-1 :0"));
    session_free(other);
    bench_free(bench);
}

TEST(answers_of_other_nodes_are_added_and_names_are_listed_once)
{
    struct bench *bench = open_bench();
    bench->node.has_slow_peer = true;
    EXPECT(mentions(bench->session, "hello 3\nsubscribe b", ">3\r\n$9\r\nsubscribe"));
    EXPECT(says(bench->session, "publish b x", ">3 $7 message $1 b $1 x"));
    EXPECT(says(bench->session, "publish b y", ""));
    fake_end_broadcast(&bench->node, bytes_of("\2\0\0\0\0\0\0\0", 8));
    EXPECT(mentions(bench->session, "pubsub channels", ":3\r\n-BUSY "));
    fake_end_broadcast(&bench->node, bytes_of("\0\1\0\0\0b\1\0\0\0a", 11));
    EXPECT(has_got(bench->session, "*2 $1 a $1 b"));
    EXPECT(says(bench->session, "pubsub numpat", ""));
    fake_end_broadcast(&bench->node, bytes_of("\1", 1));
    EXPECT(mentions(bench->session, "publish b z", "-TOOBIG "));
    bench_free(bench); /* With a broadcast under way. */
}

TEST(a_node_without_a_map_refuses_what_needs_the_other_nodes)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(mentions(bench->session, "publish a x", "-CLUSTERDOWN the cluster has not formed"));
    EXPECT(mentions(bench->session, "move k 1", "-CLUSTERDOWN the cluster has not formed"));
    EXPECT(mentions(bench->session, "q.import", "-CLUSTERDOWN the cluster has not formed"));
    EXPECT(bench->node.submitted == 0 && bench->node.changes_asked == 0);
    bench_free(bench);
}

TEST(a_publish_waits_for_the_earlier_writes_of_its_connection)
{
    struct bench *bench = open_bench();
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(mentions(other, "subscribe a", ":1"));
    EXPECT(says(bench->session, "set k v\npublish a x", "") && has_got(other, ""));
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(has_got(bench->session, "+OK :1") && has_got(other, "*3 $7 message $1 a $1 x"));
    session_free(other);
    bench_free(bench);
}

/* Records the channels of the announcements that pass it on their way to the front end. */
struct tap {
    broadcast_receiver_fn receive;
    void *receiver;
    char channels[8];
};

static void tap_receive(void *context, struct bytes message, size_t room, struct buf *answer)
{
    struct tap *tap = context;
    struct reader r = reader_of(message);
    struct publication publication;
    REQUIRE(read_u8(&r) == ANNOUNCEMENT_TAG);
    (void)log_position_read(&r);
    REQUIRE(publication_decode(read_bytes(&r, reader_left(&r)), &publication));
    REQUIRE(publication.message.size == 0); /* Subscribers get it from the log. */
    tap->channels[strlen(tap->channels)] = (char)publication.channel.data[0];
    tap->receive(tap->receiver, message, room, answer);
}

static void tap_install(struct tap *tap, struct fake_node *node)
{
    *tap = (struct tap){.receive = node->receive, .receiver = node->receiver};
    node->receive = tap_receive;
    node->receiver = tap;
}

static void reply_publication(struct buf *reply, const char *channel)
{
    struct buf encoded = {0};
    publication_encode(
        &(struct publication){.channel = bytes_of_text(channel), .message = bytes_of_text("m")},
        &encoded);
    reply_write(reply,
                (struct reply_item){.kind = REPLY_PUBLICATION, .bytes = buf_bytes(&encoded)});
    buf_deinit(&encoded);
}

TEST(publications_in_a_committed_reply_are_announced_and_replaced_by_their_counts)
{
    struct bench *bench = open_bench();
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(mentions(other, "subscribe x y", ":2"));
    struct tap tap;
    tap_install(&tap, &bench->node);
    EXPECT(says(bench->session, "multi\nget k\nget k\nexec", "+OK +QUEUED +QUEUED"));
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_write(&reply, (struct reply_item){.kind = REPLY_PUBLISHING, .integer = 1});
    reply_publication(&reply, "x");
    reply_bulk(&reply, bytes_of_text("result"));
    reply_publication(&reply, "y");
    fake_answer(&bench->node, 0, &reply);
    EXPECT(has_got(bench->session, "*2 $6 result :1"));
    EXPECT(strcmp(tap.channels, "xy") == 0);
    buf_deinit(&reply);
    session_free(other);
    bench_free(bench);
}

static void answer_exec(struct bench *bench, size_t index, const char *channel)
{
    struct buf reply = {0};
    reply_array(&reply, 1);
    reply_publication(&reply, channel);
    fake_answer(&bench->node, index, &reply);
    buf_deinit(&reply);
}

TEST(pipelined_transactions_publish_in_the_order_sent_whatever_the_order_of_their_replies)
{
    struct bench *bench = open_bench();
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(mentions(other, "subscribe x y", ":2"));
    struct tap tap;
    tap_install(&tap, &bench->node);
    send_line(bench->session, "set k v");
    for (size_t i = 0; i < 4; i++) {
        send_line(bench->session, "multi\nget k\nexec");
    }
    answer_exec(bench, 4, "z");
    answer_exec(bench, 2, "y");
    answer_exec(bench, 1, "x");
    EXPECT(strcmp(tap.channels, "") == 0);
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(strcmp(tap.channels, "xy") == 0);
    EXPECT(has_got(bench->session, "+OK +OK +QUEUED *1 :1 +OK +QUEUED *1 :1 +OK +QUEUED"));
    session_free(other);
    bench_free(bench); /* With a message that still waits. */
}

TEST(a_subscriber_that_does_not_read_is_closed_and_no_longer_counted)
{
    struct bench *bench = open_bench();
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(mentions(other, "subscribe a", ":1"));
    const size_t size = PUSH_OUTPUT_MAX - 50; /* With its frame, just below the limit. */
    uint8_t *message = heap_alloc(size);
    const struct publication large = {.channel = bytes_of_text("a"),
                                      .message = bytes_of(message, size)};
    EXPECT(channels_deliver(&bench->front, &large) == 1);
    heap_free(message);
    EXPECT(says(bench->session, "publish a x\npublish a y", ":1 :0"));
    EXPECT(session_wants_close(other) && session_memory(other) < 4096);
    session_free(other);
    bench_free(bench);
}

TEST(thousands_of_channels_come_and_go)
{
    struct bench *bench = open_bench();
    char line[64];
    for (size_t i = 0; i < 6000; i++) {
        (void)snprintf(line, sizeof line, "%ssubscribe c%zu", i < 3000 ? "" : "un", i % 3000);
        char count[16];
        (void)snprintf(count, sizeof count, ":%zu\r\n", i < 3000 ? i + 1 : 5999 - i);
        EXPECT(mentions(bench->session, line, count));
    }
    EXPECT(bench->front.channels == NULL);
    bench_free(bench);
}

TEST(monitor_quotes_arguments_and_shows_no_credentials)
{
    struct bench *bench = open_bench();
    struct session *monitor = bench_session(bench, SESSION_RESP);
    EXPECT(says(monitor, "monitor\nping", "+OK +PONG"));
    send_line(bench->session, "echo \"a\\\"\\r\\n\\xff\"\nauth u secret\nhello 2 auth u secret");
    send_line(bench->session, "acl setuser u >secret\nauht secret\nq.with auth secret");
    EXPECT(has_got(monitor,
                   "+1700000000.123000 [0 127.0.0.1:5000] \"echo\" \"a\\\"\\r\\n\\xff\" "
                   "+1700000000.123000 [0 127.0.0.1:5000] \"auth\" \"(redacted)\" \"(redacted)\" "
                   "+1700000000.123000 [0 127.0.0.1:5000] \"hello\" \"2\" \"auth\" "
                   "\"(redacted)\" \"(redacted)\""));
    buf_clear(session_output(bench->session));
    EXPECT(says(bench->session, "client kill type pubsub\nclient kill type normal", ":0 :1"));
    EXPECT(session_wants_close(monitor) && !session_wants_close(bench->session));
    session_free(monitor);
    bench_free(bench);
}

static uint64_t ticking_us(void)
{
    static uint64_t now_us;
    return now_us += 5000;
}

TEST(info_counts_calls_failures_and_rejections_until_they_are_reset)
{
    struct bench *bench = open_bench();
    struct session *session = bench->session;
    bench->front.metrics = heap_alloc(sizeof *bench->front.metrics);
    bench->front.metrics->now_us = ticking_us;
    send_line(session, "config set latency-monitor-threshold 5\nget\nnosuch\nget k");
    struct buf reply = {0};
    reply_error(&reply, "WRONGTYPE", "no");
    fake_answer(&bench->node, 0, &reply);
    buf_deinit(&reply);
    EXPECT(mentions(session, "info commandstats",
                    "cmdstat_get:calls=1,usec=5000,usec_per_call=5000.00,rejected_calls=1,"
                    "failed_calls=1\r\n"));
    EXPECT(mentions(session, "info commandstats", "cmdstat_config|set:calls=1,"));
    EXPECT(mentions(session, "info errorstats",
                    "errorstat_ERR:count=2\r\nerrorstat_WRONGTYPE:count=1"));
    EXPECT(says(session, "latency latest", "*1 *4 $7 command :1700000000 :5 :5"));
    EXPECT(says(session, "latency reset\nlatency latest", ":1 *0"));
    EXPECT(mentions(session, "config resetstat\ninfo stats", "total_error_replies:0\r\n"));
    heap_free(bench->front.metrics);
    bench_free(bench);
}

TEST(info_has_the_counts_of_keyspaces_that_answer_and_a_flush_holds_later_commands)
{
    struct bench *bench = open_bench();
    (void)fake_keyspace(&bench->node, 1, "other");
    EXPECT(says(bench->session, "info", ""));
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_integer(&reply, 7);
    reply_integer(&reply, 3);
    fake_answer(&bench->node, 0, &reply);
    buf_clear(&reply);
    reply_error(&reply, "CLUSTERDOWN", "no");
    fake_answer(&bench->node, 1, &reply);
    EXPECT(mentions(bench->session, "", "# Keyspace\r\ndb0:keys=7,expires=3\r\ndb0:name=default,"));
    fake_keyspace(&bench->node, 2, "loose")->engine = CLUSTER_ENGINE_LEADERLESS;
    EXPECT(says(bench->session, "flushall x\nflushall async\nget k", "-ERR syntax error"));
    fake_answer_status(&bench->node, 2, "OK");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 4 && bench->node.requests[3].copy.keyspace == 3);
    fake_answer(&bench->node, 3, &reply);
    EXPECT(mentions(bench->session, "", "-OUTCOMEUNKNOWN - only some keys were removed"));
    EXPECT(bench->node.submitted == 5);
    buf_deinit(&reply);
    bench_free(bench);
}

TEST(keys_lets_others_run_between_pages_that_are_answered_at_once)
{
    struct bench *bench = open_bench();
    struct buf page = {0};
    reply_array(&page, 2);
    reply_bulk(&page, bytes_of_text("7"));
    reply_array(&page, 0);
    bench->node.reply_at_once = &page;
    EXPECT(says(bench->session, "keys a*", ""));
    for (size_t pages = 1; pages < 1500; pages++) {
        EXPECT(bench->node.submitted == pages && session_is_full(bench->session));
        session_resume(bench->session);
    }
    EXPECT(has_got(bench->session, ""));
    buf_deinit(&page);
    bench_free(bench);
}

TEST(a_queued_flush_reaches_only_the_selected_keyspace_and_all_of_it)
{
    struct bench *bench = open_bench();
    bench->node.keyspaces[0].shard_count = 1;
    struct cluster_keyspace *other = fake_keyspace(&bench->node, 1, "other");
    other->shard_count = 1;
    EXPECT(says(bench->session, "watch w", ""));
    struct buf versions = {0};
    reply_array(&versions, 1);
    reply_integer(&versions, 7);
    fake_answer(&bench->node, 0, &versions);
    buf_deinit(&versions);
    EXPECT(mentions(bench->session, "select 1\nmulti\nflushdb", "-CROSSSLOT "));
    EXPECT(mentions(bench->session, "exec", "-EXECABORT "));
    EXPECT(says(bench->session, "multi\nflushdb", "+OK +QUEUED"));
    other->shard_count = 2;
    EXPECT(mentions(bench->session, "exec", "-EXECABORT ") && bench->node.submitted == 1);
    bench_free(bench);
}

TEST(flushall_is_one_request_and_no_part_of_a_transaction_beside_a_leaderless_keyspace)
{
    struct bench *bench = open_bench();
    struct cluster_keyspace *other = fake_keyspace(&bench->node, 1, "db1");
    EXPECT(says(bench->session, "flushall", ""));
    EXPECT(bench->node.submitted == 1 && bench->node.requests[0].request->flushes_all);
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(says(bench->session, "", "+OK"));
    other->engine = CLUSTER_ENGINE_LEADERLESS;
    EXPECT(mentions(bench->session, "multi\nflushall\nexec", "-EXECABORT "));
    EXPECT(bench->node.submitted == 1);
    bench_free(bench);
}
