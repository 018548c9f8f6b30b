/* compat/replicas/front/replicas: which requests are handed on, and what their answers look like.
 */
#include "base/os/heap.h"
#include "compat/replicas/front/replicas.h"
#include "front/http/session.h"
#include "front/session/session.h"
#include "harness/test.h"

#include <string.h>

/* A session without any node, and the last request that was handed on. */
struct bench {
    struct http_task task; /* First. */
    struct env env;
    struct front front;
    struct replicas_dialect dialect;
    struct session *session;
    struct http_session *http;
    struct replicas_request request;
    size_t carried;
    size_t abandoned;
    size_t woken;
};

static uint64_t no_time(void *context)
{
    (void)context;
    return 1;
}

static void abandon(struct http_task *task)
{
    ((struct bench *)(void *)task)->abandoned++;
}

static void carry_out(void *context,
                      struct http_session *http,
                      const struct replicas_request *request)
{
    struct bench *bench = context;
    replicas_request_deinit(&bench->request);
    bench->request = *request;
    bench->http = http;
    bench->carried++;
    http_await(http, &bench->task);
}

static void wake(void *context, struct session *session)
{
    (void)session;
    ((struct bench *)context)->woken++;
}

static struct bench *bench_new(void)
{
    struct bench *bench = heap_alloc(sizeof *bench);
    bench->task.abandon = abandon;
    bench->env.monotonic_ms = no_time;
    front_init(&bench->front);
    bench->front.env = &bench->env;
    bench->dialect = (struct replicas_dialect){
        .token = "t0k", .port = 5000, .context = bench, .carry_out = carry_out};
    replicas_dialect_init(&bench->dialect);
    bench->session = session_new(&bench->front, SESSION_HTTP, "a", wake, bench);
    session_set_dialect(bench->session, &bench->dialect.http);
    return bench;
}

static void bench_free(struct bench *bench)
{
    session_free(bench->session);
    replicas_request_deinit(&bench->request);
    heap_free(bench);
}

static void ask_as(struct bench *bench, const char *token, const char *line, const char *body)
{
    char text[1024];
    const int size = snprintf(text, sizeof text,
                              "%s HTTP/1.1\r\nHost: a\r\nauthorization: %s\r\n"
                              "Content-Length: %zu\r\n\r\n%s",
                              line, token, strlen(body), body);
    REQUIRE(size > 0 && (size_t)size < sizeof text);
    memcpy(session_input_reserve(bench->session, (size_t)size), text, (size_t)size);
    session_input_added(bench->session, (size_t)size);
}

static void ask(struct bench *bench, const char *line, const char *body)
{
    ask_as(bench, "Bearer t0k", line, body);
}

/* The output is one answer with this status and body. It is taken. */
static bool answered(struct bench *bench, int status, const char *body)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    const char *found = strstr(text, "\r\n\r\n");
    char head[32];
    char wanted[512];
    (void)snprintf(head, sizeof head, "HTTP/1.1 %d ", status);
    (void)snprintf(wanted, sizeof wanted, "\r\n\r\n%s\n", body);
    const bool is_so =
        strncmp(text, head, strlen(head)) == 0 && found != NULL && strcmp(found, wanted) == 0;
    if (!is_so) {
        print_message("got: %s\n", text);
    }
    buf_clear(output);
    return is_so;
}

static void answer(struct bench *bench, const struct replicas_answer *answer)
{
    http_task_ended(bench->http);
    replicas_answer(bench->http, &bench->request, answer);
    session_wake(bench->session);
}

static bool has_texts(const struct bench *bench, const char *key, const char *value)
{
    return bytes_equal(buf_bytes(&bench->request.key), bytes_of_text(key)) &&
           bytes_equal(buf_bytes(&bench->request.value), bytes_of_text(value));
}

