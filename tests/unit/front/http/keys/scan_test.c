/* front/http/keys/scan: pages of keys, and lines that come as fast as they are read. */
#include "front/session/session.h"
#include "node/router/scan/scan_cursor.h"
#include "unit/front/http_bench.h"

/* A page of `count` keys "k<n>", each with a value of `size` bytes unless that is 0. */
static void answer_keys(struct bench *bench, const char *cursor, size_t count, size_t size)
{
    struct buf reply = {0};
    struct buf value = {0};
    for (size_t i = 0; i < size; i++) {
        buf_append_text(&value, "v");
    }
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text(cursor));
    reply_array(&reply, size > 0 ? 3 * count : count);
    for (size_t i = 0; i < count; i++) {
        char key[24];
        (void)snprintf(key, sizeof key, "k%zu", i);
        reply_bulk(&reply, bytes_of_text(key));
        if (size > 0) {
            reply_bulk(&reply, buf_bytes(&value));
            reply_integer(&reply, 7);
        }
    }
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&value);
    buf_deinit(&reply);
}

/* Whether the last request continues at this short cursor (db/keys/key_cursor.h). */
static bool asks_from(struct bench *bench, uint64_t cursor)
{
    return (uint64_t)last_request(bench)->a == scan_cursor_from_client(cursor);
}

TEST(a_page_has_keys_and_where_to_go_on)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    ask(bench, "GET /v1/default?prefix=a%2A+b&limit=2&cursor=26", NULL);
    EXPECT(last_request(bench)->op == OP_SCAN && last_request(bench)->flags == 0);
    EXPECT(asks_from(bench, 26) && last_request(bench)->b == 1000);
    EXPECT(bytes_equal(last_request(bench)->args[0], bytes_of_text("a\\* b*")));
    answer_keys(bench, "98", 2, 0);
    EXPECT(answered(bench, 200, "\r\n\r\n{\"cursor\":\"98\",\"keys\":[\"k0\",\"k1\"]}\n"));
    ask(bench, "GET /v1/default?values=1", NULL);
    EXPECT(last_request(bench)->flags == REQUEST_SCAN_VALUES && last_request(bench)->b == 100);
    answer_keys(bench, "0", 1, 2);
    EXPECT(answered(
        bench, 200,
        "{\"cursor\":null,\"items\":[{\"key\":\"k0\",\"value\":\"vv\",\"version\":\"7.0\"}]"
        "}\n"));
    bench_free(bench);
}

/* The order of a scan is that of the keys' hashes: those behind a key are known by its name. */
TEST(a_page_can_begin_behind_a_key)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    ask(bench, "GET /v1/default?after=k0", NULL);
    EXPECT(last_request(bench)->a > 0);
    answer_keys(bench, "0", 1, 0);
    EXPECT(answered(bench, 200, "\"keys\":[]"));
    bench_free(bench);
}

TEST(a_page_is_empty_only_at_the_end)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    ask(bench, "GET /v1/default?after=k0&limit=1", NULL);
    EXPECT(last_request(bench)->b == 2);
    answer_keys(bench, "10", 1, 0);
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2 && asks_from(bench, 10));
    answer_keys(bench, "34", 2, 0);
    EXPECT(answered(bench, 200, "{\"cursor\":\"34\",\"keys\":[\"k1\"]}"));
    bench_free(bench);
}

TEST(a_page_collects_scattered_keys_up_to_its_limit_but_not_without_end)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    ask(bench, "GET /v1/default?prefix=k&limit=3", NULL);
    answer_keys(bench, "10", 1, 0);
    session_resume(bench->session);
    EXPECT(asks_from(bench, 10));
    answer_keys(bench, "34", 2, 0);
    EXPECT(answered(bench, 200, "{\"cursor\":\"34\",\"keys\":[\"k0\",\"k0\",\"k1\"]}"));
    ask(bench, "GET /v1/default?values=1", NULL);
    answer_keys(bench, "10", 1, (size_t)512 * 1024);
    EXPECT(answered(bench, 200, "{\"cursor\":\"10\",\"items\":["));
    ask(bench, "GET /v1/default?prefix=k", NULL);
    answer_keys(bench, "10", 1, 0);
    for (int i = 1; i < 100; i++) {
        session_resume(bench->session);
        answer_keys(bench, "18", 0, 0);
    }
    EXPECT(answered(bench, 200, "{\"cursor\":\"18\",\"keys\":[\"k0\"]}"));
    bench_free(bench);
}

TEST(keys_beyond_the_limit_are_left_for_the_next_page)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    char wanted[100];
    (void)snprintf(wanted, sizeof wanted, "{\"cursor\":\"%llu\",\"keys\":[\"k0\",\"k1\"]}",
                   (unsigned long long)scan_cursor_for_client(SCAN_BY_PLACE,
                                                              scan_place_of(bytes_of_text("k2"))));
    ask(bench, "GET /v1/default?prefix=k&limit=2", NULL);
    answer_keys(bench, "0", 5, 0);
    EXPECT(answered(bench, 200, wanted));
    bench_free(bench);
}

