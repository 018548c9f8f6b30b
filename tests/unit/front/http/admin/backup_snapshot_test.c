/* front/http/admin/backup_snapshot: what is asked of the node, and how it is answered. */
#include "harness/test.h"
#include "unit/front/fake_node.h"

static struct bench *new_bench(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.status.self = 1;
    bench->node.status.booted = true;
    return bench;
}

static void ask(struct bench *bench, const char *method, const char *path)
{
    char text[400];
    snprintf(text, sizeof text,
             "%s /v1/cluster%s HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
             "Content-Length: 0\r\n\r\n",
             method, path);
    bench_send(bench, text);
}

/* True when the answer begins with that status and has these words; takes it. */
static bool got(struct bench *bench, int status, const char *words)
{
    char head[32];
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    snprintf(head, sizeof head, "HTTP/1.1 %d ", status);
    const bool is_it = strncmp(text, head, strlen(head)) == 0 && strstr(text, words) != NULL;
    if (!is_it) {
        print_message("# got: %s\n", text);
    }
    buf_clear(output);
    return is_it;
}

static bool is_refused(
    struct bench *bench, const char *method, const char *path, int status, const char *words)
{
    ask(bench, method, path);
    return bench->node.cut_opening == NULL && bench->node.cut_page == NULL &&
           got(bench, status, words);
}

static void end_opening(struct bench *bench, int result, node_id leader)
{
    struct backup_opening *opening = bench->node.cut_opening;
    REQUIRE(opening != NULL);
    bench->node.cut_opening = NULL;
    opening->result = result;
    opening->leader = leader;
    opening->cut = (struct node_backup){
        .id = 77, .group = opening->group, .index = 12, .term = 4, .time_ms = 1700000000000};
    opening->done(opening);
}

static void end_page(struct bench *bench, int result, const char *text)
{
    struct backup_page *page = bench->node.cut_page;
    REQUIRE(page != NULL);
    bench->node.cut_page = NULL;
    page->result = result;
    page->bytes = bytes_of_text(text);
    page->done(page);
}

TEST(a_cut_is_opened_and_each_reason_against_it_has_its_answer)
{
    struct bench *bench = new_bench();
    ask(bench, "POST", "/shards/3/cut");
    REQUIRE(bench->node.cut_opening != NULL);
    EXPECT(bench->node.cut_opening->group == 3);
    EXPECT(buf_size(session_output(bench->session)) == 0);
    end_opening(bench, Q_OK, NODE_NONE);
    EXPECT(got(bench, 200,
               "{\"cut\":77,\"node\":1,\"shard\":3,\"index\":12,\"term\":4,"
               "\"time_ms\":1700000000000,\"reshard\":0,\"passed\":0,\"frozen\":0}"));
    const struct {
        int result;
        node_id leader;
        int status;
        const char *words;
    } rows[] = {{Q_ENOTFOUND, 0, 404, "\"not_found\""},
                {Q_ENOTLEADER, 2, 503, "\"not_leader\",\"message\":\"another node leads"},
                {Q_ENOTLEADER, 2, 503, "\"detail\":\"2\""},
                {Q_ENOTLEADER, 0, 503, "\"not_leader\",\"message\":\"nobody is known"},
                {Q_EBUSY, 0, 503, "\"busy\""},
                {Q_EUNAVAILABLE, 0, 503, "\"not_ready\""}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ask(bench, "POST", "/shards/3/cut");
        end_opening(bench, rows[i].result, rows[i].leader);
        EXPECT(got(bench, rows[i].status, rows[i].words));
    }
    bench_free(bench);
}

static void ask_for_cuts(struct bench *bench, const char *body)
{
    char text[400];
    snprintf(text, sizeof text,
             "POST /v1/cluster/cuts HTTP/1.1\r\nHost: localhost\r\n"
             "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
             strlen(body), body);
    bench_send(bench, text);
}

TEST(a_request_for_several_cuts_lists_those_that_were_made)
{
    struct bench *bench = new_bench();
    ask_for_cuts(bench, "{\"shards\":[3],\"rows\":true}");
    REQUIRE(bench->node.cut_opening != NULL);
    EXPECT(bench->node.cut_opening->is_of_rows);
    end_opening(bench, Q_OK, NODE_NONE);
    EXPECT(got(bench, 200, "{\"cuts\":[{\"cut\":77,\"node\":1,\"shard\":3,"));
    ask_for_cuts(bench, "{\"shards\":[3]}");
    end_opening(bench, Q_ENOTLEADER, 2);
    EXPECT(got(bench, 200, "{\"cuts\":[]}"));
    const char *const bad[] = {"",
                               "[3]",
                               "{\"shards\":[]}",
                               "{\"shards\":[3,-1]}",
                               "{\"shards\":[4294967296]}",
                               "{\"shards\":[\"3\"]}",
                               "{\"shards\":[3],\"rows\":1}",
                               "{\"shards\":[3],\"reshard\":1}"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        ask_for_cuts(bench, bad[i]);
        EXPECT(bench->node.cut_opening == NULL && got(bench, 400, "needs `shards`"));
    }
    bench_free(bench);
}

