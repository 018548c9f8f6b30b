/* compat/partitioned/front/partitioned: what is asked of the node, and what each answer becomes. */
#include "compat/partitioned/front/partitioned.h"
#include "harness/test.h"
#include "node/leaderless/rounds/retry.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

/* Where the replicas are, and the last wish to have them elsewhere. */
static struct partitioning there;
static struct manual_placement *wish;

uint16_t node_placements_of(const struct node_context *ctx,
                            struct bytes keyspace,
                            struct cluster_members out_members[MANUAL_PLACEMENT_SHARDS_MAX])
{
    (void)ctx;
    const uint16_t count = bytes_equal(keyspace, bytes_of_text("partitioned")) ? there.count : 0;
    for (uint16_t i = 0; i < count; i++) {
        out_members[i] = there.members[i];
    }
    return count;
}

void node_place_replicas(struct control *control, struct manual_placement *seating)
{
    (void)control;
    REQUIRE(wish == NULL && seating->timeout_ms > 0);
    wish = seating;
}

void node_place_cancel(struct manual_placement *seating)
{
    REQUIRE(wish == seating);
    wish = NULL;
}

/* The wish ends, fulfilled with Q_OK. */
static void end_wish(int result, const char *text)
{
    REQUIRE(wish != NULL);
    struct manual_placement *ended = wish;
    wish = NULL;
    if (result == Q_OK) {
        there.count = ended->shard_count;
        memcpy(there.members, ended->shards, there.count * sizeof there.members[0]);
    }
    ended->result = result;
    (void)snprintf(ended->text, sizeof ended->text, "%s", text);
    ended->done(ended);
}

/* Nodes 1 to `count` at n1:18080 and so on, K = 2; this one is the first, and votes alone. */
static struct bench *nodes(node_id count)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    session_set_dialect(bench->session, &partitioned_dialect);
    struct cluster_keyspace *keyspace =
        fake_keyspace(&bench->node, CLUSTER_NUMBER_NONE, "partitioned");
    keyspace->engine = CLUSTER_ENGINE_LEADERLESS;
    bench->front.partition_size = 2;
    bench->node.status.self = 1;
    bench->node.status.peer_count = count;
    bench->node.status.peers[0].heard = true;
    there = (struct partitioning){.size = 2};
    wish = NULL;
    struct cluster_map *map = heap_alloc(sizeof *map);
    map->node_count = count;
    map->root.replicas = (struct cluster_members){.count = 1, .nodes = {1}};
    for (node_id id = 1; id <= count; id++) {
        map->nodes[id - 1].id = id;
        (void)snprintf(map->nodes[id - 1].peer.text, sizeof map->nodes[0].peer.text, "n%u:18080",
                       id);
        (void)partitioning_add(&there, id);
    }
    bench->node.map = map;
    return bench;
}

static void ask(struct bench *bench, const char *line, const char *body)
{
    char text[1024];
    (void)snprintf(text, sizeof text, "%s HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n%s",
                   line, strlen(body), body);
    bench_send(bench, text);
}

/* The answer has this status, and its body begins so. It is taken. */
static bool answered(struct bench *bench, int status, const char *begin)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    const char *body = strstr(text, "\r\n\r\n");
    char head[32];
    (void)snprintf(head, sizeof head, "HTTP/1.1 %d ", status);
    const bool is_so = strncmp(text, head, strlen(head)) == 0 && body != NULL &&
                       strncmp(body + 4, begin, strlen(begin)) == 0;
    if (!is_so) {
        print_message("got: %s\n", text);
    }
    buf_clear(output);
    return is_so;
}

static bool asked(const struct bench *bench, enum op op, enum level level)
{
    REQUIRE(bench->node.submitted > 0);
    const struct fake_request *last = &bench->node.requests[bench->node.submitted - 1];
    return last->request != NULL && last->copy.op == op && last->copy.level == level;
}

static void answer_last(struct bench *bench, struct buf *reply)
{
    fake_answer(&bench->node, bench->node.submitted - 1, reply);
    buf_deinit(reply);
}

static void answer_integer(struct bench *bench, int64_t value)
{
    struct buf reply = {0};
    reply_integer(&reply, value);
    answer_last(bench, &reply);
}

static void answer_nil(struct bench *bench)
{
    struct buf reply = {0};
    reply_nil(&reply);
    answer_last(bench, &reply);
}

static void answer_error(struct bench *bench)
{
    struct buf reply = {0};
    reply_error(&reply, "NOREPLICAS", "%s", "nobody there");
    answer_last(bench, &reply);
}

