/* front: SELECT, and what the keyspace that a connection has selected means for its commands. */
#include "core/cluster/slot.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

#define GONE "the keyspace was dropped"

/* Keyspaces 0 `default`, 1 `carts`, and 7 `sorted`, which is placed by ranges. */
static struct bench *keyspace_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    (void)fake_keyspace(&bench->node, 1, "carts");
    fake_keyspace(&bench->node, 7, "sorted")->placement = CLUSTER_PLACEMENT_RANGES;
    return bench;
}

static const struct request *request_at(const struct bench *bench, size_t index)
{
    REQUIRE(index < bench->node.submitted);
    return &bench->node.requests[index].copy;
}

static const struct request *last_request(const struct bench *bench)
{
    REQUIRE(bench->node.submitted > 0);
    return request_at(bench, bench->node.submitted - 1);
}

/* Everything written so far contains `text`; it is taken. */
static bool got_part(struct bench *bench, const char *text)
{
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *got = (const char *)buf_bytes(output).data;
    const bool found = strstr(got, text) != NULL;
    if (!found) {
        print_message("got: %s\n", got);
    }
    buf_clear(output);
    return found;
}

static bool says_part(struct bench *bench, const char *command, const char *text)
{
    bench_send(bench, command);
    return got_part(bench, text);
}

static void drop(struct bench *bench, keyspace_id id)
{
    struct fake_node *node = &bench->node;
    for (size_t i = 0; i < node->keyspace_count; i++) {
        if (node->keyspaces[i].id == id) {
            node->keyspaces[i] = node->keyspaces[--node->keyspace_count];
            return;
        }
    }
    REQUIRE(false);
}

TEST(select_decides_where_the_commands_behind_it_go)
{
    struct bench *bench = keyspace_bench();
    bench_send(bench, "get a\r\nselect 1\r\nget a\r\nselect 0\r\nget a\r\nselect 7\r\nget a\r\n");
    REQUIRE(bench->node.submitted == 4);
    EXPECT(request_at(bench, 0)->keyspace == 1);
    EXPECT(request_at(bench, 1)->keyspace == 2);
    EXPECT(request_at(bench, 2)->keyspace == 1);
    EXPECT(request_at(bench, 3)->keyspace == 3);
    /* Replies keep the order of the commands, whoever is answered first. */
    fake_answer_text(&bench->node, 2, "c");
    fake_answer_text(&bench->node, 1, "b");
    EXPECT(bench_got(bench, ""));
    fake_answer_text(&bench->node, 0, "a");
    fake_answer_text(&bench->node, 3, "d");
    EXPECT(bench_got(bench, "$1\r\na\r\n+OK\r\n$1\r\nb\r\n+OK\r\n$1\r\nc\r\n+OK\r\n$1\r\nd\r\n"));
    bench_free(bench);
}

TEST(select_of_what_is_not_there_says_so_and_changes_nothing)
{
    static const char *const NUMBERS[] = {"2", "-1", "9999", "10000", "65535", "65537"};
    struct bench *bench = keyspace_bench();
    fake_keyspace(&bench->node, CLUSTER_NUMBER_NONE, "hidden");
    EXPECT(bench_says(bench, "select 1\r\n", "+OK\r\n"));
    for (size_t i = 0; i < sizeof NUMBERS / sizeof NUMBERS[0]; i++) {
        char command[32];
        char wanted[128];
        (void)snprintf(command, sizeof command, "select %s\r\n", NUMBERS[i]);
        (void)snprintf(wanted, sizeof wanted,
                       "-ERR DB index is out of range: no keyspace has the number %s; `quorate "
                       "keyspace list` shows them\r\n",
                       NUMBERS[i]);
        EXPECT(bench_says(bench, command, wanted));
    }
    EXPECT(
        bench_says(bench, "select nope\r\n", "-ERR value is not an integer or out of range\r\n"));
    EXPECT(says_part(bench, "client info\r\n", " db=1 "));
    bench_send(bench, "get a\r\n");
    EXPECT(last_request(bench)->keyspace == 2);
    bench_free(bench);
}

