/* SWAPDB through sessions, on a fake node with the databases 0, 1 and 2. */
#include "base/prng.h"
#include "front/resp/commands/swap.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/session.h"
#include "unit/front/fake_node.h"

#define NOW_MS 5000 /* The fake clock stands still. */

static struct bench *open_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    struct fake_node *node = &bench->node;
    (void)fake_keyspace(node, 1, "db1");
    (void)fake_keyspace(node, 2, "db2");
    node->map = heap_alloc(sizeof *node->map);
    node->map->cluster_version = CLUSTER_VERSION_8;
    node->map->version = 1;
    node->map->keyspace_count = node->keyspace_count;
    memcpy(node->map->keyspaces, node->keyspaces, sizeof node->keyspaces);
    return bench;
}

static void learn_map(struct fake_node *node)
{
    memcpy(node->keyspaces, node->map->keyspaces, sizeof node->keyspaces);
}

static struct cluster_command asked_command(const struct bench *bench)
{
    struct cluster_command command;
    REQUIRE(cluster_command_read(buf_bytes(&bench->node.command), &command) == Q_OK);
    return command;
}

static bool asks_for(const struct bench *bench, enum cluster_command_kind kind)
{
    return bench->node.change != NULL && asked_command(bench).kind == kind;
}

/* Applies a command that this node does not wait for. */
static int apply(struct bench *bench, const struct cluster_command *command)
{
    struct cluster_answer answer;
    const int result = cluster_map_apply(bench->node.map, command, &answer);
    learn_map(&bench->node);
    return result;
}

static void hold_from_elsewhere(struct bench *bench)
{
    REQUIRE(apply(bench, &(struct cluster_command){.kind = CLUSTER_COMMAND_HOLD,
                                                   .keyspace = {.id = 1, .number = 1},
                                                   .partner = 2}) == Q_OK);
}

static struct session *client_sends(struct bench *bench, enum session_kind kind, const char *text)
{
    struct session *session = bench_session(bench, kind);
    const struct bytes bytes = bytes_of_text(text);
    memcpy(session_input_reserve(session, bytes.size), bytes.data, bytes.size);
    session_input_added(session, bytes.size);
    return session;
}

static void turn(struct bench *bench, uint64_t after_ms)
{
    for (size_t i = 0; i < 4; i++) {
        swap_gate_turn(&bench->front, NOW_MS + after_ms);
        swap_turn(&bench->front, NOW_MS + after_ms);
    }
}

static void commit_change(struct bench *bench, enum cluster_command_kind kind)
{
    REQUIRE(asks_for(bench, kind));
    fake_apply_change(&bench->node);
    learn_map(&bench->node);
    turn(bench, 0);
}

static void begin_swap(struct bench *bench)
{
    bench_send(bench, "SWAPDB 0 1\r\n");
    commit_change(bench, CLUSTER_COMMAND_HOLD);
}

/* Answers the read of each database, which a swap of database 0 waits for. */
static void answer_reads(struct bench *bench)
{
    for (keyspace_id id = 1; id <= 3; id++) {
        const struct request *read = &bench->node.requests[bench->node.submitted - 1].copy;
        REQUIRE(bench->node.change == NULL && read->op == OP_DBSIZE && read->keyspace == id &&
                read->level == LEVEL_LINEARIZABLE);
        fake_answer_status(&bench->node, bench->node.submitted - 1, "OK");
        turn(bench, 0);
    }
}

/* The keyspace of the one request that the session submits when it is resumed; else none. */
static keyspace_id resumes_in(struct bench *bench, struct session *session)
{
    const size_t before = bench->node.submitted;
    session_resume(session);
    return bench->node.submitted == before + 1 ? bench->node.requests[before].copy.keyspace
                                               : KEYSPACE_NONE;
}