TEST(pages_are_asked_for_by_slots_and_answered_as_bytes)
{
    struct bench *bench = new_bench();
    ask(bench, "GET", "/cuts/5/records?page=2&from=100&to=200&alive=99");
    const struct backup_page *page = bench->node.cut_page;
    REQUIRE(page != NULL);
    EXPECT(page->cut == 5 && page->number == 2 && page->slot_from == 100 && page->slot_to == 200);
    EXPECT(page->alive_ms == 99 && page->content == BACKUP_RECORDS);
    end_page(bench, Q_OK, "some bytes");
    EXPECT(got(bench, 200, "Content-Type: application/octet-stream\r\nContent-Length: 10\r\n"));
    ask(bench, "GET", "/cuts/5/slots");
    page = bench->node.cut_page;
    REQUIRE(page != NULL);
    EXPECT(page->number == 0 && page->slot_from == 0 && page->slot_to == BACKUP_SLOT_END);
    EXPECT(page->content == BACKUP_SLOTS);
    end_page(bench, Q_ENOTFOUND, "");
    EXPECT(got(bench, 404, "\"cut_gone\""));
    ask(bench, "GET", "/cuts/5/slots?page=7");
    end_page(bench, Q_ESTALE, "");
    EXPECT(got(bench, 409, "\"wrong_page\""));
    ask(bench, "GET", "/cuts/5/slots");
    end_page(bench, Q_ECORRUPT, "");
    EXPECT(got(bench, 500, "\"storage\""));
    bench_free(bench);
}

TEST(what_makes_no_sense_is_refused_before_the_node_hears_of_it)
{
    struct bench *bench = new_bench();
    EXPECT(is_refused(bench, "GET", "/cuts/5/records?from=9&to=9", 400, "\"bad_field\""));
    EXPECT(is_refused(bench, "GET", "/cuts/5/records?to=16385", 400, "\"detail\":\"to\""));
    EXPECT(is_refused(bench, "GET", "/cuts/5/records?page=x", 400, "\"detail\":\"page\""));
    EXPECT(is_refused(bench, "GET", "/cuts/x/records", 404, "\"not_found\""));
    EXPECT(is_refused(bench, "GET", "/cuts/5/other", 404, "\"not_found\""));
    EXPECT(is_refused(bench, "GET", "/cuts", 405, "Allow: POST"));
    EXPECT(is_refused(bench, "POST", "/cuts/5", 405, "Allow: GET, HEAD, DELETE"));
    EXPECT(is_refused(bench, "POST", "/cuts/5/slots", 405, "Allow: GET"));
    EXPECT(is_refused(bench, "GET", "/shards/5/cut", 405, "Allow: POST"));
    EXPECT(is_refused(bench, "POST", "/shards/5/cuts", 404, "\"not_found\""));
    EXPECT(is_refused(bench, "POST", "/shards/-1/cut", 404, "\"not_found\""));
    bench_send(bench, "POST /v1/cluster/shards/1/cut HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench->node.cut_opening == NULL && got(bench, 415, "\"bad_type\""));
    bench_free(bench);
}

TEST(a_cut_is_shown_and_closed)
{
    struct bench *bench = new_bench();
    ask(bench, "GET", "/cuts/5");
    EXPECT(got(bench, 200, "{\"cut\":5,\"node\":1,\"shard\":2,\"index\":9,"));
    ask(bench, "GET", "/cuts/6");
    EXPECT(got(bench, 404, "\"cut_gone\""));
    ask(bench, "DELETE", "/cuts/5");
    EXPECT(got(bench, 200, "{\"closed\":true}"));
    ask(bench, "DELETE", "/cuts/6");
    EXPECT(got(bench, 404, "\"cut_gone\""));
    bench_free(bench);
}

TEST(a_connection_that_goes_takes_its_question_along)
{
    struct bench *bench = new_bench();
    ask(bench, "POST", "/shards/3/cut");
    const struct bench *const seen = bench;
    session_free(bench->session);
    EXPECT(seen->node.cut_opening == NULL && seen->node.cancelled == 1);
    bench->session = bench_session(bench, SESSION_HTTP);
    ask(bench, "GET", "/cuts/5/records");
    session_free(bench->session);
    EXPECT(seen->node.cut_page == NULL && seen->node.cancelled == 2);
    bench->session = bench_session(bench, SESSION_HTTP);
    bench_free(bench);
}
