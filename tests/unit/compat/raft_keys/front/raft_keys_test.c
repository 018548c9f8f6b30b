/* compat/raft_keys/front/raft_keys: what is asked of the node, and what each answer becomes. */
#include "compat/raft_keys/front/raft_keys.h"
#include "db/transaction.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

#define NOT_VALID       "\r\n\r\nThe request is not valid"
#define VALUE_NOT_VALID "\r\n\r\nThe request value is not valid"
#define TYPE_NOT_KNOWN  "\r\n\r\nThe request type is not correct"

/* Three nodes that hear each other; this one is the second, and leads. */
static struct bench *three_nodes(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    session_set_dialect(bench->session, &raft_keys_dialect);
    struct node_status *status = &bench->node.status;
    *status = (struct node_status){.self = 2,
                                   .booted = true,
                                   .leader = 2,
                                   .role = RAFT_LEADER,
                                   .term = 3,
                                   .commit_index = 8,
                                   .applied_index = 7,
                                   .last_index = 9,
                                   .first_index = 5,
                                   .peer_count = 3};
    for (node_id id = 1; id <= 3; id++) {
        struct node_peer_status *peer = &status->peers[id - 1];
        *peer = (struct node_peer_status){
            .id = id, .connected = true, .heard = true, .match_index = 8, .next_index = 10};
        (void)snprintf(peer->address, sizeof peer->address, "n%u:6000", id);
    }
    return bench;
}

static void ask(struct bench *bench, const char *line, const char *body)
{
    char text[1024];
    (void)snprintf(text, sizeof text, "%s HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n%s",
                   line, strlen(body), body);
    bench_send(bench, text);
}

/* The answer has this status and ends so. It is taken. */
static bool answered(struct bench *bench, int status, const char *end)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    char head[32];
    (void)snprintf(head, sizeof head, "HTTP/1.1 %d ", status);
    const size_t size = strlen(text);
    const bool is_so = strncmp(text, head, strlen(head)) == 0 && size >= strlen(end) &&
                       strcmp(text + size - strlen(end), end) == 0;
    if (!is_so) {
        print_message("got: %s\n", text);
    }
    buf_clear(output);
    return is_so;
}

static const struct request *last(const struct bench *bench)
{
    REQUIRE(bench->node.submitted > 0);
    return &bench->node.requests[bench->node.submitted - 1].copy;
}

static void answer_last(struct bench *bench, struct buf *reply)
{
    fake_answer(&bench->node, bench->node.submitted - 1, reply);
    buf_deinit(reply);
}

static void answer_error(struct bench *bench, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    answer_last(bench, &reply);
}

TEST(a_list_is_read_as_json)
{
    struct bench *bench = three_nodes();
    ask(bench, "GET /keys/a%20b?x=1", "");
    EXPECT(last(bench)->op == OP_LRANGE && last(bench)->a == 0 && last(bench)->b == -1);
    EXPECT(last(bench)->level == LEVEL_DEFAULT);
    EXPECT(bytes_equal(last(bench)->args[0], bytes_of_text("a b")));
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text("cat"));
    reply_bulk(&reply, bytes_of_text("\"\n\xc3\xa9"));
    answer_last(bench, &reply);
    EXPECT(answered(bench, 200, "\r\n\r\n[\"cat\", \"\\\"\\n\xc3\xa9\"]"));
    ask(bench, "GET /keys/a", "");
    reply_array(&reply, 1);
    reply_bulk(&reply, bytes_of_text("a\xff"));
    answer_last(bench, &reply);
    EXPECT(answered(bench, 409, "not UTF-8 text: read it with LRANGE"));
    ask(bench, "GET /keys/a", "");
    reply_array(&reply, 0);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 200, "\r\n\r\n[]"));
    ask(bench, "GET /keys/a", "");
    reply_nil(&reply);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 404, "\r\n\r\n"));
    bench_free(bench);
}

