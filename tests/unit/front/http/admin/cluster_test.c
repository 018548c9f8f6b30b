/* front/http/admin/cluster: what administration may ask, what it is refused, and how it is
 * answered. */
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <jansson.h>

/* --- Asking ----------------------------------------------------------------------------------- */

/* Three nodes, all heard, `default` with four shards of three replicas. */
static struct bench *three_nodes(void)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 3, 0, 4, 3);
    struct node_status *status = &bench->node.status;
    status->self = 1;
    status->booted = true;
    status->peer_count = 3;
    for (node_id i = 1; i <= 3; i++) {
        status->peers[i - 1] = (struct node_peer_status){.id = i, .heard = true};
    }
    return bench;
}

struct answer {
    int status;
    json_t *json; /* Owned. */
    char text[4096];
};

static void forget(struct answer *answer)
{
    json_decref(answer->json);
}

static struct answer take(struct bench *bench)
{
    struct answer answer = {0};
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(output).data;
    REQUIRE(sscanf(text, "HTTP/1.1 %d ", &answer.status) == 1);
    const char *body = strstr(text, "\r\n\r\n");
    REQUIRE(body != NULL);
    snprintf(answer.text, sizeof answer.text, "%s", text);
    answer.json = json_loads(body == NULL ? "" : body + 4, 0, NULL);
    buf_clear(output);
    return answer;
}

static void send_json(struct bench *bench, const char *method, const char *path, const char *body)
{
    char text[8192];
    snprintf(text, sizeof text,
             "%s /v1/cluster%s HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
             "Content-Length: %zu\r\n\r\n%s",
             method, path, strlen(body), body);
    bench_send(bench, text);
}

static struct answer ask(struct bench *bench,
                         const char *method,
                         const char *path,
                         const char *body)
{
    send_json(bench, method, path, body);
    return take(bench);
}

static const char *text_of(const json_t *json, const char *key)
{
    const char *text = json_string_value(json_object_get(json, key));
    return text == NULL ? "" : text;
}

static json_int_t number_of(const json_t *json, const char *key)
{
    const json_t *value = json_object_get(json, key);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

/* Asks, expects this status and error word, and a part of the message; nothing must be changed. */
static bool is_refused(
    struct bench *bench, const char *method, const char *path, const char *body, const char *wanted)
{
    const size_t asked = bench->node.changes_asked;
    struct answer answer = ask(bench, method, path, body);
    char got[1024];
    snprintf(got, sizeof got, "%d %s: %s [%s]", answer.status, text_of(answer.json, "error"),
             text_of(answer.json, "message"), text_of(answer.json, "detail"));
    const bool same = strstr(got, wanted) == got && bench->node.changes_asked == asked;
    if (!same) {
        print_message("%s %s %s: got %s\n", method, path, body, got);
    }
    forget(&answer);
    return same;
}

static struct cluster_command command_of(const struct bench *bench)
{
    struct cluster_command command;
    REQUIRE(cluster_command_read(buf_bytes(&bench->node.command), &command) == Q_OK);
    return command;
}

/* --- The page --------------------------------------------------------------------------------- */

TEST(the_page_shows_the_map_and_what_the_node_knows_beyond_it)
{
    struct bench *bench = three_nodes();
    bench->node.leaders[0] = 2;
    bench->node.leaders[1] = 1;
    bench->node.leaders[2] = 1;
    bench->node.status.peers[2].heard = false;
    struct answer answer = ask(bench, "GET", "", "");
    EXPECT(answer.status == 200);
    EXPECT(number_of(answer.json, "version") == (json_int_t)bench->node.map->version);
    EXPECT(number_of(answer.json, "self") == 1);
    const json_t *nodes = json_object_get(answer.json, "nodes");
    EXPECT(json_array_size(nodes) == 3);
    const json_t *first = json_array_get(nodes, 0);
    EXPECT(number_of(first, "number") == 1 && number_of(first, "leads") == 2);
    EXPECT(number_of(first, "replicas") == 4 && number_of(first, "load") == 5);
    EXPECT(strcmp(text_of(first, "state"), "normal") == 0);
    EXPECT(strcmp(text_of(first, "address"), bench->node.map->nodes[0].peer.text) == 0);
    EXPECT(json_is_true(json_object_get(first, "alive")));
    EXPECT(json_is_false(json_object_get(json_array_get(nodes, 2), "alive")));
    const json_t *group = json_object_get(answer.json, "map_group");
    EXPECT(number_of(group, "id") == 0 && number_of(group, "leader") == 2);
    EXPECT(json_array_size(json_object_get(group, "replicas")) == 3);
    const json_t *shards = json_object_get(answer.json, "shards");
    EXPECT(json_array_size(shards) == 4);
    EXPECT(strcmp(text_of(json_array_get(shards, 0), "keyspace"), "default") == 0);
    EXPECT(number_of(json_array_get(shards, 0), "leader") == 1);
    EXPECT(json_is_null(json_object_get(json_array_get(shards, 2), "leader")));
    const json_t *keyspace = json_array_get(json_object_get(answer.json, "keyspaces"), 0);
    EXPECT(strcmp(text_of(keyspace, "placement"), "slots") == 0);
    EXPECT(number_of(keyspace, "rf") == 3 && number_of(keyspace, "number") == 0);
    EXPECT(number_of(keyspace, "shards") == 4);
    forget(&answer);
    bench_free(bench);
}

TEST(before_the_cluster_is_known_pages_say_what_is_waited_for)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    snprintf(bench->node.status.waiting_for, sizeof bench->node.status.waiting_for, "n2:1");
    EXPECT(is_refused(bench, "GET", "", "",
                      "503 not_ready: this node does not know its cluster yet [n2:1]"));
    EXPECT(is_refused(bench, "POST", "/nodes/1/drain", "", "503 not_ready"));
    EXPECT(is_refused(bench, "DELETE", "/keyspaces/x?force=true", "", "503 not_ready"));
    bench_free(bench);
}

