/* compat/ring/front/ring: what is asked of the node, at which levels, and what each answer becomes.
 */
#include "compat/ring/front/ring.h"
#include "compat/ring/front/ring_record.h"
#include "compat/ring/front/ring_session.h"
#include "compat/ring/wire/thrift.h"
#include "harness/test.h"
#include "node/leaderless/rounds/retry.h"
#include "unit/front/fake_node.h"

/* Server 1 of a ring whose keyspace is there. */
static struct bench *ring_of_four(void)
{
    struct bench *bench = bench_new(SESSION_RING);
    bench->front.place = 1;
    bench->node.status.clock.now_ms = 1700000000123;
    (void)fake_keyspace(&bench->node, CLUSTER_NUMBER_NONE, "ring");
    return bench;
}

static void call(struct bench *bench, const struct thrift_call *what)
{
    const size_t size = thrift_size_max(&what->kv, what->level);
    uint8_t *memory = heap_alloc_raw(size);
    struct writer w = writer_of(memory, size);
    thrift_write_call(&w, what);
    bench_send_bytes(bench, memory, writer_size(&w));
    heap_free(memory);
}

static void call_client(struct bench *bench, const char *level, int32_t key, const char *value)
{
    call(bench,
         &(struct thrift_call){.method = value != NULL ? THRIFT_CLIENT_PUT : THRIFT_CLIENT_GET,
                               .level = bytes_of_text(level),
                               .kv = {.key = key,
                                      .has_key = true,
                                      .value = bytes_of_text(value != NULL ? value : ""),
                                      .has_value = value != NULL}});
}

static void call_server(struct bench *bench, enum thrift_method method, int32_t key, int64_t time)
{
    const bool is_put = method == THRIFT_SERVER_PUT;
    call(bench, &(struct thrift_call){.method = method,
                                      .kv = {.key = key,
                                             .has_key = true,
                                             .value = bytes_of_text(is_put ? "own" : ""),
                                             .has_value = is_put,
                                             .time = time,
                                             .has_time = is_put}});
}

/* The one reply that is there, and is taken: its slices are good until the next call. */
static struct thrift_reply answered(struct bench *bench, enum thrift_method method)
{
    struct buf *output = session_output(bench->session);
    struct thrift_reply reply;
    size_t consumed = 0;
    REQUIRE(thrift_read_reply(buf_bytes(output), method, &reply, &consumed) == Q_OK);
    REQUIRE(consumed == buf_size(output));
    buf_trim(output, consumed);
    return reply;
}

static bool failed(struct bench *bench, const char *message)
{
    const struct thrift_reply reply = answered(bench, THRIFT_CLIENT_GET);
    return reply.kind == THRIFT_EXCEPTION && bytes_equal(reply.text, bytes_of_text(message));
}

static const struct request *last(const struct bench *bench)
{
    REQUIRE(bench->node.submitted > 0);
    return &bench->node.requests[bench->node.submitted - 1].copy;
}

static enum level weakest_of_last(const struct bench *bench)
{
    return bench->node.requests[bench->node.submitted - 1].request->retry->weakest;
}

static void refuse_last(struct bench *bench)
{
    struct buf reply = {0};
    reply_error(&reply, "NOREPLICAS", "too few");
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

static const struct ring_holding nothing;

/* The records that were asked for, the common one first. */
static void answer_records(struct bench *bench, const struct ring_holding *records, size_t count)
{
    struct buf reply = {0};
    struct buf record = {0};
    REQUIRE(last(bench)->op == OP_MGET && last(bench)->arg_count >= count);
    reply_array(&reply, last(bench)->arg_count);
    for (size_t i = 0; i < last(bench)->arg_count; i++) {
        if (i < count && (records[i].is_held || records[i].before != 0)) {
            buf_clear(&record);
            ring_record_append(&record, &records[i]);
            reply_bulk(&reply, buf_bytes(&record));
        } else {
            reply_nil(&reply);
        }
    }
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&record);
    buf_deinit(&reply);
}

static struct ring_holding holding(int64_t before, int64_t time, const char *value)
{
    return (struct ring_holding){before, time, true, bytes_of_text(value)};
}

static void answer_common(struct bench *bench, int64_t time, const char *value)
{
    const struct ring_holding common = holding(0, time, value);
    answer_records(bench, &common, 1);
}