TEST(wrong_queries_are_refused)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    fake_keyspace(&bench->node, 1, "carts")->engine = CLUSTER_ENGINE_LEADERLESS;
    static const char *const wrong[] = {"limit=0",   "limit=x",  "cursor=-1",        "prefix=%zz",
                                        "after=%zz", "values=x", "after=a&cursor=26"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        char line[100];
        (void)snprintf(line, sizeof line, "GET /v1/default?%s", wrong[i]);
        EXPECT(asks(bench, line, NULL, 400, "\"error\":\"bad_query\""));
    }
    EXPECT(asks(bench, "GET /v1/carts?values=1", NULL, 400, "\"error\":\"needs_raft\""));
    EXPECT(asks(bench, "GET /v1/default?level=one", NULL, 400, "\"error\":\"bad_level\""));
    bench_free(bench);
}

#define LINES "Accept: application/x-ndjson\r\n\r\n"

TEST(lines_come_page_by_page_until_there_are_no_more)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    ask(bench, "GET /v1/default", LINES);
    EXPECT(last_request(bench)->b == 1000);
    answer_keys(bench, "10", 1, 0);
    EXPECT(bench->node.submitted == 1); /* The loop has its turn first. */
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2 && asks_from(bench, 10));
    answer_keys(bench, "0", 0, 0);
    EXPECT(answered(bench, 200,
                    "Content-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n"));
    ask(bench, "GET /v1/default?limit=3", LINES);
    EXPECT(last_request(bench)->b == 3);
    answer_keys(bench, "10", 2, 0);
    session_resume(bench->session);
    EXPECT(last_request(bench)->b == 1000);
    answer_keys(bench, "34", 1, 0);
    EXPECT(answered(bench, 200,
                    "\r\n\r\n1a\r\n{\"key\":\"k0\"}\n{\"key\":\"k1\"}\n\r\n"
                    "d\r\n{\"key\":\"k0\"}\n\r\n10\r\n{\"cursor\":\"34\"}\n\r\n0\r\n\r\n"));
    bench_free(bench);
}

/* Memory does not grow with the keyspace: the node is asked when the client has read. */
TEST(a_client_that_does_not_read_is_sent_no_more)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    const size_t half = SESSION_OUTPUT_MAX / 2;
    ask(bench, "GET /v1/default?values=1", LINES);
    answer_keys(bench, "10", 1, half);
    session_resume(bench->session);
    answer_keys(bench, "18", 1, half);
    EXPECT(bench->node.submitted == 2 && session_is_full(bench->session));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2);
    buf_clear(session_output(bench->session));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 3 && asks_from(bench, 18));
    /* What fails now is said in the last line, with where to go on. */
    struct buf reply = {0};
    reply_error(&reply, "CLUSTERDOWN", "no leader");
    fake_answer(&bench->node, 2, &reply);
    buf_deinit(&reply);
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(output).data,
                  "{\"cursor\":\"18\",\"error\":\"unavailable\"") != NULL);
    buf_clear(output);
    ask(bench, "GET /v1/default", LINES);
    session_free(bench->session);
    EXPECT(bench->node.cancelled == 1);
    bench->session = bench_session(bench, SESSION_HTTP);
    bench_free(bench);
}

/* A level that this node answers by itself: the walk through many keys of which none fits must let
 * the loop have its turns. */
TEST(a_page_that_comes_at_once_ends_the_turn)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text("9"));
    reply_array(&reply, 0);
    bench->node.reply_at_once = &reply;
    ask(bench, "GET /v1/default?level=local&prefix=zzz", LINES);
    EXPECT(bench->node.submitted == 1 && session_is_full(bench->session));
    for (size_t turn = 2; turn < 5; turn++) {
        const size_t wakes = bench->wakes;
        session_resume(bench->session);
        EXPECT(bench->node.submitted == turn && bench->wakes > wakes);
    }
    buf_clear(&reply);
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text("0"));
    reply_array(&reply, 0);
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 5 && !session_is_full(bench->session));
    EXPECT(answered(bench, 200, "{\"cursor\":null}\n"));
    buf_deinit(&reply);
    bench_free(bench);
}

/* HTTP/1.0 knows no chunks: the end of the body is that of the connection. */
TEST(an_older_client_is_sent_lines_up_to_the_end)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench_send(bench, "GET /v1/default HTTP/1.0\r\n" LINES);
    answer_keys(bench, "0", 1, 0);
    EXPECT(session_wants_close(bench->session));
    EXPECT(answered(bench, 200, "Connection: close\r\n\r\n{\"key\":\"k0\"}\n{\"cursor\":null}\n"));
    bench_free(bench);
}