TEST(a_put_replaces_the_list_in_one_request)
{
    struct bench *bench = three_nodes();
    ask(bench, "POST /keys/k", "{\"type\": \"PUT\", \"value\": [\"cat\", \"\\u0000\"], \"x\": 1}");
    EXPECT(bench->node.submitted == 1 && last(bench)->op == OP_EXEC && last(bench)->a == 0);
    EXPECT(transaction_command_count(last(bench)) == 2);
    struct request command;
    struct bytes args[8];
    EXPECT(request_decode_inner(transaction_command(last(bench), 0), &command, args, 8) == Q_OK);
    EXPECT(command.op == OP_DEL && bytes_equal(args[0], bytes_of_text("k")));
    EXPECT(request_decode_inner(transaction_command(last(bench), 1), &command, args, 8) == Q_OK);
    EXPECT(command.op == OP_RPUSH && command.arg_count == 3);
    EXPECT(bytes_equal(args[1], bytes_of_text("cat")) && bytes_equal(args[2], bytes_of("", 1)));
    EXPECT(bench_got(bench, "")); /* Nothing is said before it is committed. */
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_integer(&reply, 1);
    reply_integer(&reply, 2);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 204, "\r\n\r\n"));
    ask(bench, "POST /keys/k", "{\"type\": \"PUT\", \"value\": []}");
    EXPECT(last(bench)->op == OP_SET && last(bench)->args[1].size == 0);
    fake_answer_status(&bench->node, 1, "OK");
    EXPECT(answered(bench, 204, "\r\n\r\n"));
    bench_free(bench);
}

TEST(an_append_is_one_string_more)
{
    struct bench *bench = three_nodes();
    ask(bench, "POST /keys/k", "{\"value\": \"dog\", \"type\": \"APPEND\"}");
    EXPECT(last(bench)->op == OP_RPUSH && last(bench)->flags == REQUEST_EMPTY_LIST);
    EXPECT(last(bench)->arg_count == 2);
    EXPECT(bytes_equal(last(bench)->args[1], bytes_of_text("dog")));
    struct buf reply = {0};
    reply_integer(&reply, 1);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 204, "\r\n\r\n"));
    bench_free(bench);
}

TEST(what_is_no_request_is_said_in_its_words_and_asks_the_node_nothing)
{
    const char *cases[][2] = {
        {"", NOT_VALID},
        {"{", NOT_VALID},
        {"[\"type\", \"value\"]", NOT_VALID},
        {"\"PUT\"", NOT_VALID},
        {"{\"type\": \"PUT\"}", NOT_VALID},
        {"{\"value\": [\"a\"]}", NOT_VALID},
        {"{\"type\": \"PUT\", \"value\": [\"a\"]} x", NOT_VALID},
        {"{\"type\": \"put\", \"value\": [\"a\"]}", TYPE_NOT_KNOWN},
        {"{\"type\": 1, \"value\": [\"a\"]}", TYPE_NOT_KNOWN},
        {"{\"type\": null, \"value\": [\"a\"]}", TYPE_NOT_KNOWN},
        {"{\"type\": \"PUT\", \"value\": \"a\"}", VALUE_NOT_VALID},
        {"{\"type\": \"PUT\", \"value\": {\"a\": \"b\"}}", VALUE_NOT_VALID},
        {"{\"type\": \"PUT\", \"value\": [\"a\", 1]}", VALUE_NOT_VALID},
        {"{\"type\": \"PUT\", \"value\": [[\"a\"]]}", VALUE_NOT_VALID},
        {"{\"type\": \"PUT\", \"value\": null}", VALUE_NOT_VALID},
        {"{\"type\": \"APPEND\", \"value\": [\"a\"]}", VALUE_NOT_VALID},
        {"{\"type\": \"APPEND\", \"value\": 1}", VALUE_NOT_VALID},
    };
    struct bench *bench = three_nodes();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ask(bench, "POST /keys/k", cases[i][0]);
        EXPECT(answered(bench, 400, cases[i][1]));
    }
    bench_send(bench, "\r\nGET\r\n\r\n");
    EXPECT(answered(bench, 400, "\r\n\r\nthe request is malformed"));
    EXPECT(session_wants_close(bench->session) && bench->node.submitted == 0);
    bench_free(bench);
}

