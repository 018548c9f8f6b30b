/* front/resp/transaction: MULTI, EXEC, DISCARD, WATCH, UNWATCH of one connection. */
#include "base/os/heap.h"
#include "db/transaction.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

static const char ABORTED[] = "-EXECABORT Transaction discarded because of previous errors.\r\n";

static const struct request *request_at(const struct bench *b, size_t index)
{
    REQUIRE(index < b->node.submitted);
    return &b->node.requests[index].copy;
}

static void answer_versions(struct bench *b, size_t index, size_t count, int64_t first)
{
    struct buf reply = {0};
    reply_array(&reply, count);
    for (size_t i = 0; i < count; i++) {
        reply_integer(&reply, first + (int64_t)i);
    }
    fake_answer(&b->node, index, &reply);
    buf_deinit(&reply);
    session_resume(b->session);
}

static void answer_error(struct bench *b, size_t index, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    fake_answer(&b->node, index, &reply);
    buf_deinit(&reply);
    session_resume(b->session);
}

static void answer_nil(struct bench *b, size_t index)
{
    struct buf reply = {0};
    reply_nil(&reply);
    fake_answer(&b->node, index, &reply);
    buf_deinit(&reply);
    session_resume(b->session);
}

TEST(exec_is_one_request_with_all_that_was_queued)
{
    struct bench *b = bench_new(SESSION_RESP);
    EXPECT(bench_says(b, "multi\r\n", "+OK\r\n"));
    EXPECT(bench_says(b, "set k v\r\nlpop {k}l 2\r\nsetnx k w\r\nget k\r\n",
                      "+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"));
    EXPECT(b->node.submitted == 0);
    bench_send(b, "EXEC REQID 1700000000000-a\r\n");
    EXPECT(b->node.submitted == 1);
    const struct request *exec = request_at(b, 0);
    EXPECT(exec->op == OP_EXEC && exec->a == 0 && transaction_command_count(exec) == 4);
    EXPECT(bytes_equal(exec->args[0], bytes_of_text("k")));
    EXPECT(bytes_equal(exec->request_id, bytes_of_text("1700000000000-a")));
    static struct bytes args[REQUEST_ARGS_MAX];
    struct request pop;
    EXPECT(request_decode_inner(transaction_command(exec, 1), &pop, args, REQUEST_ARGS_MAX) == 0);
    EXPECT(pop.op == OP_LPOP && pop.a == 2 && bytes_equal(pop.args[0], bytes_of_text("{k}l")));
    /* Each reply in the form of its own command. */
    struct buf reply = {0};
    reply_array(&reply, 4);
    reply_status(&reply, "OK");
    reply_nil(&reply);
    reply_nil(&reply);
    reply_bulk(&reply, bytes_of_text("v"));
    fake_answer(&b->node, 0, &reply);
    buf_deinit(&reply);
    EXPECT(bench_got(b, "*4\r\n+OK\r\n*-1\r\n:0\r\n$1\r\nv\r\n"));
    EXPECT(bench_says(b, "exec\r\n", "-ERR EXEC without MULTI\r\n"));
    EXPECT(b->front.queued_bytes == 0);
    bench_free(b);
}

TEST(a_whole_transaction_may_come_in_one_piece)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "watch k\r\nget k\r\nmulti\r\nset k 1\r\nexec\r\nget k\r\n");
    /* GET waits for the version, or it might be served before: seed 67 lost an update by that. */
    EXPECT(b->node.submitted == 1 && request_at(b, 0)->op == OP_VERSIONS);
    answer_versions(b, 0, 1, 77);
    EXPECT(b->node.submitted == 2 && request_at(b, 1)->op == OP_GET); /* And EXEC for GET. */
    fake_answer_text(&b->node, 1, "0");
    session_resume(b->session);
    EXPECT(b->node.submitted == 3); /* And GET for EXEC. */
    const struct request *exec = request_at(b, 2);
    EXPECT(exec->a == 1 && transaction_command_count(exec) == 1);
    EXPECT(transaction_watched(exec, 0).version == 77);
    EXPECT(bytes_equal(transaction_watched(exec, 0).key, bytes_of_text("k")));
    EXPECT(bench_got(b, "+OK\r\n$1\r\n0\r\n+OK\r\n+QUEUED\r\n"));
    answer_nil(b, 2);
    EXPECT(b->node.submitted == 4 && request_at(b, 3)->op == OP_GET);
    EXPECT(bench_got(b, "*-1\r\n"));
    bench_free(b);
}

