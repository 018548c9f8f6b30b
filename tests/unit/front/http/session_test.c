/* front/http/session: the pages that say how a node is, and how a probe or a proxy meets them.
 */
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <jansson.h>

/* Three nodes, shards 1 and 2 of three replicas; this is node 1, which leads shard 1. */
static void make_three_nodes(struct bench *bench)
{
    struct fake_node *node = &bench->node;
    struct node_status *status = &node->status;
    node->map = heap_alloc(sizeof *node->map);
    maps_init(node->map, 3, 0, 2, 3);
    status->self = 1;
    status->booted = true;
    status->cluster_id = 0xabc;
    status->peer_count = 3;
    for (node_id i = 1; i <= 3; i++) {
        status->peers[i - 1] = (struct node_peer_status){
            .id = i, .address = "127.0.0.1:7482", .connected = true, .heard = true};
        node->lags[1][i] = i == 1 ? 0 : 3 * (uint64_t)i;
    }
    for (group_id group = 0; group <= 2; group++) {
        node->leaders[group] = 1 + group % 2;
        node->groups[group] = (struct node_group_status){.group = group,
                                                         .leader = 1 + group % 2,
                                                         .role = RAFT_FOLLOWER,
                                                         .term = 4,
                                                         .commit_index = 100,
                                                         .applied_index = 99};
    }
    node->leaders[0] = 2;
    node->leaders[1] = 1;
    node->leaders[2] = 3;
    node->groups[1].role = RAFT_LEADER;
    node->group_count = 3;
}

/* Takes the output apart. The caller owns *out_json. */
static int take_answer(struct bench *bench, json_t **out_json)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    int status = 0;
    REQUIRE(sscanf(text, "HTTP/1.1 %d ", &status) == 1);
    const char *body = strstr(text, "\r\n\r\n");
    REQUIRE(body != NULL);
    body = body == NULL ? "" : body + 4;
    char length[40];
    snprintf(length, sizeof length, "Content-Length: %zu\r\n", strlen(body));
    REQUIRE(strstr(text, length) != NULL);
    *out_json = json_loads(body, 0, NULL);
    buf_clear(output);
    return status;
}

static int get(struct bench *bench, const char *target, json_t **out_json)
{
    char text[256];
    snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", target);
    bench_send(bench, text);
    return take_answer(bench, out_json);
}

static const char *text_of(const json_t *json, const char *key)
{
    const char *text = json_string_value(json_object_get(json, key));
    return text == NULL ? "" : text;
}

TEST(livez_answers_whatever_the_cluster_does)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    json_t *json = NULL;
    EXPECT(get(bench, "/livez", &json) == 200);
    EXPECT(json_is_true(json_object_get(json, "alive")));
    EXPECT(bench->node.submitted == 0 && !session_wants_close(bench->session));
    json_decref(json);
    bench_free(bench);
}

TEST(readyz_asks_the_node_for_the_level_and_answers_when_it_does)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench->node.submitted == 1 && bench_got(bench, ""));
    EXPECT(bench->node.requests[0].copy.op == OP_NOTHING);
    EXPECT(bench->node.requests[0].copy.level == LEVEL_LINEARIZABLE);
    EXPECT(bench->node.requests[0].request->timeout_ms == 1000);
    fake_answer_status(&bench->node, 0, "OK");
    json_t *json = NULL;
    EXPECT(bench->wakes == 1 && take_answer(bench, &json) == 200);
    EXPECT(strcmp(text_of(json, "level"), "linearizable") == 0);
    json_decref(json);

    bench_send(bench, "GET /readyz?level=local HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench->node.requests[1].copy.level == LEVEL_LOCAL);
    struct buf reply = {0};
    reply_error(&reply, "CLUSTERDOWN", "no leader");
    fake_answer(&bench->node, 1, &reply);
    buf_deinit(&reply);
    EXPECT(take_answer(bench, &json) == 503);
    EXPECT(strcmp(text_of(json, "error"), "not_ready") == 0);
    EXPECT(strcmp(text_of(json, "detail"), "CLUSTERDOWN no leader") == 0);
    json_decref(json);

    bench->node.not_ready = "node 4 is still joining";
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n");
    fake_answer_status(&bench->node, 2, "OK");
    EXPECT(take_answer(bench, &json) == 503);
    EXPECT(strcmp(text_of(json, "detail"), "node 4 is still joining") == 0);
    json_decref(json);
    bench_free(bench);
}