TEST(what_is_no_page_of_administration_is_not_found)
{
    struct bench *bench = three_nodes();
    const char *paths[] = {
        "/nodes/1", "/nodes/1/explode",     "/nodes/1/drain/x",    "/keyspaces/a/b",
        "/shards",  "/nodes/1/drain/a/b/c", "/keyspaces/a%2Fb%20c"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        EXPECT(is_refused(bench, "POST", paths[i], "", "404 not_found"));
    }
    EXPECT(is_refused(bench, "PATCH", "/keyspaces/.x", "", "404 not_found"));
    EXPECT(is_refused(bench, "POST", "s", "", "404 no_keyspace")); /* /v1/clusters */
    EXPECT(
        is_refused(bench, "POST", "/nodes/x/drain", "", "404 not_found: a node is named by its"));
    EXPECT(is_refused(bench, "POST", "/nodes/4294967296/drain", "", "404 not_found"));
    EXPECT(is_refused(bench, "POST", "/nodes/0/drain", "", "404 not_found"));
    bench_free(bench);
}

TEST(each_page_says_which_methods_it_has)
{
    struct bench *bench = three_nodes();
    EXPECT(is_refused(bench, "POST", "", "", "405 method_not_allowed: possible here: GET, HEAD"));
    EXPECT(is_refused(bench, "GET", "/nodes/1/drain", "", "405 method_not_allowed"));
    EXPECT(is_refused(bench, "GET", "/keyspaces", "", "405 method_not_allowed"));
    struct answer answer = ask(bench, "PUT", "/keyspaces/default", "");
    EXPECT(answer.status == 405);
    EXPECT(strstr(answer.text, "\r\nAllow: PATCH, DELETE\r\n") != NULL);
    forget(&answer);
    bench_free(bench);
}

/* --- Members ---------------------------------------------------------------------------------- */

TEST(a_node_is_drained_resumed_and_removed_by_state_commands_made_for_the_map)
{
    struct bench *bench = three_nodes();
    (void)maps_add_node(bench->node.map, 0); /* Or the replicas would have no place. */
    const struct {
        const char *path;
        enum cluster_node_state state;
    } steps[] = {{"/nodes/2/drain", CLUSTER_NODE_DRAINING},
                 {"/nodes/2/resume", CLUSTER_NODE_NORMAL},
                 {"/nodes/2/remove", CLUSTER_NODE_REMOVING}};
    for (size_t i = 0; i < 3; i++) {
        const uint64_t changed = cluster_map_node(bench->node.map, 2)->changed;
        send_json(bench, "POST", steps[i].path, i == 1 ? "{}" : "");
        EXPECT(bench_got(bench, "") && session_is_full(bench->session));
        const struct cluster_command command = command_of(bench);
        EXPECT(command.kind == CLUSTER_COMMAND_STATE && command.made_for == changed);
        EXPECT(command.node.id == 2 && command.node.state == steps[i].state);
        fake_apply_change(&bench->node);
        struct answer answer = take(bench);
        EXPECT(answer.status == 200 && number_of(answer.json, "id") == 2);
        EXPECT(number_of(answer.json, "version") == (json_int_t)bench->node.map->version);
        forget(&answer);
        EXPECT(cluster_map_node(bench->node.map, 2)->state == steps[i].state);
        EXPECT(!session_is_full(bench->session));
    }
    EXPECT(bench->wakes == 3);
    bench_free(bench);
}

