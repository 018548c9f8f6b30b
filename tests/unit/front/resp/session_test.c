/* front/resp/session: order of effects, order of replies, limits and ends of a conversation.
 */
#include "base/os/heap.h"
#include "front/resp/session.h"
#include "front/session/session_private.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

static enum op op_of(const struct bench *bench, size_t index)
{
    REQUIRE(index < bench->node.submitted);
    return bench->node.requests[index].copy.op;
}

static bool arg_is(const struct bench *bench, size_t index, size_t arg, const char *text)
{
    const struct request *request = &bench->node.requests[index].copy;
    return arg < request->arg_count && bytes_equal(request->args[arg], bytes_of_text(text));
}

TEST(a_command_goes_to_the_node_and_its_reply_comes_back)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
    EXPECT(bench->node.submitted == 1 && op_of(bench, 0) == OP_GET && arg_is(bench, 0, 0, "k"));
    EXPECT(bench_got(bench, "") && bench->wakes == 0);
    fake_answer_text(&bench->node, 0, "v");
    EXPECT(bench_got(bench, "$1\r\nv\r\n"));
    EXPECT(bench->wakes == 1);
    bench_free(bench);
}

TEST(replies_keep_the_order_of_commands_whatever_order_the_node_answers_in)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\nget b\r\nping\r\nget c\r\nget d\r\n");
    EXPECT(bench->node.submitted == 4);
    fake_answer_text(&bench->node, 3, "D");
    fake_answer_text(&bench->node, 1, "B");
    EXPECT(bench_got(bench, ""));
    fake_answer_text(&bench->node, 0, "A");
    EXPECT(bench_got(bench, "$1\r\nA\r\n$1\r\nB\r\n+PONG\r\n"));
    fake_answer_text(&bench->node, 2, "C");
    EXPECT(bench_got(bench, "$1\r\nC\r\n$1\r\nD\r\n"));
    bench_free(bench);
}

/* A pipelined GET must see the SET before it: the node does not know they belong together. */
TEST(a_read_waits_for_the_writes_before_it_and_a_write_for_the_reads)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->session->pipeline.orders_by_shard = true; /* Reads and writes then take turns. */
    bench_send(bench, "set k 1\r\nset k 2\r\nget k\r\nget k\r\nset k 3\r\nping\r\n");
    EXPECT(bench->node.submitted == 2);
    EXPECT(session_is_full(bench->session));
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2);
    fake_answer_status(&bench->node, 1, "OK");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 4 && op_of(bench, 2) == OP_GET && op_of(bench, 3) == OP_GET);
    fake_answer_text(&bench->node, 3, "2");
    fake_answer_text(&bench->node, 2, "2");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 5 && op_of(bench, 4) == OP_SET && arg_is(bench, 4, 1, "3"));
    EXPECT(!session_is_full(bench->session));
    fake_answer_status(&bench->node, 4, "OK");
    EXPECT(bench_got(bench, "+OK\r\n+OK\r\n$1\r\n2\r\n$1\r\n2\r\n+OK\r\n+PONG\r\n"));
    bench_free(bench);
}

TEST(in_one_lane_reads_and_writes_of_several_shards_are_in_flight_together)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "set a 1\r\nget b\r\nset c 2\r\n");
    EXPECT(bench->node.keyspaces[0].shard_count > 1 && bench->node.submitted == 3);
    bench_free(bench);
}

TEST(in_one_shard_reads_and_writes_of_keys_are_in_flight_together)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.keyspaces[0].shard_count = 1;
    bench_send(bench, "set k 1\r\nget k\r\nset k 2\r\nscan 0\r\nset k 3\r\n");
    EXPECT(bench->node.submitted == 3);
    fake_answer_text(&bench->node, 1, "1");
    fake_answer_status(&bench->node, 2, "OK");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 3);
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(bench_got(bench, "+OK\r\n$1\r\n1\r\n+OK\r\n"));
    /* SCAN names no key, so the node does not keep it in order. */
    EXPECT(bench->node.submitted == 4 && op_of(bench, 3) == OP_SCAN);
    bench_free(bench);
}