TEST(readyz_says_who_is_missing_while_the_cluster_forms)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    snprintf(bench->node.status.waiting_for, sizeof bench->node.status.waiting_for,
             "10.0.0.2:7482");
    json_t *json = NULL;
    EXPECT(get(bench, "/readyz", &json) == 503);
    EXPECT(strcmp(text_of(json, "detail"), "10.0.0.2:7482") == 0);
    EXPECT(bench->node.submitted == 0);
    json_decref(json);
    EXPECT(get(bench, "/readyz?level=quorum", &json) == 400);
    EXPECT(strcmp(text_of(json, "detail"), "quorum") == 0);
    json_decref(json);
    bench_free(bench);
}

TEST(status_has_the_documented_fields)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    json_t *json = NULL;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strcmp(text_of(json, "verdict"), "3/3 nodes, every shard has a leader, largest lag 9 "
                                            "entries, one more node may fail") == 0);
    EXPECT(json_integer_value(json_object_get(json, "self")) == 1);
    EXPECT(json_integer_value(json_object_get(json, "map_version")) == 1);
    EXPECT(strcmp(text_of(json, "version"), QUORATE_VERSION) == 0);
    EXPECT(bench->node.asked_silent == 1);
    const json_t *nodes = json_object_get(json, "nodes");
    EXPECT(json_array_size(nodes) == 3);
    const json_t *first = json_array_get(nodes, 0);
    EXPECT(json_integer_value(json_object_get(first, "number")) == 1);
    EXPECT(strcmp(text_of(first, "id"), "0000000000000abc-1") == 0);
    EXPECT(json_array_size(json_object_get(first, "leads")) == 1);
    EXPECT(json_integer_value(json_array_get(json_object_get(first, "leads"), 0)) == 1);
    EXPECT(json_integer_value(json_object_get(first, "lag")) == 0);
    EXPECT(strcmp(text_of(first, "state"), "up") == 0);
    EXPECT(strcmp(text_of(first, "member"), "normal") == 0);
    EXPECT(strcmp(text_of(json_object_get(first, "addresses"), "peer"),
                  bench->node.map->nodes[0].peer.text) == 0);
    const json_t *second = json_array_get(nodes, 1);
    EXPECT(json_array_size(json_object_get(second, "leads")) == 0); /* Of the map alone. */
    const json_t *third = json_array_get(nodes, 2);
    EXPECT(json_integer_value(json_array_get(json_object_get(third, "leads"), 0)) == 2);
    EXPECT(json_integer_value(json_object_get(third, "lag")) == 9);
    const json_t *shards = json_object_get(json, "shards");
    EXPECT(json_array_size(shards) == 2);
    const json_t *shard = json_array_get(shards, 0);
    EXPECT(json_integer_value(json_object_get(shard, "id")) == 1);
    EXPECT(strcmp(text_of(shard, "keyspace"), "default") == 0);
    EXPECT(json_integer_value(json_object_get(shard, "leader")) == 1);
    EXPECT(json_integer_value(json_object_get(shard, "term")) == 4);
    EXPECT(json_integer_value(json_object_get(shard, "commit")) == 100);
    EXPECT(json_integer_value(json_object_get(shard, "applied")) == 99);
    EXPECT(json_array_size(json_object_get(shard, "replicas")) == 3);
    const json_t *root = json_object_get(json, "map_group");
    EXPECT(json_integer_value(json_object_get(root, "leader")) == 2);
    EXPECT(json_is_null(json_object_get(root, "keyspace")));
    const json_t *keyspaces = json_object_get(json, "keyspaces");
    EXPECT(json_array_size(keyspaces) == 1);
    EXPECT(json_integer_value(json_object_get(json_array_get(keyspaces, 0), "shards")) == 2);
    const json_t *copies = json_object_get(json, "leaderless");
    EXPECT(json_integer_value(json_object_get(copies, "waits_for")) == 3);
    EXPECT(json_integer_value(json_object_get(copies, "repairs")) == 1);
    EXPECT(json_integer_value(json_object_get(copies, "differing")) == 5);
    const json_t *backlog = json_array_get(json_object_get(copies, "backlog"), 0);
    EXPECT(json_integer_value(json_object_get(backlog, "node")) == 3);
    EXPECT(json_integer_value(json_object_get(backlog, "writes")) == 12);
    json_t *vectors = json_loads(
        "{\"2\":{\"floor\":\"0\",\"applied\":{\"3\":\"9\"},\"last_write\":{\"3\":\"7\"}}}", 0,
        NULL);
    EXPECT(json_equal(json_object_get(copies, "vectors"), vectors));
    json_decref(vectors);
    json_decref(json);
    bench_free(bench);
}