TEST(a_refusal_is_a_conflict_with_the_sentence_of_the_map)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes/2/remove", "");
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 409 && strcmp(text_of(answer.json, "error"), "refused") == 0);
    EXPECT(strstr(text_of(answer.json, "message"),
                  "node 2 cannot be removed: keyspace default keeps 3 replicas") != NULL);
    forget(&answer);
    send_json(bench, "POST", "/nodes/9/drain", "");
    fake_apply_change(&bench->node);
    answer = take(bench);
    EXPECT(answer.status == 409);
    EXPECT(strcmp(text_of(answer.json, "message"), "there is no node 9: see quorate member list") ==
           0);
    forget(&answer);
    bench_free(bench);
}

TEST(what_changed_meanwhile_is_decided_again_on_the_new_map)
{
    struct bench *bench = three_nodes();
    (void)maps_add_node(bench->node.map, 0);
    send_json(bench, "POST", "/nodes/2/drain", "");
    const uint64_t before = command_of(bench).made_for;
    bench->node.map->version++;
    bench->node.map->nodes[1].changed = bench->node.map->version;
    fake_apply_change(&bench->node); /* Stale. */
    EXPECT(bench_got(bench, "") && bench->node.changes_asked == 2);
    EXPECT(command_of(bench).made_for == bench->node.map->version &&
           command_of(bench).made_for > before);
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 200);
    forget(&answer);
    bench_free(bench);
}

TEST(what_keeps_changing_is_given_up_after_sixteen_tries)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes/2/resume", "");
    for (size_t i = 0; i < 16; i++) {
        EXPECT(bench->node.changes_asked == i + 1 && bench_got(bench, ""));
        fake_end_change(&bench->node, Q_ESTALE, "changed");
    }
    EXPECT(bench->node.changes_asked == 16);
    struct answer answer = take(bench);
    EXPECT(answer.status == 503 && strcmp(text_of(answer.json, "error"), "map_changing") == 0);
    forget(&answer);
    bench_free(bench);
}

TEST(without_a_quorum_nothing_is_asked_for_and_the_silent_voters_are_named)
{
    struct bench *bench = three_nodes();
    bench->node.status.peers[1].heard = false;
    bench->node.status.peers[2].heard = false;
    struct answer answer = ask(bench, "POST", "/nodes/2/drain", "");
    EXPECT(answer.status == 503 && strcmp(text_of(answer.json, "error"), "no_quorum") == 0);
    EXPECT(strstr(text_of(answer.json, "message"), "nothing was done") != NULL);
    char wanted[700];
    snprintf(wanted, sizeof wanted, "silent voters of the cluster map: 2 (%s), 3 (%s)",
             bench->node.map->nodes[1].peer.text, bench->node.map->nodes[2].peer.text);
    EXPECT(strcmp(text_of(answer.json, "detail"), wanted) == 0);
    EXPECT(bench->node.changes_asked == 0 && bench->node.asked_silent == 1);
    forget(&answer);
    /* Two of three may answer, as far as can be told; that they do not is for the node to find
     * out. */
    bench->node.status.peers[2].connected = true;
    send_json(bench, "POST", "/nodes/2/drain", "");
    EXPECT(bench->node.changes_asked == 1);
    fake_end_change(&bench->node, Q_EUNAVAILABLE, "nobody leads");
    answer = take(bench);
    EXPECT(answer.status == 503 && strcmp(text_of(answer.json, "message"), "nobody leads") == 0);
    EXPECT(strcmp(text_of(answer.json, "detail"), wanted) == 0);
    forget(&answer);
    bench_free(bench);
}

TEST(an_outcome_that_is_not_known_is_a_gateway_timeout)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes/2/drain", "");
    fake_end_change(&bench->node, Q_EUNKNOWN, "may or may not");
    struct answer answer = take(bench);
    EXPECT(answer.status == 504 && strcmp(text_of(answer.json, "error"), "outcome_unknown") == 0);
    forget(&answer);
    bench_free(bench);
}

TEST(a_client_that_hangs_up_gets_its_change_cancelled)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes/2/drain", "");
    session_free(bench->session);
    bench->session = NULL;
    EXPECT(bench->node.changes_cancelled == 1 && bench->node.change == NULL);
    bench_free(bench);
}