TEST(client_list_shows_what_is_selected_and_reset_takes_it_back)
{
    struct bench *bench = keyspace_bench();
    EXPECT(says_part(bench, "client info\r\n", " db=0 "));
    EXPECT(bench_says(bench, "select 7\r\n", "+OK\r\n"));
    EXPECT(says_part(bench, "client list\r\n", " db=7 "));
    EXPECT(bench_says(bench, "reset\r\n", "+RESET\r\n"));
    EXPECT(says_part(bench, "client list\r\n", " db=0 "));
    bench_send(bench, "get a\r\n");
    EXPECT(last_request(bench)->keyspace == 1);
    bench_free(bench);
}

TEST(a_keyspace_that_was_dropped_is_never_mistaken_for_the_next_of_its_number)
{
    struct bench *bench = keyspace_bench();
    EXPECT(bench_says(bench, "select 1\r\n", "+OK\r\n"));
    drop(bench, 2);
    fake_keyspace(&bench->node, 1, "carts")->id = 9;
    EXPECT(bench_says(bench, "get a\r\nset a b\r\n", "-ERR " GONE "\r\n-ERR " GONE "\r\n"));
    EXPECT(bench_says(bench, "multi\r\nget a\r\nexec\r\n",
                      "+OK\r\n-ERR " GONE "\r\n-EXECABORT Transaction discarded because of: " GONE
                      "\r\n"));
    EXPECT(bench->node.submitted == 0);
    EXPECT(bench_says(bench, "select 1\r\n", "+OK\r\n"));
    bench_send(bench, "get a\r\n");
    EXPECT(last_request(bench)->keyspace == 9);
    bench_free(bench);
}

TEST(a_connection_that_selects_nothing_needs_keyspace_0)
{
    struct bench *bench = keyspace_bench();
    drop(bench, 1);
    EXPECT(bench_says(bench, "get a\r\n", "-ERR no keyspace 0\r\n"));
    EXPECT(bench_says(bench, "ping\r\n", "+PONG\r\n"));
    EXPECT(bench_says(bench, "select 1\r\n", "+OK\r\n"));
    bench_send(bench, "get a\r\n");
    EXPECT(last_request(bench)->keyspace == 2);
    bench_free(bench);
}

TEST(select_is_not_possible_inside_multi)
{
    struct bench *bench = keyspace_bench();
    EXPECT(bench_says(bench, "multi\r\nset a 1\r\nselect 1\r\nexec\r\n",
                      "+OK\r\n+QUEUED\r\n-ERR 'select' is not possible inside MULTI: a transaction "
                      "stays in one database\r\n-EXECABORT Transaction discarded because of "
                      "previous errors.\r\n"));
    EXPECT(bench->node.submitted == 0);
    EXPECT(says_part(bench, "client info\r\n", " db=0 "));
    bench_free(bench);
}

TEST(a_transaction_is_in_the_keyspace_of_its_keys)
{
    struct bench *bench = keyspace_bench();
    EXPECT(bench_says(bench, "select 1\r\nmulti\r\nset a 1\r\n", "+OK\r\n+OK\r\n+QUEUED\r\n"));
    bench_send(bench, "exec\r\n");
    EXPECT(last_request(bench)->op == OP_EXEC && last_request(bench)->keyspace == 2);
    bench_free(bench);

    /* Watched in one keyspace, queued in another: refused when it is queued. */
    bench = keyspace_bench();
    bench_send(bench, "watch a\r\n");
    struct buf versions = {0};
    reply_array(&versions, 1);
    reply_integer(&versions, 5);
    fake_answer(&bench->node, 0, &versions);
    buf_deinit(&versions);
    EXPECT(bench_got(bench, "+OK\r\n"));
    EXPECT(bench_says(bench, "select 1\r\nmulti\r\n", "+OK\r\n+OK\r\n"));
    EXPECT(bench_says(bench, "set a 1\r\n",
                      "-CROSSSLOT the keys of a transaction are in one keyspace: those that are "
                      "watched are in another one than 'carts'\r\n"));
    EXPECT(says_part(bench, "exec\r\n", "-EXECABORT"));
    EXPECT(bench->node.submitted == 1);
    /* Nothing is left of it. */
    EXPECT(bench_says(bench, "multi\r\nset a 1\r\n", "+OK\r\n+QUEUED\r\n"));
    bench_send(bench, "exec\r\n");
    EXPECT(last_request(bench)->keyspace == 2 && last_request(bench)->a == 0);
    bench_free(bench);
}