TEST(nil_of_exec_is_null_in_resp3)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "hello 3\r\n");
    buf_clear(session_output(b->session));
    bench_send(b, "multi\r\nget k\r\nexec\r\n");
    answer_nil(b, 0);
    EXPECT(bench_got(b, "+OK\r\n+QUEUED\r\n_\r\n"));
    bench_free(b);
}

TEST(what_redis_refuses_is_refused_in_its_words)
{
    struct bench *b = bench_new(SESSION_RESP);
    EXPECT(bench_says(b, "exec\r\n", "-ERR EXEC without MULTI\r\n"));
    EXPECT(bench_says(b, "discard\r\n", "-ERR DISCARD without MULTI\r\n"));
    EXPECT(bench_says(b, "unwatch\r\n", "+OK\r\n"));
    EXPECT(bench_says(b, "multi\r\nmulti\r\nwatch k\r\nexec\r\n",
                      "+OK\r\n-ERR MULTI calls can not be nested\r\n"
                      "-ERR WATCH inside MULTI is not allowed\r\n*0\r\n"));
    EXPECT(bench_says(b, "multi\r\nfoo\r\nexec\r\nexec\r\n",
                      "+OK\r\n-ERR unknown command 'foo', with args beginning with: \r\n"
                      "-EXECABORT Transaction discarded because of previous errors.\r\n"
                      "-ERR EXEC without MULTI\r\n"));
    EXPECT(bench_says(b, "multi\r\nexec now\r\nexec\r\n",
                      "+OK\r\n-EXECABORT Transaction discarded because of: wrong number of "
                      "arguments for 'exec' command\r\n-ERR EXEC without MULTI\r\n"));
    EXPECT(b->node.submitted == 0);
    bench_free(b);
}

/* Every one of these must leave nothing to be executed. */
TEST(a_command_refused_while_queueing_aborts_the_transaction)
{
    static const struct {
        const char *command;
        const char *reply;
    } rows[] = {
        {"get\r\n", "-ERR wrong number of arguments for 'get' command\r\n"},
        {"set k v what\r\n", "-ERR syntax error\r\n"},
        {"echo\r\n", "-ERR wrong number of arguments for 'echo' command\r\n"},
        {"config get\r\n", "-ERR wrong number of arguments for 'config|get' command\r\n"},
        {"slowlog what\r\n",
         "-ERR unknown subcommand 'what' of 'slowlog'; its subcommand HELP lists them\r\n"},
        {"subscribe c\r\n",
         "-ERR 'subscribe' is not possible inside MULTI: send it outside the transaction\r\n"},
        {"client reply off\r\n",
         "-ERR 'client|reply' is not possible inside MULTI: send it outside the transaction\r\n"},
        {"function list\r\n",
         "-ERR 'function|list' is not possible inside MULTI: send it outside the transaction\r\n"},
        {"q.inspect k\r\n", "-ERR 'q.inspect' is not possible inside MULTI\r\n"},
        {"q.siblings k\r\n", "-ERR 'q.siblings' is not possible inside MULTI\r\n"},
        {"discard x\r\n", "-ERR wrong number of arguments for 'discard' command\r\n"},
        {"watch\r\n", "-ERR wrong number of arguments for 'watch' command\r\n"},
        {"get other\r\n", "-CROSSSLOT Keys in request don't hash to the same slot\r\n"},
        {"mset k 1 other 2\r\n", "-CROSSSLOT Keys in request don't hash to the same slot\r\n"},
        {"set k v REQID 1700000000000-a\r\n",
         "-ERR LEVEL, MAXSTALE and REQID are not possible inside MULTI; EXEC takes REQID\r\n"},
        {"get k LEVEL local\r\n",
         "-ERR LEVEL, MAXSTALE and REQID are not possible inside MULTI; EXEC takes REQID\r\n"},
        {"set k v REQID nonsense\r\n",
         "-ERR REQID must be <unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->\r\n"},
    };
    struct bench *b = bench_new(SESSION_RESP);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        EXPECT(bench_says(b, "multi\r\nset k v\r\n", "+OK\r\n+QUEUED\r\n"));
        EXPECT(bench_says(b, rows[i].command, rows[i].reply));
        EXPECT(bench_says(b, "set k v\r\n", "+QUEUED\r\n"));
        EXPECT(bench_says(b, "exec\r\n", ABORTED));
    }
    EXPECT(b->node.submitted == 0 && b->front.queued_bytes == 0);
    bench_free(b);
}