TEST(a_request_behind_a_change_waits_for_it)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes/2/drain", "");
    bench_send(bench, "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT(bench_got(bench, ""));
    fake_end_change(&bench->node, Q_EINVAL, "no");
    struct answer answer = take(bench);
    EXPECT(answer.status == 409);
    forget(&answer);
    session_resume(bench->session);
    answer = take(bench);
    EXPECT(answer.status == 200);
    forget(&answer);
    bench_free(bench);
}

TEST(a_waiting_node_is_invited_to_join_or_to_replace)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes", "{\"address\":\"n9:7\"}");
    EXPECT(bench_got(bench, "") && strcmp(bench->node.invited, "n9:7") == 0);
    EXPECT(bench->node.invitation->replaces == NODE_NONE);
    fake_end_invitation(&bench->node, Q_OK, 4, "");
    struct answer answer = take(bench);
    EXPECT(answer.status == 200 && number_of(answer.json, "id") == 4);
    EXPECT(number_of(answer.json, "version") == (json_int_t)bench->node.map->version);
    forget(&answer);
    send_json(bench, "POST", "/nodes/2/replace", "{\"address\":\"n9:7\"}");
    EXPECT(bench->node.invitation->replaces == 2);
    fake_end_invitation(&bench->node, Q_EINVAL, 0, "no");
    answer = take(bench);
    EXPECT(answer.status == 409 && strcmp(text_of(answer.json, "message"), "no") == 0);
    forget(&answer);
    send_json(bench, "POST", "/nodes/2/replace", "{\"address\":\"n9:7\"}");
    fake_end_invitation(&bench->node, Q_EUNAVAILABLE, 0, "nobody at n9:7");
    answer = take(bench);
    EXPECT(answer.status == 503 && strcmp(text_of(answer.json, "error"), "not_joined") == 0);
    forget(&answer);
    bench_free(bench);
}

TEST(an_invitation_without_an_address_or_for_nobody_is_refused)
{
    struct bench *bench = three_nodes();
    EXPECT(is_refused(bench, "POST", "/nodes", "{}", "400 bad_field: say the address"));
    EXPECT(is_refused(bench, "POST", "/nodes", "{\"address\":\"n9\"}",
                      "400 bad_field: address must be the HOST:PORT of a peer [address]"));
    EXPECT(is_refused(bench, "POST", "/nodes", "{\"address\":7}", "400 bad_field: address must"));
    EXPECT(
        is_refused(bench, "POST", "/nodes", "{\"adress\":\"n9:7\"}",
                   "400 bad_field: adress is not a field of this request; possible are: address"));
    EXPECT(is_refused(bench, "POST", "/nodes/9/replace", "{\"address\":\"n9:7\"}",
                      "404 not_found: there is no such node: see quorate member list [9]"));
    EXPECT(is_refused(bench, "GET", "/nodes", "", "405 method_not_allowed: possible here: POST"));
    EXPECT(bench->node.invitation == NULL);
    bench_free(bench);
}

TEST(an_invitation_is_cancelled_with_its_connection)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/nodes", "{\"address\":\"n9:7\"}");
    session_free(bench->session);
    bench->session = NULL;
    EXPECT(bench->node.changes_cancelled == 1 && bench->node.invitation == NULL);
    bench_free(bench);
}

TEST(only_json_may_change_anything)
{
    struct bench *bench = three_nodes();
    const char *heads[] = {"", "Content-Type: text/plain\r\n",
                           "Content-Type: application/jsonx\r\n"};
    for (size_t i = 0; i < 3; i++) {
        char text[256];
        snprintf(text, sizeof text, "POST /v1/cluster/nodes/2/drain HTTP/1.1\r\nHost: a\r\n%s\r\n",
                 heads[i]);
        bench_send(bench, text);
        struct answer answer = take(bench);
        EXPECT(answer.status == 415 && strcmp(text_of(answer.json, "error"), "bad_type") == 0);
        forget(&answer);
    }
    bench_send(bench, "POST /v1/cluster/nodes/2/drain HTTP/1.1\r\nHost: a\r\n"
                      "content-type: Application/JSON; charset=utf-8\r\n\r\n");
    EXPECT(bench->node.changes_asked == 1);
    bench_free(bench);
}

/* --- Keyspaces -------------------------------------------------------------------------------- */

