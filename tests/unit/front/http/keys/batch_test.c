/* front/http/keys/batch: operations from JSON to requests, in their order, and their results.
 */
#include "db/transaction.h"
#include "front/http/keys/batch.h"
#include "front/resp/commands/pause.h"
#include "front/stats/command_stats.h"
#include "unit/front/http_bench.h"

static void post(struct bench *bench, const char *target, const char *head, const char *body)
{
    char line[200];
    char more[4000];
    (void)snprintf(line, sizeof line, "POST %s", target);
    (void)snprintf(more, sizeof more,
                   "Content-Type: application/json\r\n%sContent-Length: %zu\r\n\r\n%s", head,
                   strlen(body), body);
    ask(bench, line, more);
}

static bool is(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of_text(text));
}

TEST(operations_become_requests_and_their_replies_results)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct fake_node *node = &bench->node;
    post(bench, "/v1/default", "",
         "[{\"op\":\"put\",\"key\":\"a%20b\",\"value\":\"\\u00e4\\u0000\",\"ttl\":50},"
         "{\"op\":\"append\",\"key\":\"c\",\"value_base64\":\"/w==\"},"
         "{\"op\":\"increment\",\"key\":\"n\",\"by\":-2,\"if_match\":\"17.0\"},"
         "{\"op\":\"delete\",\"key\":\"d\",\"if_none_match\":\"*\"}]");
    REQUIRE(node->submitted == 4);
    const struct request *put = &node->requests[0].copy;
    EXPECT(put->op == OP_SET && is(put->args[0], "a b") && put->a == 50);
    EXPECT(put->flags == (REQUEST_EXPIRES | REQUEST_SAY_VERSION));
    EXPECT(bytes_equal(put->args[1], bytes_of("\xc3\xa4\0", 3)));
    EXPECT(is(node->requests[1].copy.args[1], "\xff") && node->requests[1].copy.op == OP_APPEND);
    EXPECT(node->requests[2].copy.a == -2 && node->requests[2].copy.b == 17);
    EXPECT(node->requests[3].copy.arg_count == 1 && node->requests[3].copy.b == VERSION_NONE);
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_integer(&reply, 7);
    reply_integer(&reply, 31);
    fake_answer(node, 2, &reply); /* They may end in any order. */
    fake_answer(node, 1, &reply);
    buf_clear(&reply);
    reply_array(&reply, 2);
    reply_nil(&reply);
    reply_integer(&reply, 33);
    fake_answer(node, 3, &reply);
    EXPECT(bench_got(bench, ""));
    buf_clear(&reply);
    reply_error(&reply, "BUSY", "too \"many\"");
    fake_answer(node, 0, &reply);
    buf_deinit(&reply);
    EXPECT(answered(
        bench, 200,
        "{\"results\":[{\"status\":503,\"error\":\"busy\",\"message\":\"nothing was done; try "
        "again, more slowly\",\"detail\":\"BUSY too \\\"many\\\"\"},"
        "{\"status\":200,\"version\":\"31.0\",\"size\":7},"
        "{\"status\":200,\"version\":\"31.0\",\"number\":7},"
        "{\"status\":412,\"error\":\"condition_failed\",\"message\":\"the key has another version; "
        "nothing was done\",\"detail\":\"33.0\"}]}\n"));
    bench_free(bench);
}

/* As with pipelined commands: a read sees the writes in front of it. */
TEST(reads_wait_for_writes_and_writes_for_reads)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->session->pipeline.orders_by_shard = true; /* Reads and writes then take turns. */
    struct fake_node *node = &bench->node;
    post(bench, "/v1/default?level=linearizable", "Idempotency-Key: 1700000000000-x\r\n",
         "{\"operations\":[{\"op\":\"put\",\"key\":\"a\",\"value\":\"1\"},"
         "{\"op\":\"put\",\"key\":\"b\",\"value\":\"2\"},{\"op\":\"get\",\"key\":\"a\"},"
         "{\"op\":\"delete\",\"key\":\"a\"}]}");
    EXPECT(node->submitted == 2);
    EXPECT(is(node->requests[0].copy.request_id, "1700000000000-x_0"));
    EXPECT(is(node->requests[1].copy.request_id, "1700000000000-x_1"));
    fake_answer_status(node, 0, "OK");
    EXPECT(node->submitted == 2);
    fake_answer_status(node, 1, "OK");
    EXPECT(node->submitted == 3 && node->requests[2].copy.op == OP_GET);
    EXPECT(node->requests[2].copy.request_id.size == 0);
    fake_answer_text(node, 2, "\xff");
    EXPECT(node->submitted == 4);
    fake_answer_status(node, 3, "OK");
    EXPECT(answered(bench, 200, "{\"status\":200,\"value_base64\":\"/w==\"}"));
    bench_free(bench);
}