/* EXEC of SET and a placeholder. */
static void answer_committed(struct bench *b, size_t index)
{
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_status(&reply, "OK");
    reply_nil(&reply);
    fake_answer(&b->node, index, &reply);
    buf_deinit(&reply);
}

TEST(a_command_about_the_node_runs_only_after_a_commit_and_before_what_follows)
{
    static const char lines[] =
        "multi\r\nset k v\r\nclient setname a\r\nexec\r\nclient getname\r\n";
    static const char queued[] = "+OK\r\n+QUEUED\r\n+QUEUED\r\n";
    struct bench *b = bench_new(SESSION_RESP);
    EXPECT(bench_says(b, lines, queued));
    answer_nil(b, 0);
    EXPECT(bench_got(b, "*-1\r\n$-1\r\n"));
    EXPECT(bench_says(b, lines, queued));
    answer_error(b, 1, "OUTCOMEUNKNOWN", "no answer");
    EXPECT(bench_got(b, "-OUTCOMEUNKNOWN no answer\r\n$-1\r\n"));
    EXPECT(bench_says(b, lines, queued));
    answer_committed(b, 2);
    session_resume(b->session);
    session_resume(b->session);
    EXPECT(bench_got(b, "*2\r\n+OK\r\n+OK\r\n$1\r\na\r\n"));
    EXPECT(b->front.queued_bytes == 0);
    /* The client leaves between the commit and the command. */
    EXPECT(bench_says(b, lines, queued));
    answer_committed(b, 3);
    bench_free(b);
}

TEST(discard_and_reset_forget_what_was_queued_and_watched)
{
    static const char *const ends[] = {"multi\r\nset k v\r\ndiscard\r\n", "unwatch\r\n",
                                       "multi\r\nset k v\r\nreset\r\n"};
    struct bench *b = bench_new(SESSION_RESP);
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        bench_send(b, "watch k {k}2\r\n");
        answer_versions(b, 2 * i, 2, 5);
        bench_send(b, ends[i]);
        EXPECT(b->front.queued_bytes == 0);
        buf_clear(session_output(b->session));
        bench_send(b, "multi\r\nget other\r\nexec\r\n"); /* Of another slot, too. */
        EXPECT(b->node.submitted == 2 * i + 2 && request_at(b, 2 * i + 1)->a == 0);
        answer_nil(b, 2 * i + 1);
        EXPECT(bench_got(b, "+OK\r\n+QUEUED\r\n*-1\r\n"));
    }
    bench_free(b);
}

TEST(a_watch_that_failed_stops_exec_until_it_is_repeated_or_taken_back)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "watch k\r\nmulti\r\nset k 1\r\nexec\r\n");
    answer_error(b, 0, "CLUSTERDOWN", "no leader");
    EXPECT(b->node.submitted == 1);
    EXPECT(bench_got(b, "-CLUSTERDOWN no leader\r\n+OK\r\n+QUEUED\r\n"
                        "-EXECABORT Transaction discarded because of previous errors.\r\n"));
    bench_send(b, "watch k\r\n");
    answer_error(b, 1, "CLUSTERDOWN", "no leader");
    bench_send(b, "watch k\r\n"); /* Asked again, and known now. */
    answer_versions(b, 2, 1, 9);
    bench_send(b, "multi\r\nset k 1\r\nexec\r\n");
    EXPECT(b->node.submitted == 4 && transaction_watched(request_at(b, 3), 0).version == 9);
    answer_nil(b, 3);
    bench_send(b, "watch k\r\n");
    answer_error(b, 4, "CLUSTERDOWN", "no leader");
    bench_send(b, "unwatch\r\nmulti\r\nset k 1\r\nexec\r\n");
    EXPECT(b->node.submitted == 6 && request_at(b, 5)->a == 0);
    answer_nil(b, 5);
    buf_clear(session_output(b->session));
    /* Refused before anybody was asked. */
    EXPECT(bench_says(b, "watch k other\r\nmulti\r\nset k 1\r\nexec\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n+OK\r\n+QUEUED\r\n"
                      "-EXECABORT Transaction discarded because of previous errors.\r\n"));
    EXPECT(bench_says(b, "q.with LEVEL local watch k\r\nmulti\r\nexec\r\n",
                      "-LEVEL local is not possible; a WATCH here can be: linearizable\r\n+OK\r\n"
                      "-EXECABORT Transaction discarded because of previous errors.\r\n"));
    bench_free(b);
}