TEST(a_command_that_changes_the_connection_ends_the_batch)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\nget b\r\nclient level local\r\nget c\r\n");
    REQUIRE(bench->node.submitted == 3);
    EXPECT(bench->node.requests[1].copy.level == LEVEL_DEFAULT);
    EXPECT(bench->node.requests[2].copy.level == LEVEL_LOCAL);
    EXPECT(!bench->node.requests[0].request->shares_clock);
    EXPECT(bench->node.requests[1].request->shares_clock);
    EXPECT(!bench->node.requests[2].request->shares_clock);
    bench_send(bench, "get d\r\n");
    EXPECT(!bench->node.requests[3].request->shares_clock);
    bench_free(bench);
}

TEST(a_repeated_read_has_its_own_key_and_none_of_the_options_before_it)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "q.with level local get a\r\nget b\r\nGET cc\r\nttl d\r\n");
    REQUIRE(bench->node.submitted == 4);
    EXPECT(bench->node.requests[0].copy.level == LEVEL_LOCAL);
    EXPECT(bench->node.requests[1].copy.level == LEVEL_DEFAULT && arg_is(bench, 1, 0, "b"));
    EXPECT(op_of(bench, 2) == OP_GET && arg_is(bench, 2, 0, "cc"));
    EXPECT(op_of(bench, 3) != OP_GET && arg_is(bench, 3, 0, "d"));
    bench_free(bench);
}

TEST(a_repeated_read_is_checked_for_its_arity_and_the_size_of_its_key)
{
    struct bench *bench = bench_new(SESSION_RESP);
    static char input[2 * KEY_SIZE_MAX + 64];
    (void)snprintf(input, sizeof input, "get a\r\nget %0*d\r\nget %0*d\r\nget b\r\nget\r\n",
                   (int)KEY_SIZE_MAX, 0, (int)KEY_SIZE_MAX + 1, 0);
    bench_send(bench, input);
    REQUIRE(bench->node.submitted == 3);
    for (size_t i = 0; i < 3; i++) {
        fake_answer_text(&bench->node, i, "v");
    }
    EXPECT(bench_got(bench, "$1\r\nv\r\n$1\r\nv\r\n-TOOBIG a key may have at most 16384 bytes\r\n"
                            "$1\r\nv\r\n-ERR wrong number of arguments for 'get' command\r\n"));
    bench_free(bench);
}

TEST(client_reply_skip_silences_only_the_first_of_repeated_reads)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "client reply skip\r\nget a\r\nget b\r\n");
    fake_answer_text(&bench->node, 0, "A");
    fake_answer_text(&bench->node, 1, "B");
    EXPECT(bench_got(bench, "$1\r\nB\r\n"));
    bench_free(bench);
}

/* The held command's arguments lie in the input buffer, which may move when more is read. */
TEST(a_held_command_survives_the_growth_of_the_input_buffer)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "set k 1\r\nget \"held \\x6bey\"\r\n");
    (void)session_input_reserve(bench->session, (size_t)1 << 20);
    fake_answer_status(&bench->node, 0, "OK");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2 && arg_is(bench, 1, 0, "held key"));
    bench_free(bench);
}

TEST(an_error_reply_lets_the_next_run_go_on)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "set k 1\r\nget k\r\n");
    struct buf reply = {0};
    reply_error(&reply, "OUTCOMEUNKNOWN", "1.2.3");
    fake_answer(&bench->node, 0, &reply);
    buf_deinit(&reply);
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2);
    EXPECT(bench_got(bench, "-OUTCOMEUNKNOWN 1.2.3\r\n"));
    bench_free(bench);
}

/* Lets the session learn that replies are small; returns how many requests that took. */
static size_t warm_up(struct bench *bench)
{
    const size_t count = 64;
    for (size_t i = 0; i < count; i++) {
        bench_send(bench, "get k\r\n");
        fake_answer_text(&bench->node, i, "v");
    }
    buf_clear(session_output(bench->session));
    return count;
}