TEST(a_swap_holds_commands_and_http_requests_on_its_two_databases_only)
{
    struct bench *bench = open_bench();
    begin_swap(bench);
    answer_reads(bench);
    struct session *sessions[] = {
        client_sends(bench, SESSION_RESP, "GET k\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 1\r\nGET k\r\n"),
        client_sends(bench, SESSION_HTTP, "GET /v1/db1/k HTTP/1.1\r\nHost: a\r\n\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nMOVE k 0\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nGET k\r\n"),
        client_sends(bench, SESSION_HTTP, "GET /v1/db2/k HTTP/1.1\r\nHost: a\r\n\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nFLUSHALL\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nMULTI\r\nFLUSHALL\r\nEXEC\r\n")};
    EXPECT(bench->node.submitted == 3 + 2);
    EXPECT(bench->node.requests[3].copy.keyspace == 3 &&
           bench->node.requests[4].copy.keyspace == 3);
    EXPECT(session_is_busy(sessions[2]) && resumes_in(bench, sessions[2]) == KEYSPACE_NONE);
    const size_t wakes = bench->wakes;
    commit_change(bench, CLUSTER_COMMAND_SWAP);
    EXPECT(bench_got(bench, "+OK\r\n") && bench->wakes > wakes);
    const keyspace_id wanted[] = {2, 1, 1, 3};
    for (size_t i = 0; i < 4; i++) {
        EXPECT(resumes_in(bench, sessions[i]) == wanted[i]);
    }
    for (size_t i = 0; i < 8; i++) {
        session_free(sessions[i]);
    }
    bench_free(bench);
}

TEST(a_swap_waits_for_requests_in_flight_on_its_databases_only)
{
    struct bench *bench = open_bench();
    struct session *sessions[] = {
        client_sends(bench, SESSION_RESP, "GET k\r\n"),
        client_sends(bench, SESSION_HTTP, "DELETE /v1/db1/k HTTP/1.1\r\nHost: a\r\n\r\n"),
        client_sends(bench, SESSION_HTTP, "GET /v1/db1 HTTP/1.1\r\nHost: a\r\n\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nFLUSHALL\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nKEYS *\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nBLPOP queue 0\r\n")};
    begin_swap(bench);
    for (size_t i = 0; i < 4; i++) {
        turn(bench, 10);
        EXPECT(bench->node.change == NULL && bench->node.submitted == 6);
        session_free(sessions[i]);
    }
    turn(bench, 10);
    answer_reads(bench);
    commit_change(bench, CLUSTER_COMMAND_SWAP);
    EXPECT(bench_got(bench, "+OK\r\n") && bench->node.cancelled == 4);
    session_free(sessions[4]);
    session_free(sessions[5]);
    bench_free(bench);
}

TEST(a_swap_of_other_databases_than_0_reads_none)
{
    struct bench *bench = open_bench();
    bench_send(bench, "SWAPDB 1 2\r\n");
    commit_change(bench, CLUSTER_COMMAND_HOLD);
    commit_change(bench, CLUSTER_COMMAND_SWAP);
    EXPECT(bench_got(bench, "+OK\r\n") && bench->node.submitted == 0);
    bench_free(bench);
}

TEST(a_change_in_doubt_keeps_the_gate_closed_until_the_map_decides_it)
{
    for (int is_swapped = 0; is_swapped < 2; is_swapped++) {
        struct bench *bench = open_bench();
        begin_swap(bench);
        answer_reads(bench);
        struct session *held = client_sends(bench, SESSION_RESP, "SELECT 1\r\nGET k\r\n");
        const struct cluster_command swap = asked_command(bench);
        fake_end_change(&bench->node, Q_EUNKNOWN, "no majority");
        turn(bench, 0);
        EXPECT(bench_got(bench, "-OUTCOMEUNKNOWN - the databases may or may not be swapped\r\n"));
        EXPECT(resumes_in(bench, held) == KEYSPACE_NONE);
        EXPECT(!is_swapped || apply(bench, &swap) == Q_OK);
        /* No turn has passed, and SELECT must not be swapped a second time by the next one. */
        struct session *later = client_sends(bench, SESSION_RESP, "SELECT 1\r\n");
        commit_change(bench, CLUSTER_COMMAND_RELEASE);
        EXPECT(is_swapped || apply(bench, &swap) == Q_ESTALE);
        EXPECT(resumes_in(bench, held) == (is_swapped ? 1 : 2));
        EXPECT(later->resp->keyspace == (is_swapped ? 1 : 2));
        session_free(held);
        session_free(later);
        bench_free(bench);
    }
}