TEST(a_write_is_handed_on_with_its_value_as_json)
{
    struct bench *bench = bench_new();
    ask(bench, "POST /write", "{\"key\": \"k 1\", \"value\": {\"a\": [1, null]}, \"strategy\": 5}");
    EXPECT(bench->carried == 1 && bench->request.verb == REPLICAS_WRITE);
    EXPECT(has_texts(bench, "k 1", "{\"a\": [1, null]}"));
    EXPECT(session_is_busy(bench->session) && bench->woken == 0);
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_DONE});
    EXPECT(bench->woken == 1 && !session_is_busy(bench->session));
    EXPECT(answered(bench, 200,
                    "{\"status\":\"success\",\"message\":\"Key k 1 written successfully\"}"));
    ask(bench, "POST /write", "{\"key\": \"k\", \"value\": \"\"}");
    EXPECT(has_texts(bench, "k", "\"\""));
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_EXISTS});
    EXPECT(answered(bench, 409,
                    "{\"error\":\"Key already exists\",\"message\":\"The key k already exists\"}"));
    bench_free(bench);
}

TEST(what_has_no_key_or_no_value_is_not_handed_on)
{
    static const char *const bodies[] = {"",
                                         "[]",
                                         "{\"key\":\"k\"}",
                                         "{\"value\":1}",
                                         "{\"key\":\"\",\"value\":1}",
                                         "{\"key\":null,\"value\":1}",
                                         "{\"key\":\"k\",\"value\":null}"};
    struct bench *bench = bench_new();
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        ask(bench, "POST /write", bodies[i]);
        EXPECT(
            answered(bench, 400,
                     "{\"error\":\"Invalid input\",\"message\":\"Key and value are required\"}"));
    }
    EXPECT(bench->carried == 0);
    bench_free(bench);
}

TEST(a_number_is_a_key_and_a_value_keeps_its_digits)
{
    struct bench *bench = bench_new();
    ask(bench, "POST /write", "{\"key\": -12, \"value\": [19.99, 1.10, 18446744073709551615]}");
    EXPECT(has_texts(bench, "-12", "[19.99, 1.10, 18446744073709551615]"));
    bench_free(bench);
}

TEST(a_refusal_names_what_is_wrong)
{
    struct bench *bench = bench_new();
    ask(bench, "POST /write", "{\"key\": [], \"value\": 1}");
    EXPECT(answered(bench, 400,
                    "{\"error\":\"Invalid input\","
                    "\"message\":\"The key must be a Unicode string or a number\"}"));
    ask(bench, "POST /write", "{\"key\" 1}");
    EXPECT(answered(bench, 400,
                    "{\"error\":\"Invalid input\","
                    "\"message\":\"The body is not JSON: expected ':' at byte 7\"}"));
    EXPECT(bench->carried == 0);
    bench_free(bench);
}

TEST(a_read_says_who_has_answered)
{
    struct bench *bench = bench_new();
    ask(bench, "GET /read/a%2Fb?x=1", "");
    EXPECT(bench->request.verb == REPLICAS_READ && has_texts(bench, "a/b", ""));
    struct replicas_answer found = {.outcome = REPLICAS_DONE, .node = 2};
    buf_append_text(&found.value, "[true,\"x\"]");
    answer(bench, &found);
    EXPECT(answered(bench, 200,
                    "{\"status\":\"success\",\"key\":\"a/b\",\"value\":[true,\"x\"],"
                    "\"message\":\"Read from replica 2\"}"));
    /* Not ours: somebody has put it there by another way. */
    ask(bench, "GET /read/k", "");
    buf_clear(&found.value);
    buf_append_text(&found.value, "plain");
    answer(bench, &found);
    EXPECT(answered(bench, 200,
                    "{\"status\":\"success\",\"key\":\"k\",\"value\":\"plain\","
                    "\"message\":\"Read from replica 2\"}"));
    replicas_answer_deinit(&found);
    ask(bench, "GET /read/k", "");
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_MISSING});
    EXPECT(answered(bench, 404,
                    "{\"error\":\"Key not found\","
                    "\"message\":\"All replicas failed or key not found\"}"));
    ask(bench, "DELETE /delete/k", "");
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_MISSING});
    EXPECT(
        answered(bench, 404, "{\"error\":\"Key not found\",\"message\":\"Key does not exist\"}"));
    bench_free(bench);
}