TEST(a_pipeline_may_fill_its_limit_and_the_next_command_waits)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const size_t first = warm_up(bench);
    for (size_t i = 0; i < SESSION_PIPELINE_MAX - 1; i++) {
        bench_send(bench, "get k\r\n");
    }
    EXPECT(!session_is_full(bench->session));
    bench_send(bench, "get k\r\nget last\r\n");
    EXPECT(bench->node.submitted == first + SESSION_PIPELINE_MAX);
    EXPECT(session_is_full(bench->session));
    fake_answer_text(&bench->node, first, "v");
    EXPECT(!session_is_full(bench->session));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == first + SESSION_PIPELINE_MAX + 1);
    EXPECT(arg_is(bench, first + SESSION_PIPELINE_MAX, 0, "last"));
    session_free(bench->session);
    bench->session = NULL;
    EXPECT(bench->node.cancelled == SESSION_PIPELINE_MAX);
    bench_free(bench);
}

/* What is in flight may come back at once: its size must be bounded before it does. */
TEST(large_replies_narrow_the_pipeline_and_small_ones_widen_it)
{
    struct bench *bench = bench_new(SESSION_RESP);
    for (size_t i = 0; i < 100; i++) {
        bench_send(bench, "get k\r\n");
    }
    EXPECT(bench->node.submitted == 4); /* Nothing is known of replies yet. */
    char *value = heap_alloc(SESSION_OUTPUT_MAX / 2 + 1);
    memset(value, 'v', SESSION_OUTPUT_MAX / 2);
    for (size_t i = 0; i < 4; i++) {
        fake_answer_text(&bench->node, i, value);
    }
    buf_clear(session_output(bench->session));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 4 + 2);
    for (size_t i = 4; i < 100; i++) {
        fake_answer_text(&bench->node, i, "v");
        session_resume(bench->session);
    }
    EXPECT(bench->node.submitted == 100 && !session_is_full(bench->session));
    heap_free(value);
    bench_free(bench);
}

/* One that begins with a long pipeline of small reads loses one round trip by that. */
TEST(the_first_reply_tells_how_many_reads_may_follow)
{
    struct bench *bench = bench_new(SESSION_RESP);
    for (size_t i = 0; i < 100; i++) {
        bench_send(bench, "get k\r\n");
    }
    fake_answer_text(&bench->node, 0, "v");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 100);
    bench_free(bench);
}

/* Clients that do not read have filled the memory that there is for them. */
TEST(a_large_reply_that_memory_lacks_for_is_refused_once_and_then_waited_for)
{
    struct budget budget;
    struct budget_holder hog = {0};
    struct bench *bench = bench_new(SESSION_RESP);
    char *value = heap_alloc(SESSION_OUTPUT_MAX / 2 + 1);
    memset(value, 'v', SESSION_OUTPUT_MAX / 2);
    budget_init(&budget, (size_t)64 * 1024 * 1024);
    bench->front.share.memory = &budget;
    budget_hold(&budget, &hog, budget.limit + BUDGET_FREE, true);
    bench_send(bench, "get k\r\nget k\r\n");
    EXPECT(bench->node.submitted == 1); /* Unread replies of others leave room for one at a time. */
    fake_answer_text(&bench->node, 0, value);
    EXPECT(bench_got(bench, "-BUSY replies that clients have not read fill client-memory-max; "
                            "nothing was done, ask again\r\n"));
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 1 && session_is_full(bench->session));
    EXPECT(front_call_waiting(&bench->front));
    budget_leave(&budget, &hog);
    const size_t wakes = bench->wakes;
    EXPECT(!front_call_waiting(&bench->front) && bench->wakes == wakes + 1);
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2);
    fake_answer_text(&bench->node, 1, value);
    EXPECT(buf_size(session_output(bench->session)) > SESSION_OUTPUT_MAX / 2);
    heap_free(value);
    bench_free(bench);
}

TEST(a_session_that_idles_needs_no_room_for_input)
{
    struct bench *bench = bench_new(SESSION_RESP);
    (void)session_input_reserve(bench->session, 65536);
    EXPECT(session_memory(bench->session) >= 65536);
    session_input_added(bench->session, 0); /* Nothing came after all. */
    EXPECT(session_memory(bench->session) == 0);
    bench_send(bench, "get");
    EXPECT(session_memory(bench->session) >= 65536);
    bench_send(bench, " k\r\n");
    EXPECT(bench->node.submitted == 1 && session_memory(bench->session) < 2048); /* Its slot. */
    bench_free(bench);
}

