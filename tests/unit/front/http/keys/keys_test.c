/* front/http/keys/keys: values by keyspace and key, and what each refusal is. */
#include "core/hlc/hlc.h"
#include "unit/front/http_bench.h"

#include <stdio.h>

/* Keyspaces `default` and `carts`. */
static struct bench *keys_bench(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    (void)fake_keyspace(&bench->node, 1, "carts");
    return bench;
}

static void answer_error(struct bench *bench, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

static void answer_nil(struct bench *bench)
{
    struct buf reply = {0};
    reply_nil(&reply);
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

static void answer_integer(struct bench *bench, int64_t value)
{
    struct buf reply = {0};
    reply_integer(&reply, value);
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

TEST(a_value_comes_as_it_is)
{
    struct bench *bench = keys_bench();
    ask(bench, "GET /v1/carts/user/7%20a", NULL);
    EXPECT(last_request(bench)->op == OP_GET && last_request(bench)->keyspace == 2);
    EXPECT(last_request(bench)->level == LEVEL_DEFAULT);
    EXPECT(bytes_equal(last_request(bench)->args[0], bytes_of_text("user/7 a")));
    EXPECT(bench_got(bench, ""));
    fake_answer_text(&bench->node, 0, "{<value>}");
    EXPECT(bench->wakes == 1);
    EXPECT(bench_got(bench, "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\n"
                            "Content-Length: 9\r\nCache-Control: no-store\r\n"
                            "X-Content-Type-Options: nosniff\r\nConnection: keep-alive\r\n\r\n"
                            "{<value>}"));
    ask(bench, "HEAD /v1/default/k", NULL);
    EXPECT(last_request(bench)->keyspace == 1);
    fake_answer_text(&bench->node, 1, "12345");
    EXPECT(answered(bench, 200, "Content-Length: 5\r\n"));
    ask(bench, "GET /v1/carts/", NULL);
    EXPECT(last_request(bench)->args[0].size == 0); /* The empty key is one. */
    answer_nil(bench);
    EXPECT(answered(bench, 404, "\"error\":\"no_key\""));
    bench_free(bench);
}

TEST(a_value_is_put_and_deleted)
{
    struct bench *bench = keys_bench();
    ask(bench, "PUT /v1/carts/k",
        "Content-Length: 3\r\nIdempotency-Key: 1700000000000-a\r\n\r\na\nb");
    EXPECT(last_request(bench)->op == OP_SET && last_request(bench)->arg_count == 2);
    EXPECT(last_request(bench)->keyspace == 2 && last_request(bench)->flags == REQUEST_SAY_VERSION);
    EXPECT(bytes_equal(last_request(bench)->args[1], bytes_of_text("a\nb")));
    EXPECT(bytes_equal(last_request(bench)->request_id, bytes_of_text("1700000000000-a")));
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(answered(bench, 200, "{\"done\":true}"));
    ask(bench, "DELETE /v1/carts/k?level=linearizable", NULL);
    EXPECT(last_request(bench)->op == OP_DEL && last_request(bench)->request_id.size == 0);
    answer_integer(bench, 1);
    EXPECT(answered(bench, 200, "{\"done\":true}"));
    ask(bench, "DELETE /v1/carts/k", NULL);
    answer_integer(bench, 0);
    EXPECT(answered(bench, 404, "\"error\":\"no_key\""));
    bench_free(bench);
}

#define BYTES_TYPE "Content-Type: application/octet-stream\r\n"

TEST(a_value_grows_and_a_number_is_added_to)
{
    struct bench *bench = keys_bench();
    ask(bench, "POST /v1/carts/k", BYTES_TYPE "Content-Length: 2\r\n\r\nab");
    EXPECT(last_request(bench)->op == OP_APPEND && last_request(bench)->arg_count == 2);
    answer_integer(bench, 7);
    EXPECT(answered(bench, 200, "{\"done\":true,\"size\":7}"));
    ask(bench, "POST /v1/carts/k?increment=-3", BYTES_TYPE "\r\n");
    EXPECT(last_request(bench)->op == OP_INCRBY && last_request(bench)->a == -3);
    answer_integer(bench, 4);
    EXPECT(answered(bench, 200, "{\"done\":true,\"number\":4}"));
    EXPECT(asks(bench, "POST /v1/carts/k?increment=x", BYTES_TYPE "\r\n", 400, "bad_increment"));
    EXPECT(asks(bench, "POST /v1/carts/k", "Content-Length: 1\r\n\r\nx", 415, "octet-stream"));
    bench_free(bench);
}

TEST(a_request_says_how_long_it_waits_and_a_value_how_long_it_stays)
{
    struct bench *bench = keys_bench();
    bench->node.answers_at_once = true;
    ask(bench, "PUT /v1/carts/k?ttl=500&wait=60000", "Content-Length: 0\r\n\r\n");
    EXPECT(last_request(bench)->a == 500 && (last_request(bench)->flags & REQUEST_EXPIRES) != 0);
    EXPECT(answered(bench, 200, "done"));
    bench->node.answers_at_once = false;
    ask(bench, "GET /v1/carts/k?wait=7", NULL);
    EXPECT(bench->node.requests[1].request->timeout_ms == 7);
    answer_nil(bench);
    EXPECT(answered(bench, 404, "no_key"));
    EXPECT(asks(bench, "GET /v1/carts/k?wait=60001", NULL, 400, "bad_wait"));
    EXPECT(asks(bench, "DELETE /v1/carts/k?wait=0", NULL, 400, "bad_wait"));
    EXPECT(asks(bench, "PUT /v1/carts/k?ttl=0", "Content-Length: 0\r\n\r\n", 400, "bad_ttl"));
    bench_free(bench);
}

TEST(what_is_not_there_is_said)
{
    struct bench *bench = keys_bench();
    EXPECT(asks(bench, "GET /v1/nobody/k", NULL, 404, "\"error\":\"no_keyspace\""));
    EXPECT(asks(bench, "GET /v1//k", NULL, 404, "quorate keyspace list"));
    EXPECT(asks(bench, "PUT /v1/Carts/k", "Content-Length: 1\r\n\r\nx", 404, "no_keyspace"));
    EXPECT(asks(bench, "GET /v1/Carts", NULL, 404, "no_keyspace"));
    EXPECT(asks(bench, "GET /v1/carts?limit=0", NULL, 400, "bad_query"));
    EXPECT(asks(bench, "GET /v1/", NULL, 404, "there is no such page"));
    EXPECT(asks(bench, "GET /v2/carts/k", NULL, 404, "there is no such page"));
    EXPECT(asks(bench, "PATCH /v1/carts/k", "Content-Length: 1\r\n\r\nx", 405,
                "Allow: GET, HEAD, PUT, POST, DELETE\r\n"));
    bench->node.keyspace_count = 0;
    (void)snprintf(bench->node.status.waiting_for, sizeof bench->node.status.waiting_for, "n2");
    EXPECT(asks(bench, "GET /v1/carts/k", NULL, 503, "\"detail\":\"n2\""));
    bench_free(bench);
}

TEST(the_level_is_the_keyspaces_or_what_is_asked_for)
{
    struct bench *bench = keys_bench();
    bench->node.answers_at_once = true;
    ask(bench, "GET /v1/carts/k?level=local&maxstale=50", NULL);
    EXPECT(last_request(bench)->level == LEVEL_LOCAL && last_request(bench)->max_stale_ms == 50);
    bench->node.keyspaces[1].level = CLUSTER_LEVEL_LOCAL;
    ask(bench, "GET /v1/carts/k", NULL);
    EXPECT(last_request(bench)->level == LEVEL_LOCAL && last_request(bench)->max_stale_ms == 0);
    ask(bench, "GET /v1/carts/k?level=linearizable", NULL);
    EXPECT(last_request(bench)->level == LEVEL_LINEARIZABLE);
    ask(bench, "PUT /v1/carts/k", "Content-Length: 0\r\n\r\n");
    EXPECT(last_request(bench)->level == LEVEL_DEFAULT && last_request(bench)->op == OP_SET);
    buf_clear(session_output(bench->session));
    bench->node.keyspaces[1].level = CLUSTER_LEVEL_LINEARIZABLE;
    bench->node.keyspaces[1].floor = CLUSTER_LEVEL_LINEARIZABLE;
    EXPECT(asks(bench, "GET /v1/carts/k?level=local", NULL, 400,
                "a read in keyspace 'carts' can be: linearizable\""));
    EXPECT(asks(bench, "GET /v1/default/k?level=quorum", NULL, 400,
                "a read in keyspace 'default' can be: linearizable, local, causal\""));
    EXPECT(asks(bench, "DELETE /v1/default/k?level=local", NULL, 400,
                "a write in keyspace 'default' can be: linearizable, causal\""));
    EXPECT(asks(bench, "GET /v1/default/k?maxstale=5", NULL, 400, "bad_maxstale"));
    EXPECT(asks(bench, "GET /v1/default/k?level=local&maxstale=0", NULL, 400, "bad_maxstale"));
    bench_free(bench);
}

/* The value of a header of the last answer, which is taken. */
static const char *header(struct bench *bench, const char *name, char out[1024])
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    const char *found = strstr(text, name);
    out[0] = '\0';
    if (found != NULL) {
        (void)snprintf(out, 1024, "%.*s", (int)strcspn(found + strlen(name), "\r"),
                       found + strlen(name));
    }
    buf_clear(output);
    return out;
}

TEST(in_leaderless_keyspaces_a_token_goes_from_answer_to_request)
{
    struct bench *bench = keys_bench();
    struct fake_node *node = &bench->node;
    char token[1024];
    char again[1024];
    char more[1200];
    node->keyspaces[1].engine = CLUSTER_ENGINE_LEADERLESS;
    node->keyspaces[1].level = CLUSTER_LEVEL_CAUSAL;
    node->keyspaces[1].floor = CLUSTER_LEVEL_ONE;
    ask(bench, "PUT /v1/carts/k?level=quorum", "Content-Length: 1\r\n\r\nx");
    EXPECT(last_request(bench)->level == LEVEL_QUORUM);
    struct node_request *request = node->requests[0].request;
    REQUIRE(request->token != NULL);
    const struct dot dot = {.origin = 2, .hlc = hlc_from_ms(1700000000000)};
    token_need(request->token, 7, dot);
    request->version = dot;
    fake_answer_status(node, 0, "OK");
    (void)header(bench, "Quorate-Token: ", token);
    EXPECT(strlen(token) > 20);
    (void)snprintf(more, sizeof more, "Quorate-Token: %s\r\n\r\n", token);
    ask(bench, "GET /v1/carts/k", more);
    EXPECT(last_request(bench)->level == LEVEL_CAUSAL);
    EXPECT(node->requests[1].request->token->exact_count == 1);
    fake_answer_text(node, 1, "x");
    EXPECT(strcmp(header(bench, "Quorate-Token: ", again), token) == 0);
    /* A request without one depends on nothing, whatever went over the connection before. */
    ask(bench, "GET /v1/carts/k?level=one", NULL);
    EXPECT(node->requests[2].request->token->exact_count == 0);
    fake_answer_text(node, 2, "x");
    EXPECT(strcmp(header(bench, "Quorate-Level: ", again), "one") == 0);
    EXPECT(asks(bench, "GET /v1/carts/k", "Quorate-Token: x\r\n\r\n", 400, "bad_token"));
    /* Both engines have the same tokens. */
    ask(bench, "GET /v1/default/k", more);
    EXPECT(node->requests[3].request->token->exact_count == 1);
    fake_answer_text(node, 3, "x");
    EXPECT(strcmp(header(bench, "Quorate-Level: ", again), "linearizable") == 0);
    EXPECT(asks(bench, "PUT /v1/carts/k?level=linearizable", "Content-Length: 1\r\n\r\nx", 400,
                "a write in keyspace 'carts' can be: one, causal, quorum, all\""));
    bench_free(bench);
}

TEST(limits_and_ids_are_checked_before_anything_is_done)
{
    struct bench *bench = keys_bench();
    bench->node.answers_at_once = true;
    bench->node.keyspaces[1].value_size_max = 4;
    EXPECT(asks(bench, "PUT /v1/carts/k", "Content-Length: 5\r\n\r\n12345", 413,
                "a value in keyspace 'carts' may have at most 4 bytes"));
    ask(bench, "PUT /v1/carts/k", "Content-Length: 4\r\n\r\n1234");
    EXPECT(bench->node.submitted == 1 && answered(bench, 200, "done"));
    bench->front.value_size_max = 3;
    EXPECT(asks(bench, "PUT /v1/carts/k", "Content-Length: 4\r\n\r\n1234", 413, "at most 3 bytes"));
    EXPECT(asks(bench, "DELETE /v1/carts/k", "Idempotency-Key: 7\r\n\r\n", 400, "bad_id"));
    EXPECT(asks(bench, "DELETE /v1/carts/k", "Idempotency-Key: 017-x\r\n\r\n", 400, "bad_id"));
    bench_free(bench);
}

TEST(errors_of_the_node_have_their_status)
{
    static const struct {
        const char *prefix;
        const char *text;
        int status;
        const char *error;
    } ROWS[] = {
        {"CLUSTERDOWN", "no leader", 503, "\"error\":\"unavailable\""},
        {"TRYAGAIN", "installing", 503, "\"error\":\"unavailable\""},
        {"BUSY", "too many", 503, "\"error\":\"busy\""},
        {"CAUSAL", "node 3 has it", 503, "\"error\":\"causal\""},
        {"NOREPLICAS", "1 of 3", 503, "\"error\":\"unavailable\""},
        {"OUTCOMEUNKNOWN", "1.2.3 may", 504, "\"error\":\"unknown\""},
        {"WRONGTYPE", "Operation", 409, "\"error\":\"wrong_type\""},
        {"REQIDEXPIRED", "too old", 409, "\"error\":\"id_expired\""},
        {"TOOBIG", "the reply", 413, "\"error\":\"too_big\""},
        {"ERR", "storage: broken", 500, "\"error\":\"storage\""},
        {"ERR", "the keyspace was dropped; nothing was done", 404, "\"error\":\"no_keyspace\""},
        {"ERR", "value is not an integer or out of range", 409, "\"error\":\"not_a_number\""},
        {"ERR", "increment or decrement would overflow", 409, "\"error\":\"not_a_number\""},
        {"ERR", "anything", 400, "\"error\":\"bad_request\""},
    };
    struct bench *bench = keys_bench();
    for (size_t i = 0; i < sizeof ROWS / sizeof ROWS[0]; i++) {
        ask(bench, "GET /v1/carts/k", NULL);
        answer_error(bench, ROWS[i].prefix, ROWS[i].text);
        EXPECT(answered(bench, ROWS[i].status, ROWS[i].error));
    }
    bench_free(bench);
}

TEST(requests_of_a_connection_are_answered_one_after_the_other)
{
    struct bench *bench = keys_bench();
    bench_send(bench, "GET /v1/carts/a HTTP/1.1\r\nHost: a\r\n\r\n"
                      "GET /v1/default/b HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench->node.submitted == 1);
    fake_answer_text(&bench->node, 0, "first");
    EXPECT(answered(bench, 200, "first"));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2 && last_request(bench)->keyspace == 1);
    bench_free(bench); /* What nobody waits for any more is cancelled. */
}