TEST(keys_go_round_the_servers_in_stretches_of_64)
{
    const struct {
        int32_t key;
        unsigned server;
    } cases[] = {{0, 0},    {63, 0},  {64, 1},  {127, 1},  {128, 2},      {192, 3},
                 {255, 3},  {256, 0}, {-1, 3},  {-64, 3},  {-65, 2},      {INT32_MIN, 0},
                 {1000, 3}, {319, 0}, {320, 1}, {-256, 0}, {INT32_MAX, 3}};
    uint8_t key[RING_KEY_SIZE];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        EXPECT(ring_first_server(cases[i].key) == cases[i].server);
        ring_key_write(cases[i].key, key);
        EXPECT(key[0] == cases[i].server && ring_key_read(key) == cases[i].key);
    }
    uint8_t own[RING_OWN_KEY_SIZE];
    for (unsigned server = 0; server < RING_SERVERS; server++) {
        ring_own_key_write(100, server, own); /* A key of servers 1, 2 and 3. */
        EXPECT(ring_has_replica(100, server) == (server != 0));
        EXPECT(own[0] == (server != 0 ? 1 : 0) && own[RING_KEY_SIZE] == server);
        EXPECT(ring_key_read(own) == 100);
    }
}

TEST(a_put_is_for_all_replicas_and_settles_for_as_many_as_the_client_wants)
{
    struct bench *bench = ring_of_four();
    call_client(bench, "QUORUM", 7, "v");
    EXPECT(last(bench)->op == OP_SET && last(bench)->level == LEVEL_ALL);
    const struct ring_holding held = ring_record_read(last(bench)->args[1]);
    EXPECT(held.is_held && bytes_equal(held.value, bytes_of_text("v")));
    EXPECT(held.time > 0 && weakest_of_last(bench) == LEVEL_QUORUM);
    fake_answer_status(&bench->node, 0, "OK");
    const struct thrift_reply reply = answered(bench, THRIFT_CLIENT_PUT);
    EXPECT(reply.kind == THRIFT_RESPONSE && !reply.has_kv);
    EXPECT(bytes_equal(reply.text, bytes_of_text("SUCCESS")));
    call_client(bench, "ONE", 7, "v");
    EXPECT(last(bench)->level == LEVEL_ALL && weakest_of_last(bench) == LEVEL_ONE);
    refuse_last(bench);
    EXPECT(bench->node.submitted == 2 && failed(bench, "Not enough replicas alive"));
    bench_free(bench);
}

static int64_t time_of_put_at(struct bench *bench, uint64_t cluster_time_ms)
{
    const size_t number = bench->node.submitted;
    bench->node.status.clock.now_ms = cluster_time_ms;
    call_client(bench, "ONE", 7, "v");
    const int64_t time = ring_record_read(last(bench)->args[1]).time;
    fake_answer_status(&bench->node, number, "OK");
    (void)answered(bench, THRIFT_CLIENT_PUT);
    return time;
}

TEST(a_put_has_cluster_time_also_after_that_was_ahead)
{
    struct bench *bench = ring_of_four();
    EXPECT(time_of_put_at(bench, 5000) == 500000);
    EXPECT(time_of_put_at(bench, 5000) == 500001);
    EXPECT(time_of_put_at(bench, 4500) == 500002);
    EXPECT(time_of_put_at(bench, 3605000) == 360500000);
    EXPECT(time_of_put_at(bench, 6000) == 600000);
    bench_free(bench);
}

TEST(a_put_in_doubt_fails_and_is_not_repeated)
{
    struct bench *bench = ring_of_four();
    struct buf reply = {0};
    call_client(bench, "QUORUM", 7, "v");
    reply_error(&reply, "OUTCOMEUNKNOWN", "too few in time");
    fake_answer(&bench->node, 0, &reply);
    EXPECT(bench->node.submitted == 1 && failed(bench, "Not enough replicas alive"));
    buf_deinit(&reply);
    bench_free(bench);
}