/* Returns the session's memory, without its buffers for input and output. */
static size_t send_and_measure(struct bench *bench, const char *command, size_t count)
{
    struct buf *output = session_output(bench->session);
    for (size_t i = 0; i < count; i++) {
        bench_send(bench, command);
        buf_clear(output);
    }
    return session_memory(bench->session) - bench->session->input.capacity - output->capacity;
}

TEST(the_slow_log_notes_of_a_transaction_count_until_its_reply)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const size_t notes_max = (size_t)1024 * 1024;
    bench_send(bench, "multi\r\n");
    EXPECT(send_and_measure(bench, "incr k\r\n", 20000) == notes_max);
    EXPECT(send_and_measure(bench, "exec\r\n", 1) > notes_max && bench->node.submitted == 1);
    struct buf reply = {0};
    reply_nil(&reply);
    fake_answer(&bench->node, 0, &reply);
    buf_deinit(&reply);
    EXPECT(send_and_measure(bench, "ping\r\n", 1) < 2048); /* Its slot. */
    bench_free(bench);
}

TEST(a_transaction_keeps_few_slow_log_notes_while_memory_is_short)
{
    struct budget budget;
    struct budget_holder hog = {0};
    struct bench *bench = bench_new(SESSION_RESP);
    budget_init(&budget, (size_t)64 * 1024 * 1024);
    bench->front.share.memory = &budget;
    budget_hold(&budget, &hog, budget.limit / 2, true);
    bench_send(bench, "multi\r\n");
    EXPECT(send_and_measure(bench, "incr k\r\n", 1000) == 4096);
    budget_leave(&budget, &hog);
    EXPECT(send_and_measure(bench, "incr k\r\n", 1000) > 64000);
    EXPECT(send_and_measure(bench, "discard\r\n", 1) == 0);
    bench_free(bench);
}

TEST(a_closed_session_cancels_what_is_in_flight)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\nget b\r\nget c\r\n");
    fake_answer_text(&bench->node, 1, "B");
    session_free(bench->session);
    EXPECT(bench->node.cancelled == 2);
    bench->session = NULL;
    bench_free(bench);
}

TEST(unread_output_stops_further_commands_until_it_is_taken)
{
    struct bench *bench = bench_new(SESSION_RESP);
    char *value = heap_alloc(SESSION_OUTPUT_MAX);
    memset(value, 'v', SESSION_OUTPUT_MAX - 1);
    bench_send(bench, "get a\r\n");
    fake_answer_text(&bench->node, 0, value);
    EXPECT(session_is_full(bench->session));
    bench_send(bench, "ping\r\n");
    struct buf *output = session_output(bench->session);
    const size_t size = buf_size(output);
    EXPECT(size > SESSION_OUTPUT_MAX);
    buf_trim(output, size - 10);
    session_resume(bench->session);
    EXPECT(buf_size(output) == 10 + strlen("+PONG\r\n"));
    heap_free(value);
    bench_free(bench);
}

TEST(a_node_may_answer_from_within_the_call)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.answers_at_once = true;
    EXPECT(bench_says(bench, "set a 1\r\nget a\r\nset b 2\r\n", "+OK\r\n+OK\r\n+OK\r\n"));
    EXPECT(bench->wakes == 0); /* The owner is inside session_input_added. */
    bench_free(bench);
}

TEST(quit_answers_what_came_before_it_and_closes)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\nquit\r\nget b\r\n");
    EXPECT(bench->node.submitted == 1);
    EXPECT(!session_wants_close(bench->session));
    fake_answer_text(&bench->node, 0, "A");
    EXPECT(bench_got(bench, "$1\r\nA\r\n+OK\r\n"));
    EXPECT(session_wants_close(bench->session));
    bench_free(bench);
}

TEST(a_protocol_error_is_told_in_its_turn_and_closes)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\n*1\r\nx\r\nget b\r\n");
    EXPECT(bench_got(bench, "") && !session_wants_close(bench->session));
    fake_answer_text(&bench->node, 0, "A");
    EXPECT(bench_got(bench, "$1\r\nA\r\n-ERR Protocol error: expected '$', got 'x'\r\n"));
    EXPECT(session_wants_close(bench->session) && bench->node.submitted == 1);
    bench_free(bench);
}