TEST(a_hold_that_finds_no_leader_is_refused)
{
    struct bench *bench = open_bench();
    bench_send(bench, "SWAPDB 0 1\r\n");
    fake_end_change(&bench->node, Q_EUNAVAILABLE, "no majority");
    turn(bench, 0);
    EXPECT(bench_got(bench, "-TRYAGAIN no majority\r\n") && bench->node.changes_asked == 1);
    bench_free(bench);
}

TEST(a_swap_whose_requests_do_not_end_is_refused_and_released)
{
    struct bench *bench = open_bench();
    struct session *busy = client_sends(bench, SESSION_RESP, "GET k\r\n");
    begin_swap(bench);
    turn(bench, SWAP_RELEASE_MS);
    EXPECT(bench_got(bench, "-TRYAGAIN a node does not answer, or its commands do not end; "
                            "nothing was done\r\n"));
    commit_change(bench, CLUSTER_COMMAND_RELEASE);
    EXPECT(!swap_gate_is_closed(&bench->front, 1) && bench->node.keyspaces[0].number == 0);
    session_free(busy);
    bench_free(bench);
}

TEST(a_swap_of_database_0_that_cannot_read_a_shard_says_so)
{
    struct bench *bench = open_bench();
    begin_swap(bench);
    struct buf error = {0};
    reply_error(&error, "CLUSTERDOWN", "no leader");
    fake_answer(&bench->node, 0, &error);
    buf_deinit(&error);
    turn(bench, SWAP_RELEASE_MS);
    EXPECT(bench_got(bench, "-TRYAGAIN a shard is busy or has no leader; nothing was done\r\n"));
    commit_change(bench, CLUSTER_COMMAND_RELEASE);
    bench_free(bench);
}

static uint64_t late_ms(void *context)
{
    (void)context;
    return NOW_MS + 3000;
}

/* Database n has n + 1 keys. */
static bool info_has(struct bench *bench, const char *command, const char *text)
{
    const size_t first = bench->node.submitted;
    bench_send(bench, command);
    struct buf reply = {0};
    for (size_t i = 0; i < 3; i++) {
        buf_clear(&reply);
        reply_array(&reply, 2);
        reply_integer(&reply, (int64_t)i + 1);
        reply_integer(&reply, 0);
        fake_answer(&bench->node, first + i, &reply);
    }
    buf_deinit(&reply);
    struct buf *output = session_output(bench->session);
    buf_append_uint(output, 0, 1);
    const bool has = strstr((const char *)buf_bytes(output).data, text) != NULL;
    buf_clear(output);
    return has;
}

TEST(info_gives_no_counts_for_databases_whose_swap_may_have_been_answered)
{
    for (int has_restarted = 0; has_restarted < 2; has_restarted++) {
        struct bench *bench = open_bench();
        bench->front.listeners[0].mode = LISTENER_STANDALONE;
        if (!has_restarted) {
            turn(bench, 0);
        }
        hold_from_elsewhere(bench);
        turn(bench, 0);
        if (!has_restarted) {
            EXPECT(info_has(bench, "INFO keyspace modules\r\n", "db0:keys=1,"));
            bench->env.monotonic_ms = late_ms;
        }
        EXPECT(info_has(bench, "INFO keyspace modules\r\n",
                        "db0:keys=-1,expires=0,avg_ttl=0\r\ndb1:keys=-1,expires=0,avg_ttl=0\r\n"
                        "db2:keys=3,"));
        EXPECT(info_has(bench, "INFO keyspace\r\n", "-TRYAGAIN "));
        bench_free(bench);
    }
}

TEST(a_node_that_starts_with_a_hold_serves_nothing_until_its_release_is_committed)
{
    struct bench *bench = open_bench();
    hold_from_elsewhere(bench);
    bench_send(bench, "SET k v\r\n");
    turn(bench, SWAP_RELEASE_MS - 1);
    EXPECT(bench->node.change == NULL && swap_deadline(&bench->front) == NOW_MS + SWAP_RELEASE_MS);
    turn(bench, SWAP_RELEASE_MS);
    EXPECT(resumes_in(bench, bench->session) == KEYSPACE_NONE && bench->node.submitted == 0);
    commit_change(bench, CLUSTER_COMMAND_RELEASE);
    EXPECT(resumes_in(bench, bench->session) == 1 && swap_deadline(&bench->front) == UINT64_MAX);
    bench_free(bench);
}