TEST(a_key_is_missing_when_all_who_can_be_reached_lack_it)
{
    struct bench *bench = nodes(3);
    ask(bench, "GET /kvs?key=a&causal_payload=", "");
    EXPECT(asked(bench, OP_GET, LEVEL_CAUSAL));
    answer_nil(bench);
    EXPECT(asked(bench, OP_GET, LEVEL_ALL));
    EXPECT(bench->node.requests[1].request->retry->weakest == LEVEL_QUORUM);
    fake_answer_text(&bench->node, 1, "cat");
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"value\":\"cat\",\"partition_id\":0,"));
    ask(bench, "GET /kvs?key=a", "");
    answer_nil(bench);
    answer_error(bench);
    EXPECT(answered(bench, 404, "{\"msg\":\"error\",\"error\":\"key does not exist\"}"));
    bench_free(bench);
}

TEST(a_write_is_done_once_and_then_brought_to_the_others)
{
    struct bench *bench = nodes(3);
    ask(bench, "PUT /kvs", "key=a&value=x%20y+z&causal_payload=");
    EXPECT(asked(bench, OP_EXISTS, LEVEL_CAUSAL));
    answer_integer(bench, 0);
    EXPECT(asked(bench, OP_EXISTS, LEVEL_ALL));
    answer_integer(bench, 0);
    EXPECT(asked(bench, OP_SET, LEVEL_CAUSAL));
    EXPECT(bytes_equal(bench->node.requests[2].args[1], bytes_of_text("x y z")));
    fake_answer_status(&bench->node, 2, "OK");
    EXPECT(asked(bench, OP_EXISTS, LEVEL_ALL));
    answer_error(bench); /* The other replicas are away, but the write is done. */
    EXPECT(answered(bench, 201, "{\"msg\":\"success\",\"partition_id\":0,\"causal_payload\":\""));
    EXPECT(bench->node.submitted == 4);
    ask(bench, "PUT /kvs", "key=a&value=b");
    answer_integer(bench, 1);
    fake_answer_status(&bench->node, 5, "OK");
    answer_integer(bench, 1);
    EXPECT(answered(bench, 200, "{\"msg\":\"success\","));
    bench_free(bench);
}

TEST(nothing_is_deleted_that_is_not_there)
{
    struct bench *bench = nodes(2);
    ask(bench, "DELETE /kvs?key=a", "");
    answer_integer(bench, 0);
    answer_integer(bench, 0);
    EXPECT(answered(bench, 404, "{\"msg\":\"error\",\"error\":\"key does not exist\"}"));
    EXPECT(bench->node.submitted == 2);
    ask(bench, "DELETE /kvs?key=a", "");
    answer_integer(bench, 1);
    EXPECT(asked(bench, OP_DEL, LEVEL_CAUSAL));
    answer_integer(bench, 1);
    answer_integer(bench, 0);
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"causal_payload\":\""));
    bench_free(bench);
}

TEST(a_partition_that_does_not_answer_is_given_up)
{
    struct bench *bench = nodes(2);
    ask(bench, "GET /kvs?key=a", "");
    answer_error(bench);
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"partition is not reachable\"}"));
    ask(bench, "PUT /kvs", "key=a&value=b");
    answer_integer(bench, 1);
    answer_error(bench);
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"partition does not answer"));
    EXPECT(bench->node.submitted == 3);
    ask(bench, "GET /kvs?key=a", "");
    session_free(bench->session); /* The client leaves: so does its request. */
    EXPECT(bench->node.cancelled == 1);
    bench->session = NULL;
    bench_free(bench);
}

TEST(a_node_is_invited_seated_and_only_then_announced)
{
    struct bench *bench = nodes(4);
    there.count = 1; /* Nodes 3 and 4 are members, and in no partition. */
    ask(bench, "PUT /kvs/view_update", "ip_port=n3:8080&type=add");
    EXPECT(strcmp(bench->node.invited, "n3:18080") == 0);
    fake_end_invitation(&bench->node, Q_OK, 3, "");
    REQUIRE(wish != NULL);
    EXPECT(wish->shard_count == 2 && wish->shards[1].count == 1 && wish->shards[1].nodes[0] == 3);
    EXPECT(wish->leaving == NODE_NONE && buf_size(session_output(bench->session)) == 0);
    end_wish(Q_ESTALE, "somebody else was faster");
    end_wish(Q_OK, "");
    EXPECT(answered(bench, 200,
                    "{\"msg\":\"success\",\"partition_id\":1,\"number_of_partitions\":2}"));
    EXPECT(bench->front.view_change == NULL);
    ask(bench, "PUT /kvs/view_update?type=add&ip_port=n3:8080", "");
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"partition_id\":1,"));
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=add");
    fake_end_invitation(&bench->node, Q_EUNAVAILABLE, NODE_NONE, "nobody there");
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"nobody there\"}"));
    bench_free(bench);
}