TEST(other_paths_are_405_and_other_methods_501)
{
    const char *paths[] = {
        "GET /",       "GET /keys",   "GET /keys/",         "GET /keys/a/b",
        "GET /status", "POST /admin", "POST /admin/status", "GET /admin/status/"};
    const char *methods[] = {"PUT /keys/a", "DELETE /keys/a", "PATCH /x", "OPTIONS /", "HEAD /x"};
    struct bench *bench = three_nodes();
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        ask(bench, paths[i], "{\"type\": \"PUT\", \"value\": []}");
        EXPECT(answered(bench, 405, "\r\n\r\n"));
    }
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        ask(bench, methods[i], "");
        EXPECT(answered(bench, 501, "\r\n\r\n"));
    }
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(errors_of_the_node_are_503_unless_the_client_can_do_better)
{
    const struct {
        const char *prefix;
        int status;
    } cases[] = {{"CLUSTERDOWN", 503}, {"OUTCOMEUNKNOWN", 503}, {"BUSY", 503},
                 {"ERR", 503},         {"WRONGTYPE", 409},      {"TOOBIG", 413}};
    struct bench *bench = three_nodes();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char end[64];
        (void)snprintf(end, sizeof end, "\r\n\r\n%s why", cases[i].prefix);
        ask(bench, "GET /keys/k", "");
        answer_error(bench, cases[i].prefix, "why");
        EXPECT(answered(bench, cases[i].status, end));
        ask(bench, "POST /keys/k", "{\"type\": \"APPEND\", \"value\": \"a\"}");
        answer_error(bench, cases[i].prefix, "why");
        EXPECT(answered(bench, cases[i].status, end));
    }
    bench_free(bench);
}

/* Else the write would stay in the log of a leader that has just lost its followers. */
TEST(nothing_is_written_before_a_majority_was_found)
{
    struct bench *bench = three_nodes();
    bench->node.status.peers[0].connected = false;
    ask(bench, "POST /keys/k", "{\"type\": \"APPEND\", \"value\": \"a\"}");
    EXPECT(last(bench)->op == OP_RPUSH); /* Two of three. */
    struct buf reply = {0};
    reply_integer(&reply, 1);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 204, "\r\n\r\n"));
    bench->node.status.peers[2].connected = false;
    ask(bench, "POST /keys/k", "{\"type\": \"APPEND\", \"value\": \"a\"}");
    EXPECT(last(bench)->op == OP_NOTHING && last(bench)->level == LEVEL_LINEARIZABLE);
    answer_error(bench, "CLUSTERDOWN", "why");
    EXPECT(answered(bench, 503,
                    "CLUSTERDOWN why; no answer from the members at n1:6000, n3:6000. Start them "
                    "on their data directories; if a majority has lost its data, stop all nodes "
                    "and run quorate recover on a surviving directory"));
    EXPECT(bench->node.submitted == 2);
    ask(bench, "POST /keys/k", "{\"type\": \"PUT\", \"value\": [\"a\"]}");
    EXPECT(last(bench)->op == OP_NOTHING);
    fake_answer_status(&bench->node, 2, "OK");
    EXPECT(last(bench)->op == OP_EXEC && last(bench)->arg_count == 3);
    EXPECT(bytes_equal(last(bench)->args[0], bytes_of_text("k")) && bench_got(bench, ""));
    reply_array(&reply, 0);
    answer_last(bench, &reply);
    EXPECT(answered(bench, 204, "\r\n\r\n"));
    ask(bench, "POST /keys/k", "{\"type\": \"PUT\", \"value\": [\"a\"]}");
    bench_free(bench); /* While it waits. */
}