TEST(there_and_back_again_a_transaction_may_go_on)
{
    struct bench *bench = keyspace_bench();
    bench_send(bench, "watch a\r\n");
    struct buf versions = {0};
    reply_array(&versions, 1);
    reply_integer(&versions, 5);
    fake_answer(&bench->node, 0, &versions);
    buf_deinit(&versions);
    /* The connection began in keyspace 0 without selecting it: it is the same one. */
    EXPECT(bench_says(bench, "select 1\r\nselect 0\r\nmulti\r\nset a 1\r\n",
                      "+OK\r\n+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n"));
    bench_send(bench, "exec\r\n");
    EXPECT(last_request(bench)->op == OP_EXEC && last_request(bench)->a == 1);
    EXPECT(last_request(bench)->keyspace == 1);
    bench_free(bench);
}

TEST(keys_of_a_transaction_are_together_as_their_placement_has_it)
{
    struct bench *bench = keyspace_bench();
    EXPECT(bench_says(bench, "select 7\r\nmulti\r\n", "+OK\r\n+OK\r\n"));
    EXPECT(slot_of_key(bytes_of_text("a1")) != slot_of_key(bytes_of_text("a2")));
    EXPECT(bench_says(bench, "set a1 x\r\nset a2 x\r\n", "+QUEUED\r\n+QUEUED\r\n"));
    EXPECT(bench_says(bench, "set b{a1} x\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n"));
    EXPECT(says_part(bench, "exec\r\n", "-EXECABORT"));
    EXPECT(bench_says(bench, "msetnx a x b x\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n"));
    bench_send(bench, "msetnx a1 x a2 x\r\n");
    EXPECT(bench->node.submitted == 1 && last_request(bench)->keyspace == 3);
    bench_free(bench);
}

TEST(a_read_that_names_no_level_has_the_keyspaces)
{
    struct bench *bench = keyspace_bench();
    bench->node.keyspaces[1].level = CLUSTER_LEVEL_LOCAL;
    bench->node.answers_at_once = true;
    bench_send(bench, "get a\r\n");
    EXPECT(last_request(bench)->level == LEVEL_DEFAULT);
    bench_send(bench, "select 1\r\nget a\r\n");
    EXPECT(last_request(bench)->level == LEVEL_LOCAL);
    bench_send(bench, "get a level linearizable\r\n");
    EXPECT(last_request(bench)->level == LEVEL_LINEARIZABLE);
    bench_send(bench, "get a maxstale 10\r\n");
    EXPECT(last_request(bench)->level == LEVEL_LOCAL && last_request(bench)->max_stale_ms == 10);
    bench_send(bench, "set a b\r\n");
    EXPECT(last_request(bench)->level == LEVEL_DEFAULT);
    bench_send(bench, "watch a\r\n");
    EXPECT(last_request(bench)->op == OP_VERSIONS && last_request(bench)->level == LEVEL_DEFAULT);
    buf_clear(session_output(bench->session));
    EXPECT(bench_says(bench, "unwatch\r\nmulti\r\nget a\r\n", "+OK\r\n+OK\r\n+QUEUED\r\n"));
    bench_send(bench, "exec\r\n");
    EXPECT(last_request(bench)->op == OP_EXEC && last_request(bench)->level == LEVEL_DEFAULT);
    bench_free(bench);
}

TEST(no_read_is_below_the_floor)
{
    struct bench *bench = keyspace_bench();
    bench->node.keyspaces[1].floor = CLUSTER_LEVEL_LINEARIZABLE;
    EXPECT(bench_says(bench, "select 1\r\n", "+OK\r\n"));
    EXPECT(bench_says(bench, "get a level local\r\n",
                      "-LEVEL local is below the floor of keyspace 'carts'; a read here can be: "
                      "linearizable\r\n"));
    EXPECT(bench_says(bench, "get a level quorum\r\n",
                      "-LEVEL 'quorum' is not possible; a read here can be: linearizable\r\n"));
    EXPECT(bench_says(bench, "get a maxstale 10\r\n", "-ERR MAXSTALE needs LEVEL local\r\n"));
    EXPECT(bench->node.submitted == 0);
    bench_send(bench, "get a level linearizable\r\n");
    EXPECT(bench->node.submitted == 1);
    fake_answer_text(&bench->node, 0, "x");
    buf_clear(session_output(bench->session));
    EXPECT(bench_says(bench, "select 0\r\n", "+OK\r\n"));
    bench_send(bench, "get a level local\r\n");
    EXPECT(last_request(bench)->level == LEVEL_LOCAL);
    EXPECT(bench_got(bench, ""));
    EXPECT(bench_says(bench, "get a level quorum\r\n", "") && bench->node.submitted == 2);
    fake_answer_text(&bench->node, 1, "x");
    EXPECT(bench_got(bench, "$1\r\nx\r\n-LEVEL 'quorum' is not possible; a read here can be: "
                            "linearizable, local, causal\r\n"));
    bench_free(bench);
}