TEST(a_keyspace_is_created_with_defaults_for_what_is_not_said)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/keyspaces", "{\"name\":\"carts\"}");
    const struct cluster_command command = command_of(bench);
    EXPECT(command.kind == CLUSTER_COMMAND_CREATE);
    EXPECT(command.made_for == bench->node.map->version && command.dead_count == 0);
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 200 && number_of(answer.json, "id") == 2);
    forget(&answer);
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_name(bench->node.map, bytes_of_text("carts"));
    REQUIRE(keyspace != NULL);
    EXPECT(keyspace->number == CLUSTER_NUMBER_NONE && keyspace->replication == 3);
    EXPECT(keyspace->placement == CLUSTER_PLACEMENT_SLOTS && keyspace->shard_count == 16);
    EXPECT(keyspace->level == CLUSTER_LEVEL_LINEARIZABLE && keyspace->floor == CLUSTER_LEVEL_LOCAL);
    EXPECT(keyspace->value_size_max == VALUE_SIZE_MAX);
    bench_free(bench);
}

TEST(a_keyspace_is_created_as_it_is_described)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/keyspaces",
              "{\"name\":\"a\",\"number\":7,\"engine\":\"raft\",\"rf\":\"all\",\"placement\":"
              "\"ranges\",\"splits\":[\"g\",\"n\"],\"level\":\"linearizable\",\"floor\":"
              "\"linearizable\",\"value_size_max\":1000}");
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 200);
    forget(&answer);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(bench->node.map, 7);
    REQUIRE(keyspace != NULL);
    EXPECT(keyspace->placement == CLUSTER_PLACEMENT_RANGES && keyspace->shard_count == 3);
    EXPECT(keyspace->replication == CLUSTER_RF_ALL && keyspace->value_size_max == 1000);
    EXPECT(keyspace->floor == CLUSTER_LEVEL_LINEARIZABLE);
    answer = ask(bench, "GET", "", "");
    const json_t *shards = json_object_get(answer.json, "shards");
    EXPECT(strcmp(text_of(json_array_get(shards, 6), "split"), "n") == 0);
    EXPECT(strcmp(text_of(json_array_get(json_object_get(answer.json, "keyspaces"), 1), "rf"),
                  "all") == 0);
    forget(&answer);

    send_json(bench, "POST", "/keyspaces",
              "{\"name\":\"b\",\"placement\":\"ring\",\"shards\":5,\"rf\":1,\"number\":null}");
    fake_apply_change(&bench->node);
    answer = take(bench);
    EXPECT(answer.status == 200);
    forget(&answer);
    keyspace = cluster_map_keyspace_by_name(bench->node.map, bytes_of_text("b"));
    REQUIRE(keyspace != NULL);
    EXPECT(keyspace->virtual_nodes == 64 && keyspace->shard_count == 5);
    EXPECT(keyspace->replication == 1 && keyspace->number == CLUSTER_NUMBER_NONE);
    bench_free(bench);
}

TEST(a_new_keyspace_has_no_replica_on_a_node_that_is_not_alive)
{
    struct bench *bench = three_nodes();
    bench->node.status.peers[2].heard = false;
    send_json(bench, "POST", "/keyspaces", "{\"name\":\"a\",\"rf\":2}");
    const struct cluster_command command = command_of(bench);
    EXPECT(command.dead_count == 1 && command.dead[0] == 3);
    bench_free(bench);
}

TEST(a_leaderless_keyspace_has_levels_of_its_own)
{
    struct bench *bench = three_nodes();
    send_json(bench, "POST", "/keyspaces",
              "{\"name\":\"a\",\"number\":1,\"engine\":\"leaderless\"}");
    struct cluster_command command = command_of(bench);
    EXPECT(command.keyspace.engine == CLUSTER_ENGINE_LEADERLESS);
    EXPECT(command.keyspace.level == CLUSTER_LEVEL_CAUSAL);
    EXPECT(command.keyspace.floor == CLUSTER_LEVEL_ONE);
    bench_free(bench);
    bench = three_nodes();
    send_json(bench, "POST", "/keyspaces",
              "{\"name\":\"a\",\"engine\":\"leaderless\",\"level\":\"all\",\"floor\":\"quorum\"}");
    command = command_of(bench);
    EXPECT(command.keyspace.level == CLUSTER_LEVEL_ALL);
    EXPECT(command.keyspace.floor == CLUSTER_LEVEL_QUORUM);
    bench_free(bench);
}