/* The first version counts: what a client read first must still hold. */
TEST(a_key_watched_twice_keeps_its_first_version)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "watch k\r\n");
    answer_versions(b, 0, 1, 5);
    EXPECT(bench_says(b, "watch k k\r\n", "+OK\r\n+OK\r\n"));
    EXPECT(b->node.submitted == 1);
    bench_send(b, "watch {k}2 k {k}3\r\n");
    EXPECT(request_at(b, 1)->arg_count == 2);
    EXPECT(bytes_equal(request_at(b, 1)->args[1], bytes_of_text("{k}3")));
    answer_versions(b, 1, 2, 8);
    bench_send(b, "multi\r\nexec\r\n");
    const struct request *exec = request_at(b, 2);
    EXPECT(exec->a == 3 && transaction_command_count(exec) == 0);
    EXPECT(transaction_watched(exec, 0).version == 5 && transaction_watched(exec, 2).version == 9);
    bench_free(b);
}

/* The reply to a WATCH that was taken back must not reach the watches after it. */
TEST(a_late_reply_to_watch_changes_nothing)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "watch k\r\nunwatch\r\nwatch k\r\n");
    EXPECT(b->node.submitted == 2);
    answer_versions(b, 1, 1, 20);
    answer_versions(b, 0, 1, 10);
    bench_send(b, "multi\r\nexec\r\n");
    EXPECT(transaction_watched(request_at(b, 2), 0).version == 20);
    bench_free(b);
}

TEST(a_connection_may_end_at_any_time)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "watch k\r\n");
    answer_versions(b, 0, 1, 5);
    bench_send(b, "multi\r\nset k v\r\nexec\r\nwatch k\r\n");
    EXPECT(b->front.queued_bytes == 0); /* EXEC is with the node; the second WATCH is held. */
    session_free(b->session);
    EXPECT(b->node.cancelled == 1 && b->front.queued_bytes == 0);
    b->session = bench_session(b, SESSION_RESP);
    bench_send(b, "multi\r\nset k v\r\n");
    EXPECT(b->front.queued_bytes > 0);
    session_free(b->session);
    EXPECT(b->front.queued_bytes == 0);
    b->session = bench_session(b, SESSION_RESP);
    bench_free(b);
}

TEST(an_error_instead_of_the_array_is_passed_on)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "multi\r\nget k\r\nexec\r\n");
    answer_error(b, 0, "OUTCOMEUNKNOWN", "1.2.3");
    EXPECT(bench_got(b, "+OK\r\n+QUEUED\r\n-OUTCOMEUNKNOWN 1.2.3\r\n"));
    bench_send(b, "multi\r\nget k\r\nget k\r\nexec\r\n");
    struct buf reply = {0}; /* One reply too few: still exactly one for the client. */
    reply_array(&reply, 1);
    reply_nil(&reply);
    fake_answer(&b->node, 1, &reply);
    buf_deinit(&reply);
    EXPECT(bench_got(b, "+OK\r\n+QUEUED\r\n+QUEUED\r\n-ERR internal error: malformed reply\r\n"));
    bench_free(b);
}

static size_t count_of(struct bench *b, const char *word)
{
    const struct bytes got = buf_bytes(session_output(b->session));
    size_t count = 0;
    for (size_t i = 0; i + strlen(word) <= got.size; i++) {
        count += memcmp(got.data + i, word, strlen(word)) == 0 ? 1 : 0;
    }
    buf_clear(session_output(b->session));
    return count;
}