TEST(held_requests_are_refused_if_the_map_has_no_majority_for_long)
{
    struct bench *bench = open_bench();
    bench_send(bench, "MULTI\r\nSET k v\r\n");
    EXPECT(bench_got(bench, "+OK\r\n+QUEUED\r\n"));
    hold_from_elsewhere(bench);
    bench_send(bench, "EXEC\r\nGET k\r\n");
    struct session *http =
        client_sends(bench, SESSION_HTTP, "GET /v1/db1/k HTTP/1.1\r\nHost: a\r\n\r\n");
    turn(bench, SWAP_REFUSE_MS);
    session_resume(bench->session);
    session_resume(http);
    EXPECT(bench_got(bench, "-EXECABORT Transaction discarded because of: " SWAP_REFUSAL "\r\n"
                            "-CLUSTERDOWN " SWAP_REFUSAL "\r\n"));
    EXPECT(bytes_has_prefix(buf_bytes(session_output(http)), bytes_of_text("HTTP/1.1 503")));
    EXPECT(bench->node.submitted == 0 && !session_is_busy(http));
    swap_stop(&bench->front);
    session_free(http);
    bench_free(bench);
}

TEST(a_node_answers_only_for_the_hold_that_its_map_has)
{
    struct bench *bench = open_bench();
    static const uint8_t question[10] = {SWAP_TAG, SWAP_IS_DRAINED, 2};
    static const uint8_t of_release_0_7[18] = {SWAP_TAG, 1, 2};
    struct buf answer = {0};
    swap_gate_receive(&bench->front, bytes_of(question, sizeof question), &answer);
    hold_from_elsewhere(bench);
    swap_gate_receive(&bench->front, bytes_of(of_release_0_7, sizeof of_release_0_7), &answer);
    EXPECT(buf_size(&answer) == 0);
    swap_gate_receive(&bench->front, bytes_of(question, sizeof question), &answer);
    EXPECT(buf_size(&answer) == 1);
    buf_deinit(&answer);
    bench_free(bench);
}

TEST(of_random_questions_only_whole_ones_about_the_present_map_are_answered)
{
    struct bench *bench = open_bench();
    hold_from_elsewhere(bench);
    const uint64_t held = bench->node.map->version;
    struct prng prng;
    prng_init(&prng, 4);
    size_t answered_count = 0;
    for (size_t i = 0; i < 2000; i++) {
        const uint8_t question = (uint8_t)prng_below(&prng, 8);
        const uint64_t version = prng_below(&prng, held + 2) << (i % 8 == 0 ? 32 : 0);
        const size_t size = prng_chance(&prng, 1, 2) ? 10 : prng_below(&prng, 19);
        uint8_t message[18] = {SWAP_TAG, question};
        struct writer w = writer_of(message + 2, 8);
        write_u64(&w, version);
        const bool is_about_hold = question == SWAP_IS_DRAINED || question == SWAP_IS_SETTLED;
        const bool is_true = (is_about_hold && version == held) ||
                             (question == SWAP_HAS_MAP && version > 0 && version <= held);
        struct buf answer = {0};
        swap_gate_receive(&bench->front, bytes_of(message, size), &answer);
        EXPECT(buf_size(&answer) == (size == 10 && is_true ? 1 : 0));
        answered_count += buf_size(&answer);
        buf_deinit(&answer);
    }
    EXPECT(answered_count > 50);
    bench_free(bench);
}

TEST(a_swap_is_refused_until_the_upgrade_is_finalized)
{
    struct bench *bench = open_bench();
    bench->node.map->cluster_version = CLUSTER_VERSION_7;
    EXPECT(bench_says(
        bench, "SWAPDB 0 1\r\n",
        "-ERR SWAPDB needs cluster version 8: run `quorate upgrade finalize` first\r\n"));
    bench_free(bench);
}
