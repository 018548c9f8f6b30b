/* SWAPDB through sessions, on a fake node with the databases 0, 1 and 2. */
#include "front/resp/commands/swap.h"
#include "front/resp/commands/swap_gate.h"
#include "unit/front/fake_node.h"

#define NOW_MS 5000 /* The fake clock stands still. */

static void publish_map(struct fake_node *node)
{
    memcpy(node->map->keyspaces, node->keyspaces, sizeof node->keyspaces);
    node->map->keyspace_count = node->keyspace_count;
    node->map->version++;
}

static struct bench *open_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    (void)fake_keyspace(&bench->node, 1, "db1");
    (void)fake_keyspace(&bench->node, 2, "db2");
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    publish_map(&bench->node);
    return bench;
}

static void swap_in_map(struct fake_node *node)
{
    const struct cluster_keyspace first = node->keyspaces[0];
    node->keyspaces[0].number = node->keyspaces[1].number;
    node->keyspaces[0].name = node->keyspaces[1].name;
    node->keyspaces[1].number = first.number;
    node->keyspaces[1].name = first.name;
    publish_map(node);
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
    swap_gate_turn(&bench->front, NOW_MS);
    swap_turn(&bench->front, NOW_MS + after_ms);
}

/* Closes the gate, and asks for the change of the map. */
static void begin_swap(struct bench *bench)
{
    bench_send(bench, "SWAPDB 0 1\r\n");
    turn(bench, 0);
    REQUIRE(bench->node.change != NULL);
}

static void end_change(struct bench *bench, int result)
{
    if (result == Q_OK) {
        swap_in_map(&bench->node);
        bench->node.change->version = bench->node.map->version;
    }
    fake_end_change(&bench->node, result, "no majority");
    turn(bench, 0);
    turn(bench, 0);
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
    struct session *sessions[] = {
        client_sends(bench, SESSION_RESP, "GET k\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 1\r\nGET k\r\n"),
        client_sends(bench, SESSION_HTTP, "GET /v1/db1/k HTTP/1.1\r\nHost: a\r\n\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nMOVE k 0\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nGET k\r\n"),
        client_sends(bench, SESSION_HTTP, "GET /v1/db2/k HTTP/1.1\r\nHost: a\r\n\r\n")};
    EXPECT(bench->node.submitted == 2);
    EXPECT(bench->node.requests[0].copy.keyspace == 3 &&
           bench->node.requests[1].copy.keyspace == 3);
    EXPECT(session_is_busy(sessions[2]) && resumes_in(bench, sessions[2]) == KEYSPACE_NONE);
    const size_t wakes = bench->wakes;
    end_change(bench, Q_OK);
    EXPECT(bench_got(bench, "+OK\r\n") && bench->wakes > wakes);
    const keyspace_id wanted[] = {2, 1, 1, 3};
    for (size_t i = 0; i < 4; i++) {
        EXPECT(resumes_in(bench, sessions[i]) == wanted[i]);
    }
    for (size_t i = 0; i < 6; i++) {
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
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nKEYS *\r\n"),
        client_sends(bench, SESSION_RESP, "SELECT 2\r\nBLPOP queue 0\r\n")};
    bench_send(bench, "SWAPDB 0 1\r\n");
    for (size_t i = 0; i < 3; i++) {
        turn(bench, 10);
        turn(bench, 10);
        EXPECT(bench->node.change == NULL);
        session_free(sessions[i]);
    }
    turn(bench, 10);
    turn(bench, 10);
    end_change(bench, Q_OK);
    EXPECT(bench_got(bench, "+OK\r\n") && bench->node.cancelled == 3);
    session_free(sessions[3]);
    session_free(sessions[4]);
    bench_free(bench);
}

TEST(a_change_in_doubt_is_reported_opens_the_gate_and_is_followed_if_it_takes_effect)
{
    struct bench *bench = open_bench();
    begin_swap(bench);
    struct session *held = client_sends(bench, SESSION_RESP, "SELECT 1\r\nGET k\r\n");
    end_change(bench, Q_EUNKNOWN);
    EXPECT(bench_got(bench, "-OUTCOMEUNKNOWN - the databases may or may not be swapped\r\n"));
    EXPECT(bench->node.changes_asked == 1 && resumes_in(bench, held) == 2);
    swap_in_map(&bench->node);
    /* No turn has passed, and SELECT must not be swapped a second time by the next one. */
    bench_send(bench, "SELECT 1\r\n");
    turn(bench, 0);
    bench_send(bench, "GET k\r\n");
    EXPECT(bench->node.submitted == 2 && bench->node.requests[1].copy.keyspace == 1);
    session_free(held);
    bench_free(bench);
}

TEST(a_change_that_finds_no_leader_is_refused)
{
    struct bench *bench = open_bench();
    begin_swap(bench);
    end_change(bench, Q_EUNAVAILABLE);
    EXPECT(bench_got(bench, "-TRYAGAIN no majority\r\n"));
    bench_free(bench);
}

TEST(a_coordinator_that_was_delayed_does_not_change_the_map_behind_open_gates)
{
    struct bench *bench = open_bench();
    bench_send(bench, "SWAPDB 0 1\r\n");
    turn(bench, SWAP_CLOSED_MS_MAX);
    turn(bench, SWAP_CLOSED_MS_MAX);
    EXPECT(bench->node.changes_asked == 0);
    EXPECT(bench_got(bench, "-TRYAGAIN a node does not answer, or its commands do not end; "
                            "nothing was done\r\n"));
    bench_free(bench);
}