TEST(a_get_needs_as_many_replicas_that_hold_the_key)
{
    struct bench *bench = ring_of_four();
    call_client(bench, "QUORUM", 7, NULL);
    EXPECT(last(bench)->arg_count == 4 && last(bench)->level == LEVEL_QUORUM);
    answer_common(bench, 99, "v");
    struct thrift_reply reply = answered(bench, THRIFT_CLIENT_GET);
    EXPECT(reply.has_kv && reply.kv.key == 7 && reply.kv.time == 99);
    EXPECT(bytes_equal(reply.kv.value, bytes_of_text("v")));
    call_client(bench, "QUORUM", 7, NULL);
    /* Server 0 has another one, and the other two have deleted theirs. */
    struct ring_holding records[] = {
        holding(0, 99, "v"), holding(99, 5, "own"), {.before = 99}, {.before = 99}};
    answer_records(bench, records, 4);
    EXPECT(failed(bench, "Not enough replicas alive"));
    call_client(bench, "QUORUM", 7, NULL);
    answer_records(bench, &nothing, 1);
    EXPECT(failed(bench, "Not enough replicas alive"));
    call_client(bench, "ONE", 7, NULL);
    EXPECT(last(bench)->level == LEVEL_ONE);
    answer_records(bench, &nothing, 1); /* The nearest replica may be behind. */
    EXPECT(last(bench)->level == LEVEL_ALL && weakest_of_last(bench) == LEVEL_ONE);
    answer_records(bench, records, 4);
    reply = answered(bench, THRIFT_CLIENT_GET);
    EXPECT(reply.kind == THRIFT_RESPONSE && reply.has_kv && reply.kv.time == 5);
    bench_free(bench);
}

TEST(bad_requests_do_not_come_to_the_node)
{
    struct bench *bench = ring_of_four();
    const char *const levels[] = {"one", "quorum", "ALL", "", "ONE "};
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        call_client(bench, levels[i], 7, "v");
        EXPECT(failed(bench, "Bad request format"));
        call_client(bench, levels[i], 7, NULL);
        EXPECT(failed(bench, "Bad request format"));
    }
    struct thrift_call bad = {.method = THRIFT_CLIENT_PUT,
                              .level = bytes_of_text("ONE"),
                              .kv = {.key = 7, .has_key = true}};
    call(bench, &bad); /* Without a value; */
    EXPECT(failed(bench, "Bad request format"));
    bad.method = THRIFT_CLIENT_GET;
    bad.kv.has_value = true;
    call(bench, &bad); /* with one; */
    EXPECT(failed(bench, "Bad request format"));
    bad.kv = (struct thrift_kv){0};
    call(bench, &bad); /* without a key. */
    EXPECT(failed(bench, "Bad request format") && bench->node.submitted == 0);
    bench_free(bench);
}

TEST(what_one_server_is_told_is_a_record_of_its_own)
{
    struct bench *bench = ring_of_four();
    call_server(bench, THRIFT_SERVER_PUT, 7, 5);
    EXPECT(last(bench)->arg_count == 2);
    answer_common(bench, 99, "v");
    EXPECT(last(bench)->op == OP_SET && last(bench)->args[0].size == RING_OWN_KEY_SIZE);
    struct ring_holding own = ring_record_read(last(bench)->args[1]);
    EXPECT(own.before == 99 && own.time == 5 && own.is_held);
    fake_answer_status(&bench->node, 1, "OK");
    EXPECT(answered(bench, THRIFT_SERVER_PUT).kind == THRIFT_RESPONSE);
    call_server(bench, THRIFT_SERVER_DELETE, 7, 0);
    answer_common(bench, 99, "v");
    own = ring_record_read(last(bench)->args[1]);
    EXPECT(last(bench)->op == OP_SET && own.before == 99 && !own.is_held);
    refuse_last(bench);
    EXPECT(answered(bench, THRIFT_SERVER_DELETE).kind == THRIFT_EXCEPTION);
    /* Key 130 is for servers 2, 3 and 0: here there is nothing but what this server was told. */
    call_server(bench, THRIFT_SERVER_DELETE, 130, 0);
    EXPECT(last(bench)->arg_count == 1 && last(bench)->args[0].data[0] == 1);
    answer_records(bench, &nothing, 1);
    EXPECT(last(bench)->op == OP_DEL);
    bench_free(bench);
}

TEST(a_server_tells_what_it_holds_by_itself)
{
    struct bench *bench = ring_of_four();
    const struct ring_holding replaced[] = {holding(0, 100, "v"), holding(99, 5, "own")};
    const struct ring_holding deleted[] = {holding(0, 99, "v"), {.before = 99}};
    call_server(bench, THRIFT_SERVER_GET, 7, 0);
    answer_records(bench, replaced, 2); /* Clients have put the key again since. */
    EXPECT(answered(bench, THRIFT_SERVER_GET).kv.time == 100);
    call_server(bench, THRIFT_SERVER_GET, 7, 0);
    answer_records(bench, deleted, 2);
    EXPECT(bytes_equal(answered(bench, THRIFT_SERVER_GET).text, bytes_of_text("FAIL")));
    bench_free(bench);
}

