/* front/http/overflow, and the last answer of a session that is told to finish. */
#include "front/http/overflow.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#define READ  "GET /v1/default/k HTTP/1.1\r\nHost: a\r\n\r\n"
#define LIVEZ "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"

static struct bench *open_bench(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 3, 0, 1, 3);
    bench->node.status.booted = true;
    return bench;
}

static struct session *overflow_with(struct bench *bench, const char *request)
{
    struct session *session = session_new(&bench->front, SESSION_HTTP, "a", NULL, NULL);
    const struct bytes text = bytes_of_text(request);
    session_set_overflow(session);
    memcpy(session_input_reserve(session, text.size), text.data, text.size);
    session_input_added(session, text.size);
    return session;
}

static size_t count_in_output(struct session *session, const char *part)
{
    const struct bytes output = buf_bytes(session_output(session));
    const size_t size = strlen(part);
    size_t count = 0;
    for (size_t at = 0; at + size <= output.size; at++) {
        count += memcmp(output.data + at, part, size) == 0;
    }
    return count;
}

TEST(slow_requests_leave_half_of_the_overflow_connections_to_probes)
{
    enum { HALF = HTTP_OVERFLOW_MAX / 2 };
    struct bench *bench = open_bench();
    struct session *slow[HALF];
    for (size_t i = 0; i < HALF; i++) {
        slow[i] = overflow_with(bench, READ);
        EXPECT(session_is_busy(slow[i]));
    }
    struct session *refused = overflow_with(bench, READ);
    EXPECT(count_in_output(refused, "HTTP/1.1 503") == 1 && session_wants_close(refused));
    EXPECT(count_in_output(refused, "limit of HTTP connections") == 1);
    EXPECT(bench->node.submitted == HALF && bench->front.overflow_refused == 1);
    struct session *probe = overflow_with(bench, LIVEZ LIVEZ);
    EXPECT(count_in_output(probe, "HTTP/1.1 200") == 1 && session_wants_close(probe));
    session_free(slow[0]);
    slow[0] = overflow_with(bench, READ);
    EXPECT(session_is_busy(slow[0]));
    for (size_t i = 0; i < HALF; i++) {
        session_free(slow[i]);
    }
    session_free(refused);
    session_free(probe);
    EXPECT(bench->front.overflow_requests == 0);
    bench_free(bench);
}

TEST(long_polls_leave_overflow_connections_to_other_requests)
{
    enum { QUARTER = HTTP_OVERFLOW_MAX / 4 };
    struct bench *bench = open_bench();
    char poll[200];
    (void)snprintf(poll, sizeof poll,
                   "GET /v1/cluster/keyspaces/default/changes?wait=60000&from=%08x/1:5 HTTP/1.0"
                   "\r\n\r\n",
                   (uint32_t)bench->node.map->cluster_id);
    struct session *polls[QUARTER + 1];
    for (size_t i = 0; i <= QUARTER; i++) {
        polls[i] = overflow_with(bench, poll);
        EXPECT(session_is_polling(polls[i]) == (i < QUARTER));
    }
    EXPECT(count_in_output(polls[QUARTER], "HTTP/1.1 503") == 1);
    struct session *read = overflow_with(bench, READ);
    EXPECT(session_is_busy(read));
    session_free(read);
    for (size_t i = 0; i <= QUARTER; i++) {
        session_free(polls[i]);
    }
    bench_free(bench);
}

TEST(a_finishing_session_answers_all_it_has_read_and_closes_with_the_last_answer)
{
    struct bench *bench = open_bench();
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n" LIVEZ LIVEZ);
    session_finish(bench->session);
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(count_in_output(bench->session, "Connection: keep-alive") == 2);
    EXPECT(count_in_output(bench->session, "Connection: close") == 1);
    EXPECT(session_wants_close(bench->session));
    bench_free(bench);
}

TEST(a_request_under_way_when_the_session_is_told_to_finish_is_its_last)
{
    struct bench *bench = open_bench();
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n");
    session_finish(bench->session);
    EXPECT(!session_wants_close(bench->session));
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(count_in_output(bench->session, "Connection: close") == 1);
    EXPECT(session_wants_close(bench->session));
    bench_free(bench);
}