TEST(status_shows_what_a_node_has_no_replica_of_without_numbers)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    bench->node.groups[1] = bench->node.groups[2];
    bench->node.group_count = 2; /* Of group 0 and shard 2. */
    bench->node.leaders[1] = NODE_NONE;
    json_t *json = NULL;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strstr(text_of(json, "verdict"), "every shard has a leader, one more") != NULL);
    const json_t *shards = json_object_get(json, "shards");
    const json_t *first = json_array_get(shards, 0);
    EXPECT(json_is_null(json_object_get(first, "leader")));
    EXPECT(json_is_null(json_object_get(first, "term")));
    EXPECT(json_is_null(json_object_get(first, "commit")));
    EXPECT(json_array_size(json_object_get(first, "replicas")) == 3);
    EXPECT(json_integer_value(json_object_get(json_array_get(shards, 1), "commit")) == 100);
    const json_t *nodes = json_object_get(json, "nodes");
    EXPECT(json_is_null(json_object_get(json_array_get(nodes, 0), "lag")));
    json_decref(json);
    bench_free(bench);
}

TEST(status_tells_what_is_wrong)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    struct node_status *status = &bench->node.status;
    status->peers[2].heard = false; /* Paused, or on a lost disk: still connected. */
    json_t *json = NULL;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strstr(text_of(json, "verdict"), "2/3 nodes") != NULL);
    EXPECT(strstr(text_of(json, "verdict"), "no further node may fail") != NULL);
    const json_t *third = json_array_get(json_object_get(json, "nodes"), 2);
    EXPECT(strcmp(text_of(third, "state"), "unreachable") == 0);
    EXPECT(strcmp(text_of(third, "member"), "normal") == 0);
    json_decref(json);

    bench->node.leaders[1] = NODE_NONE;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strstr(text_of(json, "verdict"), "shard 1 has no leader, ") != NULL);
    EXPECT(strstr(text_of(json, "verdict"), ", requests wait for an election") != NULL);
    json_decref(json);

    bench->node.leaders[2] = NODE_NONE;
    status->peers[1].heard = false;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strstr(text_of(json, "verdict"), "2 groups have no leader") != NULL);
    EXPECT(strstr(text_of(json, "verdict"), "the cluster map is below a majority") != NULL);
    EXPECT(strstr(text_of(json, "verdict"), "only LEVEL local reads are served") != NULL);
    const json_t *shard = json_array_get(json_object_get(json, "shards"), 0);
    EXPECT(json_is_null(json_object_get(shard, "leader")));
    json_decref(json);
    bench_free(bench);
}

TEST(status_tells_what_is_on_its_way)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    bench->node.map->nodes[1].state = CLUSTER_NODE_DRAINING;
    bench->node.map->shards[0].target.count = 2;
    json_t *json = NULL;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strstr(text_of(json, "verdict"), ", 1 group is moving, one more node may fail") != NULL);
    const json_t *second = json_array_get(json_object_get(json, "nodes"), 1);
    EXPECT(strcmp(text_of(second, "state"), "draining") == 0);
    json_decref(json);
    bench_free(bench);
}

TEST(status_lists_the_nodes_of_the_list_while_the_cluster_forms)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    heap_free(bench->node.map);
    bench->node.map = NULL;
    bench->node.status.booted = false;
    bench->node.status.peers[2].connected = false;
    snprintf(bench->node.status.waiting_for, sizeof bench->node.status.waiting_for, "n3:1");
    json_t *json = NULL;
    EXPECT(get(bench, "/status", &json) == 200);
    EXPECT(strcmp(text_of(json, "verdict"), "starting: n3:1") == 0);
    const json_t *nodes = json_object_get(json, "nodes");
    EXPECT(json_array_size(nodes) == 3);
    EXPECT(strcmp(text_of(json_array_get(nodes, 1), "state"), "up") == 0);
    EXPECT(strcmp(text_of(json_array_get(nodes, 2), "state"), "unreachable") == 0);
    EXPECT(json_array_size(json_object_get(json, "shards")) == 0);
    EXPECT(json_is_null(json_object_get(json, "map_group")));
    json_decref(json);
    bench_free(bench);
}