TEST(a_node_leaves_its_partition_before_others_move)
{
    struct bench *bench = nodes(3); /* {1,2} {3} */
    ask(bench, "PUT /kvs/view_update", "ip_port=n2:8080&type=remove");
    REQUIRE(wish != NULL);
    EXPECT(wish->leaving == 2 && wish->shard_count == 2 && wish->shards[0].count == 1);
    end_wish(Q_OK, "");
    REQUIRE(wish != NULL);
    EXPECT(wish->leaving == NODE_NONE && wish->shard_count == 1 && wish->shards[0].count == 2);
    end_wish(Q_OK, "");
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"number_of_partitions\":1}"));
    bench_free(bench);
}

TEST(what_takes_too_long_is_said_and_goes_on_until_another_change)
{
    struct bench *bench = nodes(3);
    ask(bench, "PUT /kvs/view_update", "ip_port=n2:8080&type=remove");
    end_wish(Q_EUNAVAILABLE, "it takes longer");
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"it takes longer\"}"));
    EXPECT(wish != NULL && wish->leaving == 2);
    ask(bench, "PUT /kvs/view_update", "ip_port=n3:8080&type=remove"); /* It may be what hinders. */
    EXPECT(wish != NULL && wish->leaving == 3);
    session_free(bench->session); /* Nobody waits any more. */
    bench->session = NULL;
    end_wish(Q_EUNAVAILABLE, "it takes longer");
    end_wish(Q_EUNAVAILABLE, "this node stops");
    EXPECT(wish == NULL && bench->front.view_change == NULL);
    bench_free(bench);
}

TEST(a_change_goes_on_when_its_client_has_left)
{
    struct bench *bench = nodes(4);
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=remove");
    session_free(bench->session);
    bench->session = NULL;
    end_wish(Q_OK, "");
    EXPECT(wish == NULL && bench->front.view_change == NULL && there.count == 2);
    bench_free(bench);
}

TEST(a_node_that_restarts_empty_during_its_removal_leaves_too)
{
    struct bench *bench = nodes(4);
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=remove");
    bench->node.map->nodes[3].id = 5;
    bench->node.map->nodes[3].state = CLUSTER_NODE_NORMAL;
    end_wish(Q_OK, "");
    EXPECT(wish != NULL && wish->leaving == 5);
    bench->node.map->node_count = 3;
    end_wish(Q_OK, "");
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"number_of_partitions\":2}"));
    bench_free(bench);
}

TEST(the_view_stays_without_a_quorum)
{
    struct bench *bench = nodes(3);
    bench->node.status.peers[0].heard = false;
    ask(bench, "PUT /kvs/view_update", "ip_port=n3:8080&type=remove");
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"no quorum for view changes\"}"));
    EXPECT(wish == NULL);
    bench_free(bench);
}

TEST(partitions_are_told_by_their_nodes_addresses_for_clients)
{
    struct bench *bench = nodes(3);
    ask(bench, "GET /kvs/get_partition_members?partition_id=0", "");
    EXPECT(answered(bench, 200,
                    "{\"msg\":\"success\",\"partition_members\":[\"n1:8080\",\"n2:8080\"]}"));
    ask(bench, "GET /kvs/get_all_partition_ids", "");
    EXPECT(answered(bench, 200, "{\"msg\":\"success\",\"partition_id_list\":[0,1]}"));
    bench->node.map->shard_count = 1;
    bench->node.map->shards[0] = (struct cluster_shard){.group = 7, .keyspace = 2};
    ask(bench, "GET /kvs/get_number_of_keys", "");
    EXPECT(asked(bench, OP_DBSIZE, LEVEL_ONE) && bench->node.requests[0].request->only_group == 7);
    answer_integer(bench, 7);
    EXPECT(answered(bench, 200, "{\"count\":7}"));
    bench->node.status.self = 9;
    ask(bench, "GET /kvs/get_partition_id", "");
    EXPECT(answered(bench, 404, "{\"msg\":\"error\",\"error\":\"node is not in the view\"}"));
    bench_free(bench);
}

TEST(a_repeated_removal_dissolves_the_partition_that_an_interrupted_one_left)
{
    struct bench *bench = nodes(5);
    EXPECT(partitioning_take(&there, 4));
    bench->node.map->nodes[3] = bench->node.map->nodes[--bench->node.map->node_count];
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=remove");
    EXPECT(buf_size(session_output(bench->session)) == 0);
    end_wish(Q_EUNAVAILABLE, "no leader");
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"no leader\"}"));
    end_wish(Q_EUNAVAILABLE, "no leader");
    bench->node.status.peers[0].heard = false;
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=remove");
    EXPECT(answered(bench, 503, "{\"msg\":\"error\",\"error\":\"no quorum for view changes\"}"));
    bench->node.status.peers[0].heard = true;
    ask(bench, "PUT /kvs/view_update", "ip_port=n4:8080&type=remove");
    end_wish(Q_OK, "");
    EXPECT(answered(bench, 404, "{\"msg\":\"error\",\"error\":\"node is not in the view\"}"));
    EXPECT(there.count == 2 && wish == NULL && bench->front.view_change == NULL);
    bench_free(bench);
}