TEST(a_bad_field_is_named)
{
    struct bench *bench = three_nodes();
    const struct {
        const char *body;
        const char *wanted;
    } cases[] = {
        {"{", "400 bad_field: the body is not valid JSON: "},
        {"[]", "400 bad_field: the body must be a JSON object: {\"field\": value, ...} []"},
        {"{\"name\":\"a\",\"name\":\"b\"}", "400 bad_field: the body is not valid JSON: "},
        {"{}", "400 bad_field: a keyspace needs a name [name]"},
        {"", "400 bad_field: a keyspace needs a name [name]"},
        {"{\"nmae\":1}",
         "400 bad_field: nmae is not a field of this request; possible are: splits,"},
        {"{\"name\":7}", "400 bad_field: name must be a text"},
        {"{\"name\":\"\"}", "400 bad_field: name must be"},
        {"{\"name\":\"a b\"}", "400 bad_field: name must be"},
        {"{\"rf\":0}", "400 bad_field: rf must be a number from 1 to 7, or \"all\" [rf]"},
        {"{\"rf\":8}", "400 bad_field: rf must be"},
        {"{\"rf\":\"3\"}", "400 bad_field: rf must be"},
        {"{\"rf\":2.5}", "400 bad_field: rf must be"},
        {"{\"number\":10000}", "400 bad_field: number must be a number from 0 to 9999, or null"},
        {"{\"number\":-1}", "400 bad_field: number must be"},
        {"{\"shards\":0}", "400 bad_field: shards must be a number from 1 to 4096"},
        {"{\"shards\":4097}", "400 bad_field: shards must be"},
        {"{\"shards\":65537}", "400 bad_field: shards must be"},
        {"{\"engine\":\"chain\"}", "400 bad_field: engine must be \"raft\" or \"leaderless\""},
        {"{\"placement\":\"hash\"}", "400 bad_field: placement must be"},
        {"{\"level\":\"some\"}", "400 bad_field: level must be"},
        {"{\"floor\":null}", "400 bad_field: floor must be"},
        {"{\"value_size_max\":16777217}", "400 bad_field: value_size_max must be"},
        {"{\"value_size_max\":true}", "400 bad_field: value_size_max must be"},
        {"{\"virtual_nodes\":65536}", "400 bad_field: virtual_nodes must be"},
        {"{\"splits\":\"a\"}", "400 bad_field: splits must be a list"},
        {"{\"splits\":[\"\"]}", "400 bad_field: splits must be a list"},
        {"{\"splits\":[1]}", "400 bad_field: splits must be a list"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        EXPECT(is_refused(bench, "POST", "/keyspaces", cases[i].body, cases[i].wanted));
    }
    char deep[4000];
    memset(deep, '[', sizeof deep);
    deep[sizeof deep - 1] = '\0';
    EXPECT(
        is_refused(bench, "POST", "/keyspaces", deep, "400 bad_field: the body is not valid JSON"));
    EXPECT(is_refused(bench, "POST", "/nodes/1/drain", "{\"force\":true}",
                      "400 bad_field: force is not a field of this request"));
    bench_free(bench);
}

TEST(fields_are_taken_up_to_their_limits)
{
    struct bench *bench = three_nodes();
    char body[256];
    char split[64] = {0};
    memset(split, 'x', 63);
    snprintf(
        body, sizeof body,
        "{\"name\":\"%s\",\"rf\":7,\"number\":9999,\"shards\":4096,\"value_size_max\":16777216,"
        "\"splits\":[\"%s\"]}",
        split, split);
    send_json(bench, "POST", "/keyspaces", body);
    const struct cluster_command command = command_of(bench);
    EXPECT(command.keyspace.shard_count == 4096 && command.keyspace.number == 9999);
    EXPECT(command.keyspace.replication == 7 && command.keyspace.value_size_max == VALUE_SIZE_MAX);
    EXPECT(command.splits.size == 64 && cluster_name_bytes(&command.keyspace.name).size == 63);
    fake_end_change(&bench->node, Q_EINVAL, "7 replicas");
    struct answer answer = take(bench);
    forget(&answer);
    snprintf(body, sizeof body, "{\"splits\":[\"x%s\"]}", split);
    EXPECT(is_refused(bench, "POST", "/keyspaces", body, "400 bad_field: splits must be a list"));
    snprintf(body, sizeof body, "{\"name\":\"x%s\"}", split);
    EXPECT(is_refused(bench, "POST", "/keyspaces", body, "400 bad_field: name must be"));
    bench_free(bench);
}

TEST(a_body_past_the_limit_is_refused_and_one_on_it_is_read)
{
    struct bench *bench = three_nodes();
    for (size_t extra = 0; extra <= 1; extra++) {
        const size_t size = (size_t)64 * 1024 + extra;
        struct buf text = {0};
        buf_append_format(&text,
                          "POST /v1/cluster/nodes/2/drain HTTP/1.1\r\nHost: a\r\nContent-Type: "
                          "application/json\r\nContent-Length: %zu\r\n\r\n{}",
                          size);
        for (size_t i = 2; i < size; i++) {
            buf_append_text(&text, " ");
        }
        const struct bytes bytes = buf_bytes(&text);
        bench_send_bytes(bench, bytes.data, bytes.size);
        EXPECT(bench->node.changes_asked == 1);
        if (extra == 0) {
            fake_end_change(&bench->node, Q_EINVAL, "no");
        }
        struct answer answer = take(bench);
        EXPECT(answer.status == (extra == 0 ? 409 : 413));
        forget(&answer);
        buf_deinit(&text);
    }
    bench_free(bench);
}

TEST(a_keyspace_is_altered_in_what_is_said_alone)
{
    struct bench *bench = three_nodes();
    const struct cluster_keyspace before = bench->node.map->keyspaces[0];
    send_json(bench, "PATCH", "/keyspaces/default", "{\"rf\":2,\"level\":\"local\"}");
    const struct cluster_command command = command_of(bench);
    EXPECT(command.kind == CLUSTER_COMMAND_ALTER && command.made_for == before.changed);
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 200 && number_of(answer.json, "id") == before.id);
    forget(&answer);
    const struct cluster_keyspace *after = &bench->node.map->keyspaces[0];
    EXPECT(after->replication == 2 && after->level == CLUSTER_LEVEL_LOCAL);
    EXPECT(after->shard_count == before.shard_count && after->number == before.number);
    EXPECT(after->value_size_max == before.value_size_max && after->floor == before.floor);
    const char *bodies[] = {"{\"placement\":\"mod\"}", "{\"virtual_nodes\":3}"};
    for (size_t i = 0; i < 2; i++) {
        send_json(bench, "PATCH", "/keyspaces/default", bodies[i]);
        fake_apply_change(&bench->node);
        answer = take(bench);
        EXPECT(answer.status == 409);
        EXPECT(strstr(text_of(answer.json, "message"),
                      "keyspace default keeps its engine and placement") != NULL);
        forget(&answer);
    }
    EXPECT(is_refused(bench, "PATCH", "/keyspaces/nosuch", "{}",
                      "404 not_found: there is no keyspace with this name: see quorate keyspace "
                      "list [nosuch]"));
    bench_free(bench);
}