TEST(unknown_pages_and_methods_are_told_apart)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    json_t *json = NULL;
    EXPECT(get(bench, "/nosuch%00%22", &json) == 404);
    EXPECT(strcmp(text_of(json, "error"), "not_found") == 0);
    EXPECT(strcmp(text_of(json, "detail"), "/nosuch?\"") == 0);
    json_decref(json);
    bench_send(bench, "POST /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi");
    buf_append(session_output(bench->session), bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(session_output(bench->session)).data,
                  "\r\nAllow: GET, HEAD\r\n") != NULL);
    buf_chop_to(session_output(bench->session), buf_size(session_output(bench->session)) - 1);
    EXPECT(take_answer(bench, &json) == 405);
    json_decref(json);
    EXPECT(!session_wants_close(bench->session));
    bench_free(bench);
}

TEST(head_has_the_length_and_no_body)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench_send(bench, "HEAD /livez HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench_got(bench, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
                            "Content-Length: 15\r\nCache-Control: no-store\r\n"
                            "X-Content-Type-Options: nosniff\r\nConnection: keep-alive\r\n\r\n"));
    bench_free(bench);
}

static size_t count_answers(struct bench *bench)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    size_t count = 0;
    const char *at = (const char *)buf_bytes(output).data;
    while ((at = strstr(at, "HTTP/1.1 ")) != NULL) {
        count++;
        at++;
    }
    buf_clear(output);
    return count;
}

TEST(pipelined_requests_are_answered_one_after_the_other)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    const char *text =
        "GET /livez HTTP/1.1\r\nHost: a\r\n\r\nGET /readyz HTTP/1.1\r\nHost: a\r\n\r\n"
        "GET /version HTTP/1.1\r\nHost: a\r\n\r\n";
    bench_send(bench, text);
    EXPECT(count_answers(bench) == 1 && session_is_full(bench->session));
    fake_answer_status(&bench->node, 0, "OK");
    EXPECT(count_answers(bench) == 1);
    session_resume(bench->session);
    EXPECT(count_answers(bench) == 1 && !session_is_full(bench->session));
    bench_free(bench);
}

TEST(a_close_is_kept_and_nothing_behind_it_is_served)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench_send(bench, "GET /livez HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
                      "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(count_answers(bench) == 1 && session_wants_close(bench->session));
    bench_free(bench);
}

/* curl does so for bodies above 1 MB, and waits a second when nobody answers. */
TEST(a_client_that_asks_before_it_sends_the_body_is_told_once_to_go_on)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench_send(bench, "POST /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n"
                      "Expect: 100-continue\r\n\r\n");
    struct buf *output = session_output(bench->session);
    EXPECT(bytes_equal(buf_bytes(output), bytes_of_text("HTTP/1.1 100 Continue\r\n\r\n")));
    buf_clear(output);
    bench_send(bench, "ab");
    EXPECT(buf_size(output) == 0);
    bench_send(bench, "cdGET /livez HTTP/1.1\r\nHost: a\r\nContent-Le");
    EXPECT(count_answers(bench) == 1);
    bench_free(bench);
}

TEST(a_malformed_request_gets_its_reason_and_the_connection_ends)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench_send(bench, "GET /livez HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n");
    json_t *json = NULL;
    EXPECT(session_wants_close(bench->session));
    EXPECT(take_answer(bench, &json) == 400);
    EXPECT(strcmp(text_of(json, "message"), "more than one Host") == 0);
    json_decref(json);
    bench_free(bench);
}

TEST(a_probe_that_hangs_up_is_cancelled)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    make_three_nodes(bench);
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n");
    session_free(bench->session);
    bench->session = NULL;
    EXPECT(bench->node.cancelled == 1);
    bench_free(bench);
}

/* Words that mean nothing, where an answer may begin and its client knows them. */
TEST(a_client_that_waits_is_told_to_go_on_to_see_whether_it_is_there)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.status.booted = true;
    session_probe(bench->session);
    EXPECT(bench_got(bench, ""));
    bench_send(bench, "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n");
    session_probe(bench->session);
    EXPECT(bench_got(bench, "HTTP/1.1 100 Continue\r\n\r\n"));
    fake_answer_status(&bench->node, 0, "OK");
    json_t *json = NULL;
    EXPECT(take_answer(bench, &json) == 200);
    json_decref(json);
    bench_send(bench, "GET /readyz HTTP/1.0\r\n\r\n");
    session_probe(bench->session);
    EXPECT(bench_got(bench, ""));
    bench_free(bench);
}