TEST(a_keyspace_has_a_limit_for_values_of_its_own)
{
    struct bench *bench = keyspace_bench();
    bench->node.keyspaces[1].value_size_max = 4;
    bench->node.answers_at_once = true;
    EXPECT(bench_says(bench, "set a 12345\r\nselect 1\r\nset a 1234\r\n", "+OK\r\n+OK\r\n+OK\r\n"));
    EXPECT(bench_says(
        bench, "set a 12345\r\n",
        "-TOOBIG a value in keyspace 'carts' may have at most 4 bytes (value-size-max)\r\n"));
    EXPECT(bench_says(bench, "multi\r\nset a 12345\r\n",
                      "+OK\r\n-TOOBIG a value in keyspace 'carts' may have at most 4 bytes "
                      "(value-size-max)\r\n"));
    EXPECT(bench->node.submitted == 2);
    bench_free(bench);
}

TEST(moved_and_slots_are_those_of_the_selected_keyspace)
{
    struct bench *bench = keyspace_bench();
    bench->node.status.self = 1;
    bench->node.status.peer_count = 2;
    bench->node.view_keyspace = 1;
    bench->node.view_count = 1;
    bench->node.views[0] = (struct node_shard_view){
        .group = 1, .last_slot = SLOT_COUNT - 1, .leader = 2, .term = 1, .replicas = {2}};
    for (node_id id = 1; id <= 2; id++) {
        bench->node.status.peers[id - 1].id = id;
        bench->node.address_count[id] = 1;
        bench->node.addresses[id][0] = (struct client_address){
            .name = LISTENER_DEFAULT, .protocol = CLIENT_RESP, .host = "h", .port = 7};
    }
    bench->front.listeners[0].moved = MOVED_ALWAYS;
    EXPECT(says_part(bench, "cluster slots\r\n", "*1\r\n*3\r\n:0\r\n:16383\r\n"));
    EXPECT(bench_says(bench, "get a\r\n", "-MOVED 15495 h:7\r\n"));
    EXPECT(bench_says(bench, "mget a b\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n"));
    EXPECT(bench_says(bench, "select 1\r\ncluster slots\r\n", "+OK\r\n*0\r\n"));
    /* Who computes slots where keys do not go by them is never sent anywhere. */
    bench->node.view_keyspace = 3;
    bench->node.answers_at_once = true;
    EXPECT(bench_says(bench, "select 7\r\nget a\r\nmget a b\r\n", "+OK\r\n+OK\r\n+OK\r\n"));
    EXPECT(bench->node.submitted == 2 && last_request(bench)->keyspace == 3);
    bench_free(bench);
}

TEST(info_and_config_tell_of_the_keyspaces)
{
    struct bench *bench = keyspace_bench();
    bench->node.keyspaces[1].replication = CLUSTER_RF_ALL;
    fake_keyspace(&bench->node, CLUSTER_NUMBER_NONE, "hidden");
    bench_send(bench, "info keyspace\r\n");
    EXPECT(got_part(bench, "# Keyspace\r\n"
                           "db0:name=default,engine=raft,placement=slots,shards=16,replication=3,"
                           "level=linearizable,floor=local,value_size_max=16777216\r\n"
                           "db1:name=carts,engine=raft,placement=slots,shards=16,replication=all,"
                           "level=linearizable,floor=local,value_size_max=16777216\r\n"
                           "db7:name=sorted,engine=raft,placement=ranges,shards=16,replication=3,"
                           "level=linearizable,floor=local,value_size_max=16777216\r\n\r\n"));
    EXPECT(bench_says(bench, "config get databases\r\n", "*2\r\n$9\r\ndatabases\r\n$2\r\n16\r\n"));
    fake_keyspace(&bench->node, 20, "high");
    EXPECT(bench_says(bench, "config get databases\r\n", "*2\r\n$9\r\ndatabases\r\n$2\r\n21\r\n"));
    bench_free(bench);
}
