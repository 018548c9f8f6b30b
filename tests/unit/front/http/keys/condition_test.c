/* front/http/keys/condition: what If-Match and If-None-Match ask of the node, and what becomes
 * of it. */
#include "unit/front/http_bench.h"

/* Keyspaces `default`, and `carts` without a leader. */
static struct bench *condition_bench(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct cluster_keyspace *carts = fake_keyspace(&bench->node, 1, "carts");
    carts->engine = CLUSTER_ENGINE_LEADERLESS;
    carts->level = CLUSTER_LEVEL_CAUSAL;
    carts->floor = CLUSTER_LEVEL_ONE;
    return bench;
}

#define PUT(head) "Content-Length: 1\r\n" head "\r\n\r\nx"

TEST(a_write_takes_its_condition_along)
{
    struct bench *bench = condition_bench();
    const uint32_t both = REQUEST_IF_VERSION | REQUEST_SAY_VERSION;
    ask(bench, "PUT /v1/default/k", PUT("If-Match: \"17.0\""));
    EXPECT(last_request(bench)->flags == both && last_request(bench)->b == 17);
    answer_version(bench, "OK", 18);
    EXPECT(answered(bench, 200, "ETag: \"18.0\"\r\nQuorate-Version: 18.0\r\n"));
    ask(bench, "PUT /v1/default/k", PUT("If-Match: *"));
    EXPECT(last_request(bench)->flags == both && last_request(bench)->b == VERSION_ANY);
    answer_version(bench, NULL, 0);
    EXPECT(answered(bench, 412, "there is no such key; nothing was done"));
    ask(bench, "PUT /v1/default/k", PUT("If-None-Match: *"));
    EXPECT(last_request(bench)->flags == both && last_request(bench)->b == VERSION_NONE);
    answer_version(bench, NULL, 18);
    EXPECT(answered(bench, 412, "ETag: \"18.0\"\r\n"));
    ask(bench, "DELETE /v1/default/k", "If-Match: 18.0\r\n\r\n");
    EXPECT(last_request(bench)->op == OP_DEL && last_request(bench)->b == 18);
    answer_version(bench, NULL, 19);
    EXPECT(answered(bench, 412, "\"detail\":\"19.0\""));
    bench_free(bench);
}

TEST(a_condition_that_nobody_can_judge_is_refused)
{
    struct bench *bench = condition_bench();
    static const char *const wrong[] = {PUT("If-Match: \"17\""),
                                        PUT("If-Match: \"17.2\""),
                                        PUT("If-Match: \"0.0\""),
                                        PUT("If-Match: \"1.0\", \"2.0\""),
                                        PUT("If-Match: x"),
                                        PUT("If-None-Match: \"17.0\""),
                                        PUT("If-Match: *\r\nIf-None-Match: *")};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(asks(bench, "PUT /v1/default/k", wrong[i], 400, "\"error\":\"bad_condition\""));
    }
    EXPECT(
        asks(bench, "PUT /v1/carts/k", PUT("If-None-Match: *"), 400, "\"error\":\"needs_raft\""));
    ask(bench, "PUT /v1/carts/k", "Content-Length: 1\r\n\r\nx");
    EXPECT(last_request(bench)->flags == 0);
    bench_free(bench);
}

/* 304 has no body, whose length would be that of the value. */
TEST(a_value_that_the_client_has_is_not_sent_again)
{
    struct bench *bench = condition_bench();
    ask(bench, "GET /v1/default/k", "If-None-Match: \"5.0\", W/\"18.0\"\r\n\r\n");
    answer_value(bench, "value", 18);
    EXPECT(bench_got(bench, "HTTP/1.1 304 Not Modified\r\nCache-Control: no-store\r\n"
                            "X-Content-Type-Options: nosniff\r\nConnection: keep-alive\r\n"
                            "ETag: \"18.0\"\r\nQuorate-Version: 18.0\r\n\r\n"));
    ask(bench, "GET /v1/default/k", "If-None-Match: \"18.0\"\r\n\r\n");
    answer_value(bench, "value", 19);
    EXPECT(answered(bench, 200, "\r\n\r\nvalue"));
    ask(bench, "GET /v1/carts/k", "If-None-Match: *\r\n\r\n");
    answer_value(bench, "value", 19);
    EXPECT(answered(bench, 304, "ETag: \"19.0\""));
    ask(bench, "GET /v1/default/k", NULL); /* Conditions are of their request alone. */
    answer_value(bench, "value", 18);
    EXPECT(answered(bench, 200, "\r\n\r\nvalue"));
    bench_free(bench);
}

TEST(a_read_can_insist_on_a_version)
{
    struct bench *bench = condition_bench();
    ask(bench, "GET /v1/default/k", "If-Match: \"18.0\"\r\n\r\n");
    answer_value(bench, "value", 18);
    EXPECT(answered(bench, 200, "value"));
    ask(bench, "HEAD /v1/default/k", "If-Match: \"18.0\"\r\n\r\n");
    answer_value(bench, "value", 19);
    EXPECT(answered(bench, 412, "ETag: \"19.0\""));
    ask(bench, "GET /v1/default/k", "If-Match: *\r\n\r\n");
    struct buf reply = {0};
    reply_nil(&reply);
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
    EXPECT(answered(bench, 412, "there is no such key"));
    bench_free(bench);
}