TEST(a_number_of_shards_is_asked_for_by_itself_and_begins_a_reshard)
{
    struct bench *bench = three_nodes();
    const uint16_t before = bench->node.map->keyspaces[0].shard_count;
    EXPECT(is_refused(bench, "PATCH", "/keyspaces/default", "{\"shards\":8,\"rf\":2}",
                      "400 bad_field: the number of shards is changed by itself"));
    send_json(bench, "PATCH", "/keyspaces/default", "{\"shards\":8}");
    const struct cluster_command command = command_of(bench);
    EXPECT(command.kind == CLUSTER_COMMAND_RESHARD && command.keyspace.shard_count == 8);
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 200);
    forget(&answer);
    EXPECT(bench->node.map->keyspaces[0].next_count == 8);
    EXPECT(bench->node.map->keyspaces[0].shard_count == before);
    answer = ask(bench, "GET", "", "");
    const json_t *keyspace = json_array_get(json_object_get(answer.json, "keyspaces"), 0);
    const json_t *reshard = json_object_get(keyspace, "reshard");
    EXPECT(number_of(reshard, "shards") == 8 && number_of(reshard, "percent") == 0);
    EXPECT(number_of(reshard, "seconds") == 10);
    EXPECT(json_is_null(json_object_get(reshard, "seconds_left")));
    forget(&answer);
    bench_free(bench);
}

TEST(a_conflict_says_what_was_lost)
{
    struct bench *bench = three_nodes();
    struct answer answer = ask(bench, "GET", "/conflicts", "");
    const json_t *conflict = json_array_get(json_object_get(answer.json, "conflicts"), 0);
    const json_t *lost = json_object_get(conflict, "lost");
    EXPECT(answer.status == 200 && number_of(answer.json, "total") == 2);
    EXPECT(strcmp(text_of(conflict, "key"), "k") == 0 && number_of(lost, "node") == 3);
    EXPECT(strcmp(text_of(lost, "value"), "old") == 0);
    forget(&answer);
    bench_free(bench);
}