TEST(a_batch_whose_client_is_gone_is_cancelled)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    post(bench, "/v1/default", "",
         "[{\"op\":\"get\",\"key\":\"a\"},{\"op\":\"get\",\"key\":\"b\"}]");
    EXPECT(bench->node.submitted == 2);
    fake_answer_text(&bench->node, 0, "x");
    session_free(bench->session);
    EXPECT(bench->node.cancelled == 1);
    bench->session = bench_session(bench, SESSION_HTTP);
    bench_free(bench);
}

static uint64_t read_clock(void *context)
{
    return *(const uint64_t *)context;
}

/* A write that begins later than its client waits could undo what that has written since. */
TEST(a_batch_has_one_time_for_all_its_operations)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->session->pipeline.orders_by_shard = true; /* Reads and writes then take turns. */
    struct fake_node *node = &bench->node;
    uint64_t now_ms = 1000;
    bench->env =
        (struct env){.monotonic_ms = read_clock, .wall_ms = bench->env.wall_ms, .context = &now_ms};
    struct buf body = {0};
    buf_append_text(&body, "[{\"op\":\"delete\",\"key\":\"a\"},{\"op\":\"get\",\"key\":\"b\"},");
    buf_append_text(&body, "{\"op\":\"delete\",\"key\":\"c\"}");
    buf_append(&body, bytes_of("]", 2));
    post(bench, "/v1/default?wait=500", "", (const char *)buf_bytes(&body).data);
    REQUIRE(node->submitted == 1 && node->requests[0].request->timeout_ms == 500);
    now_ms += 400;
    fake_answer_status(node, 0, "OK");
    REQUIRE(node->submitted == 2 && node->requests[1].request->timeout_ms == 100);
    now_ms += 100;
    fake_answer_text(node, 1, "x");
    EXPECT(node->submitted == 2);
    EXPECT(answered(bench, 200,
                    "{\"status\":503,\"error\":\"unavailable\",\"message\":\"nothing was done; try "
                    "again\",\"detail\":\"the batch's time was over before this was begun\"}]}"));
    post(bench, "/v1/default", "", "[{\"op\":\"get\",\"key\":\"a\"}]");
    EXPECT(node->requests[2].request->timeout_ms == node_request_timeout_ms(node->parts.ctx));
    buf_deinit(&body);
    bench_free(bench);
}

#define WRITE_THEN_READ "[{\"op\":\"delete\",\"key\":\"a\"},{\"op\":\"get\",\"key\":\"a\"}]"

TEST(a_batch_waits_for_a_pause_is_in_its_connections_pipeline_and_is_no_redis_client)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->session->pipeline.orders_by_shard = true; /* Reads and writes then take turns. */
    bench->front.pause.until_ms = UINT64_MAX;
    bench->front.pause.holds_all = true;
    post(bench, "/v1/default", "", WRITE_THEN_READ);
    EXPECT(bench->node.submitted == 0);
    pause_end(&bench->front);
    session_resume(bench->session);
    REQUIRE(bench->node.submitted == 1);
    EXPECT(bench->node.requests[0].request->pipeline == &bench->session->pipeline);
    EXPECT(bench->front.clients.count == 0 && bench->front.listeners[0].requests == 0);
    bench_free(bench);
}

TEST(the_rest_of_a_batch_is_refused_once_its_keyspace_is_dropped)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->session->pipeline.orders_by_shard = true; /* Reads and writes then take turns. */
    (void)fake_keyspace(&bench->node, 1, "carts");
    post(bench, "/v1/carts", "", WRITE_THEN_READ);
    bench->node.keyspace_count--;
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(bench->node.submitted == 1);
    EXPECT(answered(bench, 200, "{\"status\":404,\"error\":\"no_keyspace\""));
    bench_free(bench);
}

TEST(a_read_of_a_missing_key_counts_as_a_miss)
{
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_nil(&reply);
    reply_integer(&reply, 0);
    const struct hit_count count = command_hits_of(&command_rows[CMD_GET], buf_bytes(&reply));
    EXPECT(count.hits == 0 && count.misses == 1);
    buf_deinit(&reply);
}

TEST(a_batch_counts_as_memory_of_its_client)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    post(bench, "/v1/default", "",
         "[{\"op\":\"get\",\"key\":\"a\"},{\"op\":\"get\",\"key\":\"b\"}]");
    const size_t before = session_memory(bench->session);
    EXPECT(before >= 2 * sizeof(struct batch_operation));
    char value[3000];
    memset(value, 'v', sizeof value);
    value[sizeof value - 1] = '\0';
    const size_t wakes = bench->wakes;
    fake_answer_text(&bench->node, 0, value);
    EXPECT(session_memory(bench->session) >= before + strlen(value) && bench->wakes > wakes);
    bench_free(bench);
}