/* As many as fit into a request beside what else it has. */
TEST(a_list_may_have_65532_strings_and_no_more)
{
    struct bench *bench = three_nodes();
    for (size_t count = 65532; count <= 65533; count++) {
        struct buf body = {0};
        buf_append_text(&body, "{\"type\": \"PUT\", \"value\": [\"\"");
        for (size_t i = 1; i < count; i++) {
            buf_append_text(&body, ",\"\"");
        }
        buf_append_text(&body, "]}");
        char head[128];
        (void)snprintf(head, sizeof head,
                       "POST /keys/k HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n",
                       buf_size(&body));
        bench_send(bench, head);
        bench_send_bytes(bench, buf_bytes(&body).data, buf_size(&body));
        buf_deinit(&body);
        if (count == 65532) {
            struct bytes *args = heap_alloc(REQUEST_ARGS_MAX * sizeof *args);
            EXPECT(last(bench)->op == OP_EXEC &&
                   transaction_is_sound(last(bench), args, REQUEST_ARGS_MAX - 3));
            heap_free(args);
            struct buf reply = {0};
            reply_array(&reply, 0);
            answer_last(bench, &reply);
            EXPECT(answered(bench, 204, "\r\n\r\n"));
        }
    }
    EXPECT(answered(bench, 413, "exceeds a limit") && bench->node.submitted == 1);
    bench_free(bench);
}

TEST(a_string_may_be_as_large_as_a_value_and_no_larger)
{
    struct bench *bench = three_nodes();
    bench->front.value_size_max = 3;
    ask(bench, "POST /keys/k", "{\"type\": \"PUT\", \"value\": [\"a\", \"abcd\"]}");
    EXPECT(answered(bench, 413, "exceeds a limit"));
    ask(bench, "POST /keys/k", "{\"type\": \"APPEND\", \"value\": \"abcd\"}");
    EXPECT(answered(bench, 413, "exceeds a limit") && bench->node.submitted == 0);
    ask(bench, "POST /keys/k", "{\"type\": \"APPEND\", \"value\": \"abc\"}");
    EXPECT(bench->node.submitted == 1);
    bench_free(bench);
}

TEST(the_status_is_a_python_dict_in_the_order_of_old)
{
    struct bench *bench = three_nodes();
    bench->front.started_at_ms = 1999;
    bench->node.status.peers[2].connected = false;
    bench->node.status.peers[2].is_learner = true;
    ask(bench, "GET /admin/status", "");
    EXPECT(answered(
        bench, 200,
        "'revision': '1', 'self': TCPNode('n2:6000'), 'state': 2, 'leader': TCPNode('n2:6000'), "
        "'has_quorum': True, 'partner_nodes_count': 2, 'partner_node_status_server_n1:6000': 2, "
        "'partner_node_status_server_n3:6000': 0, 'readonly_nodes_count': 1, 'log_len': 5, "
        "'last_applied': 7, 'commit_idx': 8, 'raft_term': 3, 'next_node_idx_count': 2, "
        "'next_node_idx_server_n1:6000': 10, 'next_node_idx_server_n3:6000': 10, "
        "'match_idx_count': 2, 'match_idx_server_n1:6000': 8, 'match_idx_server_n3:6000': 8, "
        "'leader_commit_idx': 8, 'uptime': 3, 'self_code_version': 0, 'enabled_code_version': 0}"));
    bench->node.status.role = RAFT_PRE_CANDIDATE;
    bench->node.status.leader = NODE_NONE;
    bench->node.status.peers[0].connected = false;
    ask(bench, "GET /admin/status", "");
    EXPECT(answered(
        bench, 200,
        "'revision': '1', 'self': TCPNode('n2:6000'), 'state': 1, 'leader': None, "
        "'has_quorum': False, 'partner_nodes_count': 2, 'partner_node_status_server_n1:6000': 0, "
        "'partner_node_status_server_n3:6000': 0, 'readonly_nodes_count': 1, 'log_len': 5, "
        "'last_applied': 7, 'commit_idx': 8, 'raft_term': 3, 'next_node_idx_count': 0, "
        "'match_idx_count': 0, "
        "'leader_commit_idx': 8, 'uptime': 3, 'self_code_version': 0, 'enabled_code_version': 0}"));
    bench_free(bench);
}