TEST(what_has_happened_is_told_in_words)
{
    struct bench *bench = three_nodes();
    struct answer answer = ask(bench, "GET", "/events", "");
    const json_t *event = json_array_get(json_object_get(answer.json, "events"), 0);
    EXPECT(answer.status == 200 && number_of(event, "version") == 7);
    EXPECT(strcmp(text_of(event, "text"), "node 4 (n4:1) is joining") == 0);
    forget(&answer);
    bench_free(bench);
}

/* The keys of the keyspace that is to be dropped are counted: so many. */
static void count_keys(struct bench *bench, int64_t keys)
{
    struct buf reply = {0};
    reply_integer(&reply, keys);
    fake_answer(&bench->node, bench->node.submitted - 1, &reply);
    buf_deinit(&reply);
}

TEST(a_keyspace_is_dropped_when_it_was_counted_and_is_empty)
{
    struct bench *bench = three_nodes();
    const keyspace_id id =
        maps_add_keyspace(bench->node.map, maps_keyspace(3, CLUSTER_PLACEMENT_MOD, 2), NULL);
    send_json(bench, "DELETE", "/keyspaces/k3", "");
    EXPECT(bench->node.submitted == 1 && bench->node.changes_asked == 0);
    EXPECT(bench->node.requests[0].copy.op == OP_DBSIZE);
    EXPECT(bench->node.requests[0].copy.keyspace == id);
    count_keys(bench, 7);
    EXPECT(command_of(bench).key_count == 7 && !command_of(bench).is_forced);
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 409);
    EXPECT(strstr(text_of(answer.json, "message"), "keyspace k3 is not empty: it holds 7 keys") !=
           NULL);
    forget(&answer);
    send_json(bench, "DELETE", "/keyspaces/k3?force=false", "");
    count_keys(bench, 0);
    /* It is not counted again when it was altered meanwhile. */
    bench->node.map->keyspaces[1].changed = ++bench->node.map->version;
    fake_apply_change(&bench->node);
    EXPECT(bench->node.submitted == 2 && bench->node.changes_asked == 3);
    fake_apply_change(&bench->node);
    answer = take(bench);
    EXPECT(answer.status == 200 && bench->node.map->keyspace_count == 1);
    forget(&answer);
    bench_free(bench);
}

TEST(a_keyspace_that_cannot_be_counted_is_not_dropped)
{
    struct bench *bench = three_nodes();
    (void)maps_add_keyspace(bench->node.map, maps_keyspace(3, CLUSTER_PLACEMENT_MOD, 2), NULL);
    send_json(bench, "DELETE", "/keyspaces/k3", "");
    struct buf reply = {0};
    reply_error(&reply, "CLUSTERDOWN", "no leader");
    fake_answer(&bench->node, 0, &reply);
    buf_deinit(&reply);
    struct answer answer = take(bench);
    EXPECT(answer.status == 503 && strcmp(text_of(answer.json, "error"), "not_counted") == 0);
    EXPECT(strcmp(text_of(answer.json, "detail"), "CLUSTERDOWN no leader") == 0);
    EXPECT(bench->node.changes_asked == 0);
    forget(&answer);
    send_json(bench, "DELETE", "/keyspaces/k3", "");
    session_free(bench->session);
    bench->session = NULL;
    EXPECT(bench->node.cancelled == 1);
    bench_free(bench);
}

TEST(a_keyspace_is_dropped_by_force_whatever_is_in_it)
{
    struct bench *bench = three_nodes();
    EXPECT(is_refused(bench, "DELETE", "/keyspaces/default?force=1", "",
                      "400 bad_field: force must be true or false [force]"));
    EXPECT(is_refused(bench, "DELETE", "/keyspaces/nosuch", "", "404 not_found"));
    EXPECT(is_refused(bench, "DELETE", "/keyspaces/nosuch?force=true", "", "404 not_found"));
    send_json(bench, "DELETE", "/keyspaces/default?force=true", "");
    fake_apply_change(&bench->node);
    struct answer answer = take(bench);
    EXPECT(answer.status == 409);
    EXPECT(strstr(text_of(answer.json, "message"),
                  "cannot be dropped, because connections begin") != NULL);
    forget(&answer);
    (void)maps_add_keyspace(bench->node.map, maps_keyspace(3, CLUSTER_PLACEMENT_MOD, 2), NULL);
    send_json(bench, "DELETE", "/keyspaces/k3?force=true", "");
    EXPECT(bench->node.submitted == 0);
    fake_apply_change(&bench->node);
    answer = take(bench);
    EXPECT(answer.status == 200 && bench->node.map->keyspace_count == 1);
    forget(&answer);
    bench_free(bench);
}