TEST(the_newest_copy_wins_and_of_equally_old_ones_always_the_same)
{
    const struct ring_holding b = holding(0, 5, "b");
    const struct ring_holding c = holding(0, 5, "c");
    const struct ring_holding old = holding(0, 4, "d");
    EXPECT(ring_holding_is_newer(&c, &b) && !ring_holding_is_newer(&b, &c));
    EXPECT(ring_holding_is_newer(&b, &old) && !ring_holding_is_newer(&old, &b));
    EXPECT(ring_holding_is_newer(&old, &nothing) && !ring_holding_is_newer(&nothing, &old));
    EXPECT(!ring_record_read(bytes_of_text("junk")).is_held);
}

/* A page of keys, and where the next one begins; 0 = nowhere. */
static void answer_keys(struct bench *bench, const char *cursor, const int32_t *keys, size_t count)
{
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text(cursor));
    reply_array(&reply, count);
    for (size_t i = 0; i < count; i++) {
        uint8_t key[RING_KEY_SIZE];
        ring_key_write(keys[i], key);
        reply_bulk(&reply, bytes_of(key, sizeof key));
    }
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

TEST(calls_about_all_keys_go_through_those_that_are_here)
{
    struct bench *bench = ring_of_four();
    const enum thrift_method methods[] = {THRIFT_GET_INFO, THRIFT_RESEND_HINTS};
    for (size_t i = 0; i < 2; i++) {
        call(bench, &(struct thrift_call){.method = methods[i], .server = 2});
        EXPECT(last(bench)->op == OP_SCAN && last(bench)->a == 0);
        EXPECT(bench->node.requests[bench->node.submitted - 1].request->only_here);
        answer_keys(bench, "17", (const int32_t[]){200, 3}, 2);
        EXPECT(last(bench)->op == OP_SCAN && last(bench)->a == 17);
        answer_keys(bench, "0", (const int32_t[]){70}, 1);
        /* Key 200 is for servers 3, 0 and 1, as 70 and 3 are for this one. */
        EXPECT(last(bench)->op == OP_MGET && last(bench)->arg_count == 6);
        EXPECT(last(bench)->level == (i == 0 ? LEVEL_ONE : LEVEL_ALL));
        EXPECT(ring_key_read(last(bench)->args[0].data) == 3);
        EXPECT(ring_key_read(last(bench)->args[5].data) == 200);
        refuse_last(bench);
        /* What cannot be brought up to date now is later; what cannot be read is an error. */
        EXPECT(answered(bench, methods[i]).kind == (i == 0 ? THRIFT_EXCEPTION : THRIFT_NOTHING));
    }
    call(bench, &(struct thrift_call){.method = THRIFT_GET_INFO});
    answer_keys(bench, "0", NULL, 0);
    EXPECT(bytes_equal(answered(bench, THRIFT_GET_INFO).text,
                       bytes_of_text("gAJ9KFgIAAAAc2VydmVySURKAQAAAFgFAAAAa3ZNZW19KHV1Lg==")));
    bench_free(bench);
}

TEST(garbage_ends_the_connection_and_a_call_sent_ahead_waits)
{
    struct bench *bench = ring_of_four();
    call_client(bench, "ONE", 7, "v");
    call(bench, &(struct thrift_call){.method = THRIFT_HELLO});
    EXPECT(session_is_full(bench->session) && buf_size(session_output(bench->session)) == 0);
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(bench->wakes > 0 && answered(bench, THRIFT_CLIENT_PUT).kind == THRIFT_RESPONSE);
    session_resume(bench->session);
    EXPECT(bytes_equal(answered(bench, THRIFT_HELLO).text, bytes_of_text("1")));
    bench_send(bench, "GET / HTTP/1.1\r\n\r\n");
    EXPECT(session_wants_close(bench->session) && session_input_size(bench->session) == 0);
    EXPECT(buf_size(session_output(bench->session)) == 0);
    bench_free(bench);
}

TEST(a_put_is_held_until_the_cluster_has_formed_or_its_time_is_over)
{
    struct bench *bench = bench_new(SESSION_RING);
    call_client(bench, "ONE", 7, "v");
    ring_held_turn(&bench->front, ring_held_deadline(&bench->front) - 1);
    EXPECT(buf_size(session_output(bench->session)) == 0);
    ring_held_turn(&bench->front, ring_held_deadline(&bench->front));
    EXPECT(failed(bench, "Not enough replicas alive"));
    call_client(bench, "ONE", 7, "v");
    (void)fake_keyspace(&bench->node, CLUSTER_NUMBER_NONE, "ring");
    ring_held_turn(&bench->front, 0);
    EXPECT(last(bench)->op == OP_SET && ring_held_deadline(&bench->front) == UINT64_MAX);
    bench_free(bench);
}