TEST(nodes_are_named_by_digits_alone)
{
    static const char *const lines[] = {"POST /fail/",   "POST /fail/x",
                                        "POST /fail/-1", "POST /fail/1x",
                                        "POST /fail/+1", "POST /recover/1234567890"};
    struct bench *bench = bench_new();
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        ask(bench, lines[i], "");
        EXPECT(answered(bench, 404,
                        "{\"error\":\"Not found\",\"message\":\"There is no such page\"}"));
    }
    EXPECT(bench->carried == 0);
    ask(bench, "POST /fail/12", "");
    EXPECT(bench->request.verb == REPLICAS_FAIL && bench->request.node == 12);
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_DONE});
    EXPECT(answered(bench, 200, "{\"status\":\"success\",\"message\":\"Node 12 failed\"}"));
    ask(bench, "GET /nodes", "");
    answer(bench,
           &(struct replicas_answer){.node_count = 2, .nodes = {0, 1}, .is_alive = {true, false}});
    EXPECT(answered(bench, 200,
                    "{\"status\":\"success\",\"nodes\":["
                    "{\"node_id\":0,\"status\":\"alive\",\"port\":5000},"
                    "{\"node_id\":1,\"status\":\"dead\",\"port\":5001}]}"));
    bench_free(bench);
}

TEST(a_strategy_may_have_a_factor)
{
    struct bench *bench = bench_new();
    ask(bench, "POST /set_replication_strategy", "{\"replication_factor\": 2}");
    EXPECT(answered(bench, 400,
                    "{\"error\":\"Invalid input\","
                    "\"message\":\"Replication strategy is required\"}"));
    ask(bench, "POST /set_replication_strategy", "{\"strategy\": \"fullest\"}");
    EXPECT(answered(bench, 400,
                    "{\"error\":\"Invalid input\","
                    "\"message\":\"Replication strategy must be full or consistent\"}"));
    EXPECT(bench->carried == 0);
    ask(bench, "POST /set_replication_strategy", "{\"strategy\": \"full\"}");
    EXPECT(bench->request.is_full && bench->request.factor == 0);
    answer(bench, &(struct replicas_answer){.factor = 3});
    EXPECT(answered(bench, 200,
                    "{\"status\":\"success\","
                    "\"message\":\"Replication strategy set to full with factor 3\"}"));
    ask(bench, "POST /set_replication_strategy",
        "{\"strategy\": \"consistent\", \"replication_factor\": \"2\"}");
    EXPECT(!bench->request.is_full && bench->request.factor > NODES_MAX);
    answer(bench, &(struct replicas_answer){.outcome = REPLICAS_BAD_FACTOR, .factor = 3});
    EXPECT(answered(bench, 400,
                    "{\"error\":\"Invalid input\","
                    "\"message\":\"Replication factor must be a number from 1 to 3\"}"));
    bench_free(bench);
}

TEST(whoever_has_not_the_token_is_told_nothing_else)
{
    static const char *const tokens[] = {"",          "t0k",         "Bearer",     "Bearer t0",
                                         "Basic t0k", "Bearer t0kk", "bearer t0k", "Bearer T0K"};
    struct bench *bench = bench_new();
    for (size_t i = 0; i < sizeof tokens / sizeof tokens[0]; i++) {
        ask_as(bench, tokens[i], i % 2 == 0 ? "GET /nodes" : "GET /nothing", "");
        EXPECT(
            answered(bench, 403, "{\"error\":\"Unauthorized\",\"message\":\"Invalid API token\"}"));
    }
    EXPECT(bench->carried == 0);
    bench_free(bench);
}

TEST(a_client_that_leaves_abandons_what_it_waits_for)
{
    struct bench *bench = bench_new();
    ask(bench, "GET /nodes", "");
    EXPECT(bench->carried == 1 && bench->abandoned == 0);
    session_free(bench->session);
    EXPECT(bench->abandoned == 1);
    bench->session = NULL;
    bench_free(bench);
}