/* Nothing is done of a batch of which a part is not understood. */
TEST(what_is_wrong_is_named_before_anything_is_done)
{
    static const struct {
        const char *body;
        const char *part;
    } ROWS[] = {
        {"", "the body must be JSON"},
        {"[]", "the body must be JSON"},
        {"{\"operations\":[{}],\"atomic\":1}", "the body must be JSON"},
        {"{\"operations\":[{}],\"more\":1}", "the body must be JSON"},
        {"[1]", "an operation is a JSON object"},
        {"[{\"op\":\"get\"}]", "an operation has op and key"},
        {"[{\"op\":\"get\",\"key\":\"a\"},{\"op\":\"what\",\"key\":\"a\"}]", "operations[1].op"},
        {"[{\"op\":\"get\",\"key\":\"%4\"}]", "operations[0].key"},
        {"[{\"op\":\"get\",\"key\":\"a\",\"value\":\"x\"}]", "it takes no value"},
        {"[{\"op\":\"put\",\"key\":\"a\"}]", "it needs a value"},
        {"[{\"op\":\"put\",\"key\":\"a\",\"value\":\"x\",\"value_base64\":\"eA==\"}]",
         "value_base64"},
        {"[{\"op\":\"put\",\"key\":\"a\",\"value_base64\":\"x\"}]", "operations[0].value_base64"},
        {"[{\"op\":\"put\",\"key\":\"a\",\"value\":\"x\",\"by\":1}]", "by is for increment"},
        {"[{\"op\":\"increment\",\"key\":\"a\",\"ttl\":1}]", "by is for increment"},
        {"[{\"op\":\"put\",\"key\":\"a\",\"value\":\"x\",\"ttl\":0}]", "operations[0].ttl"},
        {"[{\"op\":\"delete\",\"key\":\"a\",\"if_match\":\"7\"}]", "operations[0].if_match"},
        {"[{\"op\":\"get\",\"key\":\"a\",\"x\":\"7\"}]", "x is not a field of this request"},
    };
    struct bench *bench = bench_new(SESSION_HTTP);
    for (size_t i = 0; i < sizeof ROWS / sizeof ROWS[0]; i++) {
        post(bench, "/v1/default", "", ROWS[i].body);
        EXPECT(bench->node.submitted == 0 && answered(bench, 400, ROWS[i].part));
    }
    bench->node.keyspaces[0].value_size_max = 2;
    post(bench, "/v1/default", "", "[{\"op\":\"put\",\"key\":\"a\",\"value\":\"123\"}]");
    EXPECT(answered(bench, 413, "at most 2 bytes"));
    EXPECT(asks(bench, "POST /v1/default", "Content-Length: 2\r\n\r\n[]", 415, "application/json"));
    post(bench, "/v1/default", "Idempotency-Key: 1-1234567890123456789012345678901234567\r\n",
         "[{\"op\":\"delete\",\"key\":\"a\"}]");
    EXPECT(answered(bench, 400, "at most 36 characters"));
    post(bench, "/v1/default?level=local", "", "[{\"op\":\"delete\",\"key\":\"a\"}]");
    EXPECT(answered(bench, 400, "bad_level") && bench->node.submitted == 0);
    bench_free(bench);
}

TEST(a_batch_has_its_limit_of_operations_and_not_one_more)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.answers_at_once = true;
    for (size_t count = BATCH_OPERATIONS_MAX; count <= BATCH_OPERATIONS_MAX + 1; count++) {
        struct buf body = {0};
        struct buf text = {0};
        for (size_t i = 0; i < count; i++) {
            buf_append_format(&body, "%s{\"op\":\"delete\",\"key\":\"%zu\"}", i > 0 ? "," : "[", i);
        }
        buf_append_text(&body, "]");
        buf_append_format(&text,
                          "POST /v1/default HTTP/1.1\r\nHost: a\r\nContent-Type: application/json"
                          "\r\nContent-Length: %zu\r\n\r\n",
                          buf_size(&body));
        buf_append(&text, buf_bytes(&body));
        bench_send_bytes(bench, buf_bytes(&text).data, buf_size(&text));
        EXPECT(bench->node.submitted == BATCH_OPERATIONS_MAX);
        EXPECT(count == BATCH_OPERATIONS_MAX ? answered(bench, 200, "results")
                                             : answered(bench, 413, "at most 1000 operations"));
        buf_deinit(&body);
        buf_deinit(&text);
    }
    bench_free(bench);
}

#define TWO                                                                                        \
    "{\"atomic\":true,\"operations\":[{\"op\":\"get\",\"key\":\"{t}a\"},"                          \
    "{\"op\":\"put\",\"key\":\"{t}b\",\"value\":\"x\",\"if_match\":\"9.0\"}]}"