TEST(only_the_arguments_of_exec_limit_the_queue_and_the_watches)
{
    struct bench *b = bench_new(SESSION_RESP);
    b->node.answers_at_once = true;
    bench_send(b, "multi\r\n");
    const size_t most = REQUEST_ARGS_MAX - 2; /* EXEC has a key, and a GET one argument. */
    size_t queued = 0;
    for (size_t i = 0; i < most; i++) {
        bench_send(b, "get k\r\n");
        queued += count_of(b, "+QUEUED");
    }
    EXPECT(queued == most);
    bench_send(b, "get k\r\n");
    EXPECT(count_of(b, "-TOOBIG the commands of a transaction, twice its watched keys") == 1);
    EXPECT(bench_says(b, "exec\r\n", ABORTED));
    struct buf command = {0};
    buf_append_text(&command, "watch");
    for (int i = 0; i < 3000; i++) {
        buf_append_format(&command, " {k}%d {k}%d", i, i / 2);
    }
    buf_append(&command, bytes_of("\r\n", 3));
    bench_send(b, (const char *)buf_bytes(&command).data);
    EXPECT(count_of(b, "+OK") == 1);
    buf_deinit(&command);
    bench_free(b);
}

static void send_set(struct bench *b, size_t value_size)
{
    char head[64];
    const int size =
        snprintf(head, sizeof head, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%zu\r\n", value_size);
    char *value = heap_alloc(value_size + 2);
    memset(value, 'x', value_size);
    memcpy(value + value_size, "\r\n", 2);
    bench_send_bytes(b, head, (size_t)size);
    bench_send_bytes(b, value, value_size + 2);
    heap_free(value);
}

TEST(the_bytes_of_a_queue_are_limited_and_those_of_all_queues)
{
    struct bench *b = bench_new(SESSION_RESP);
    b->front.value_size_max = VALUE_SIZE_MAX;
    bench_send(b, "multi\r\n");
    /* A SET of one key byte costs 17 bytes encoded, and 4 as an argument. */
    const size_t half = REQUEST_SIZE_MAX / 2 - 21;
    EXPECT(half < VALUE_SIZE_MAX);
    send_set(b, half);
    send_set(b, half);
    EXPECT(count_of(b, "+QUEUED") == 2 && b->front.queued_bytes == REQUEST_SIZE_MAX);
    send_set(b, 0);
    EXPECT(count_of(b, "-TOOBIG a transaction may have at most 33554432 bytes") == 1);
    bench_send(b, "discard\r\nmulti\r\n");
    b->front.queued_bytes += WAITING_BYTES_MAX - 22; /* As if others had that open. */
    send_set(b, 1);
    EXPECT(count_of(b, "+QUEUED") == 1);
    send_set(b, 0);
    EXPECT(count_of(b, "-BUSY ") == 1);
    b->front.queued_bytes -= WAITING_BYTES_MAX - 22;
    EXPECT(bench_says(b, "exec\r\n", ABORTED));
    bench_free(b);
}

/* CLIENT REPLY SKIP and OFF before MULTI hold for its replies as for any. */
TEST(replies_that_are_switched_off_are_off_for_transactions)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "client reply off\r\nmulti\r\nset k v\r\nexec\r\n");
    EXPECT(b->node.submitted == 1);
    answer_nil(b, 0);
    EXPECT(bench_got(b, ""));
    bench_free(b);
}

TEST(msetnx_asks_for_one_slot)
{
    struct bench *b = bench_new(SESSION_RESP);
    bench_send(b, "msetnx {k}1 a {k}2 b\r\n");
    EXPECT(request_at(b, 0)->op == OP_MSET && request_at(b, 0)->flags == REQUEST_NX);
    fake_answer_status(&b->node, 0, "OK");
    EXPECT(bench_got(b, ":1\r\n"));
    bench_send(b, "msetnx {k}1 a {k}2 b\r\n");
    answer_nil(b, 1);
    EXPECT(bench_got(b, ":0\r\n"));
    EXPECT(bench_says(b, "msetnx k a l b\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n"));
    EXPECT(bench_says(b, "msetnx k a l\r\n",
                      "-ERR wrong number of arguments for 'msetnx' command\r\n"));
    bench_free(b);
}