TEST(http_on_the_port_executes_nothing)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "POST / HTTP/1.1\r\nHost: a\r\n\r\nset k v\r\n");
    EXPECT(bench->node.submitted == 0 && session_wants_close(bench->session));
    bench_free(bench);
}

TEST(half_a_command_is_known_to_be_one)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(!session_is_mid_command(bench->session));
    bench_send(bench, "*2\r\n$3\r\nGE");
    EXPECT(session_is_mid_command(bench->session));
    bench_send(bench, "T\r\n$1\r\nk\r\n");
    EXPECT(!session_is_mid_command(bench->session) && bench->node.submitted == 1);
    bench_free(bench);
}

TEST(client_reply_silences_what_it_says_and_nothing_else)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(bench_says(bench, "client reply skip\r\nping a\r\nping b\r\n", "$1\r\nb\r\n"));
    bench_send(bench, "client reply off\r\nget k\r\nping\r\nnosuch\r\n");
    fake_answer_text(&bench->node, 0, "v");
    EXPECT(bench_got(bench, ""));
    EXPECT(bench_says(bench, "client reply on\r\nping\r\n", "+OK\r\n+PONG\r\n"));
    bench_free(bench);
}

/* A reply is printed in the protocol that was spoken when its command came. */
TEST(hello_changes_the_protocol_from_its_place_on)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "get a\r\nhello 3\r\nget b\r\n");
    struct buf nil = {0};
    reply_nil(&nil);
    fake_answer(&bench->node, 1, &nil);
    fake_answer(&bench->node, 0, &nil);
    EXPECT(bench_got(bench, "$-1\r\n%7\r\n$6\r\nserver\r\n$7\r\nquorate\r\n$7\r\nversion\r\n"
                            "$5\r\n7.4.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$4\r\nmode\r\n"
                            "$7\r\ncluster\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n"
                            "*0\r\n_\r\n"));
    buf_deinit(&nil);
    bench_free(bench);
}

TEST(reset_does_not_lift_strict_for_the_commands_before_it)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(bench_says(bench, "client on-error strict\r\nget a\r\nreset\r\n", "+OK\r\n"));
    EXPECT(bench->session->pipeline.on_error == ON_ERROR_STRICT);
    struct buf nil = {0};
    reply_nil(&nil);
    fake_answer(&bench->node, 0, &nil);
    session_resume(bench->session);
    EXPECT(bench_got(bench, "$-1\r\n+RESET\r\n"));
    EXPECT(bench->session->pipeline.on_error == ON_ERROR_CONTINUE);
    buf_deinit(&nil);
    bench_free(bench);
}

TEST(a_killed_session_closes_at_once_and_its_killer_is_told)
{
    struct bench *bench = bench_new(SESSION_RESP);
    struct session *other = bench_session(bench, SESSION_RESP);
    EXPECT(bench_says(bench, "client kill id 2\r\n", ":1\r\n"));
    EXPECT(session_wants_close(other) && bench->wakes == 1);
    EXPECT(!session_wants_close(bench->session));
    session_free(other);
    EXPECT(bench_says(bench, "client kill id 2\r\n", ":0\r\n"));
    EXPECT(bench_says(bench, "client kill 1.2.3.4:5\r\n", "-ERR No such client\r\n"));
    bench_free(bench);
}

TEST(a_command_with_thousands_of_arguments_is_served)
{
    struct bench *bench = bench_new(SESSION_RESP);
    struct buf text = {0};
    buf_append_text(&text, "*5001\r\n$3\r\nDEL\r\n");
    for (int i = 0; i < 5000; i++) {
        buf_append_text(&text, "$1\r\nk\r\n");
    }
    bench_send_bytes(bench, (const char *)buf_bytes(&text).data, buf_size(&text));
    EXPECT(bench->node.submitted == 1 && bench->node.requests[0].copy.arg_count == 5000);
    EXPECT(bench_says(bench, "ping\r\n", ""));
    buf_deinit(&text);
    bench_free(bench);
}