TEST(an_atomic_batch_is_one_transaction)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct fake_node *node = &bench->node;
    post(bench, "/v1/default", "Idempotency-Key: 1700000000000-x\r\n", TWO);
    REQUIRE(node->submitted == 1);
    const struct request *exec = last_request(bench);
    EXPECT(exec->op == OP_EXEC && exec->a == 1 && exec->flags == REQUEST_ALL_OR_NONE);
    EXPECT(is(exec->request_id, "1700000000000-x") && exec->arg_count == 5);
    EXPECT(is(transaction_watched(exec, 0).key, "{t}b"));
    EXPECT(transaction_watched(exec, 0).version == 9 && transaction_command_count(exec) == 2);
    struct bytes args[4];
    struct request command;
    EXPECT(request_decode_inner(transaction_command(exec, 1), &command, args, 4) == Q_OK);
    EXPECT(command.op == OP_SET && command.flags == REQUEST_SAY_VERSION && command.b == 0);
    struct buf reply = {0};
    reply_array(&reply, 1);
    reply_array(&reply, 2);
    reply_array(&reply, 2);
    reply_nil(&reply);
    reply_integer(&reply, 0);
    reply_array(&reply, 2);
    reply_status(&reply, "OK");
    reply_integer(&reply, 12);
    fake_answer(node, 0, &reply);
    EXPECT(answered(bench, 200,
                    "[{\"status\":404,\"error\":\"no_key\",\"message\":\"there is no such key\","
                    "\"detail\":\"\"},{\"status\":200,\"version\":\"12.0\"}]"));
    buf_deinit(&reply);
    bench_free(bench);
}

TEST(two_conditions_on_one_key_are_both_checked)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    post(bench, "/v1/default", "",
         "{\"atomic\":true,\"operations\":[{\"op\":\"get\",\"key\":\"a\",\"if_match\":\"9.0\"},"
         "{\"op\":\"delete\",\"key\":\"a\",\"if_none_match\":\"*\"}]}");
    const struct request *exec = last_request(bench);
    REQUIRE(exec->a == 2 && bench->front.queued_bytes == 0);
    EXPECT(transaction_watched(exec, 0).version == 9);
    EXPECT(transaction_watched(exec, 1).version == VERSION_NONE);
    bench_free(bench);
}

TEST(who_stopped_an_atomic_batch_is_named)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct buf reply = {0};
    post(bench, "/v1/default", "", TWO);
    reply_array(&reply, 2);
    reply_integer(&reply, 0); /* The first watched key, which is of the second operation. */
    reply_integer(&reply, 12);
    fake_answer(&bench->node, 0, &reply);
    EXPECT(answered(bench, 412, "\"detail\":\"operations[1] 12.0\""));
    buf_clear(&reply);
    post(bench, "/v1/default", "", TWO);
    reply_array(&reply, 2);
    reply_integer(&reply, 1);
    reply_error(&reply, "WRONGTYPE", "a list");
    fake_answer(&bench->node, 1, &reply);
    EXPECT(answered(bench, 409, "\"detail\":\"operations[1] WRONGTYPE a list\""));
    buf_clear(&reply);
    post(bench, "/v1/default", "", TWO);
    reply_error(&reply, "OUTCOMEUNKNOWN", "-");
    fake_answer(&bench->node, 2, &reply);
    EXPECT(answered(bench, 504, "unknown"));
    buf_deinit(&reply);
    bench_free(bench);
}

TEST(an_atomic_batch_is_for_one_slot_and_an_order_of_writes)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    fake_keyspace(&bench->node, 1, "carts")->engine = CLUSTER_ENGINE_LEADERLESS;
    post(bench, "/v1/default", "",
         "{\"atomic\":true,\"operations\":[{\"op\":\"get\",\"key\":\"a\"},"
         "{\"op\":\"get\",\"key\":\"b\"}]}");
    EXPECT(bench->node.submitted == 0 && answered(bench, 400, "\"error\":\"cross_slot\""));
    post(bench, "/v1/carts", "",
         "{\"atomic\":true,\"operations\":[{\"op\":\"get\",\"key\":\"a\"}]}");
    EXPECT(bench->node.submitted == 0 && answered(bench, 400, "\"error\":\"needs_raft\""));
    bench_free(bench);
}

TEST(a_list_of_commands_takes_over_the_writes_in_doubt_of_its_connection_and_gives_them_back)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct buf *doubts = &bench->session->pipeline.doubts;
    buf_append_text(doubts, "before");
    post(bench, "/v1/cluster/keyspaces/default/commands", "", "[[\"SET\",\"k\",\"v\"]]");
    REQUIRE(bench->node.submitted == 1);
    struct buf *inner = &bench->node.requests[0].request->pipeline->doubts;
    EXPECT(is(buf_bytes(inner), "before"));
    buf_append_text(inner, ", after");
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(is(buf_bytes(doubts), "before, after"));
    bench_free(bench);
}