TEST(writes_with_many_elements_wait_in_the_connection_and_not_in_the_log)
{
    struct bench *bench = bench_new(SESSION_RESP);
    struct buf pipeline = {0};
    for (size_t i = 0; i < 100; i++) {
        buf_append_text(&pipeline, "SADD k");
        for (size_t j = 0; j < 2000; j++) {
            buf_append_text(&pipeline, " m");
        }
        buf_append_text(&pipeline, "\r\n");
    }
    bench_send_bytes(bench, buf_bytes(&pipeline).data, buf_size(&pipeline));
    EXPECT(bench->node.submitted == 17);
    for (size_t i = 0; i < 100; i++) {
        fake_answer_status(&bench->node, i, "OK");
        session_resume(bench->session);
    }
    EXPECT(bench->node.submitted == 100);
    buf_deinit(&pipeline);
    bench_free(bench);
}

static void fail_request(struct bench *bench, size_t index, const char *prefix)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "no");
    fake_answer(&bench->node, index, &reply);
    buf_deinit(&reply);
}

static enum error_code earlier_error_of(const struct bench *bench, size_t index)
{
    REQUIRE(index < bench->node.submitted);
    return bench->node.requests[index].request->earlier_error;
}

TEST(a_write_that_fails_for_a_passing_reason_stops_the_writes_behind_it_until_the_input_runs_dry)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->session->resp->replies[RUN_READS].size = 0; /* All commands may be in flight. */
    bench_send(bench, "set a 1\r\nset b 1\r\nget c\r\nset d 1\r\nset e");
    fail_request(bench, 1, "BUSY");
    bench_send(bench, " 1\r\nget f\r\n");
    bench_send(bench, "set g 1\r\n");
    static const enum error_code EXPECTED[] = {ERROR_NONE, ERROR_BUSY, ERROR_BUSY, ERROR_NONE,
                                               ERROR_NONE};
    for (size_t i = 0; i < 5; i++) {
        EXPECT(earlier_error_of(bench, 2 + i) == EXPECTED[i]);
    }
    EXPECT(earlier_error_of(bench, 0) == ERROR_NONE);
    bench_free(bench);
}

TEST(a_lasting_error_a_failed_read_and_order_per_shard_stop_no_write)
{
    static const char *const CASES[][2] = {{"set a 1\r\nset b 1\r\n", "OOM"},
                                           {"get a\r\nset b 1\r\n", "CLUSTERDOWN"},
                                           {"set a 1\r\nset b 1\r\n", "CLUSTERDOWN"}};
    for (size_t i = 0; i < 3; i++) {
        struct bench *bench = bench_new(SESSION_RESP);
        bench->session->pipeline.orders_by_shard = i == 2;
        bench_send(bench, CASES[i][0]);
        fail_request(bench, 0, CASES[i][1]);
        EXPECT(earlier_error_of(bench, 1) == ERROR_NONE);
        bench_free(bench);
    }
}

TEST(flushes_and_listings_wait_for_the_writes_in_doubt_of_their_connection)
{
    static const char *const COMMANDS[] = {"flushdb\r\n", "flushall\r\n", "keys *\r\n"};
    for (size_t i = 0; i < 3; i++) {
        struct bench *bench = bench_new(SESSION_RESP);
        bench_send(bench, COMMANDS[i]);
        REQUIRE(bench->node.submitted == 1);
        EXPECT(bench->node.requests[0].request->pipeline == &bench->session->pipeline);
        bench_free(bench);
    }
}

static size_t socket_size;

static size_t size_in_socket(const void *context)
{
    (void)context;
    return socket_size;
}

TEST(writes_and_messages_that_waited_in_the_socket_when_a_write_failed_are_stopped_too)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->front.unread_size = size_in_socket;
    bench_send(bench, "set a 1\r\n");
    socket_size = strlen("publish c m\r\nset b 1\r\n");
    fail_request(bench, 0, "BUSY");
    EXPECT(bench_got(bench, "-BUSY no\r\n"));
    socket_size = strlen("set b 1\r\n");
    EXPECT(bench_says(bench, "publish c m\r\n", "-BUSY " PIPELINE_FAILED_WRITE_TEXT "\r\n"));
    socket_size = 0;
    bench_send(bench, "set b 1\r\n");
    bench_send(bench, "set a 1\r\n");
    EXPECT(earlier_error_of(bench, 1) == ERROR_BUSY && earlier_error_of(bench, 2) == ERROR_NONE);
    bench_free(bench);
}
