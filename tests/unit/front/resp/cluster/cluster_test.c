/* front: what cluster-aware clients are told, and who is answered MOVED. */
#include "front/resp/cluster/cluster.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdarg.h>
#include <stdio.h>

#define CLUSTER 0xfeedfacecafebeefULL
#define HELLO_3 "hello 3\r\n"

/* Three nodes, this one is 1; node 2 leads slots 0-8191 and node 1 the rest. */
static void advertise(struct bench *bench, node_id id, const char *name, uint16_t port)
{
    struct client_address *address = &bench->node.addresses[id][bench->node.address_count[id]++];
    *address = (struct client_address){.protocol = CLIENT_RESP, .port = port};
    (void)snprintf(address->name, sizeof address->name, "%s", name);
    (void)snprintf(address->host, sizeof address->host, "host%u", id);
}

static struct bench *cluster_bench(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    struct node_status *status = &bench->node.status;
    status->self = 1;
    status->booted = true;
    status->cluster_id = CLUSTER;
    status->peer_count = 3;
    for (node_id id = 1; id <= 3; id++) {
        struct node_peer_status *peer = &status->peers[id - 1];
        peer->id = id;
        peer->connected = true;
        (void)snprintf(peer->address, sizeof peer->address, "10.0.0.%u:7482", id);
        advertise(bench, id, "client", (uint16_t)(7480 + id));
    }
    bench->node.view_count = 2;
    bench->node.views[0] = (struct node_shard_view){.group = 1,
                                                    .last_slot = 8191,
                                                    .leader = 2,
                                                    .term = 5,
                                                    .replicas = {1, 2, 3},
                                                    .replica_count = 3};
    bench->node.views[1] = (struct node_shard_view){.group = 2,
                                                    .first_slot = 8192,
                                                    .last_slot = 16383,
                                                    .leader = 1,
                                                    .term = 4,
                                                    .replicas = {1, 2},
                                                    .replica_count = 2};
    return bench;
}

/* "$40\r\n<id of the node>\r\n" for each &N in the text. */
static bool says(struct bench *bench, const char *command, const char *wanted)
{
    struct buf text = {0};
    for (const char *at = wanted; *at != '\0'; at++) {
        if (at[0] == '&' && at[1] >= '1' && at[1] <= '9') {
            char id[CLUSTER_NODE_ID_SIZE];
            cluster_node_id(CLUSTER, (node_id)(at[1] - '0'), id);
            buf_append_text(&text, id);
            at++;
        } else {
            buf_append(&text, bytes_of(at, 1));
        }
    }
    buf_append(&text, bytes_of("", 1));
    bench_send(bench, command);
    const bool same = bench_got(bench, (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    return same;
}

/* The command reached the node: answers it. */
static bool is_served(struct bench *bench, const char *command)
{
    const size_t before = bench->node.submitted;
    bench_send(bench, command);
    if (bench->node.submitted != before + 1) {
        (void)bench_got(bench, "a request to the node");
        return false;
    }
    fake_answer_status(&bench->node, before, "OK");
    return bench_got(bench, "+OK\r\n");
}

/* Keys: "foo" is in slot 12182 (node 1), "bar" in 5061 (node 2). */
#define MOVED_BAR "-MOVED 5061 host2:7482\r\n"

TEST(a_node_id_is_forty_digits_that_begin_with_its_number)
{
    char a[CLUSTER_NODE_ID_SIZE];
    char b[CLUSTER_NODE_ID_SIZE];
    cluster_node_id(CLUSTER, 300, a);
    EXPECT(strlen(a) == 40 && strspn(a, "0123456789abcdef") == 40);
    EXPECT(memcmp(a, "0000012cfeedfacecafebeef", 24) == 0);
    cluster_node_id(CLUSTER, 301, b);
    EXPECT(memcmp(a + 24, b + 24, 16) != 0);
}

TEST(slots_name_the_leader_first_and_then_those_who_only_follow)
{
    struct bench *bench = cluster_bench();
    /* Nodes 1 and 2 lead something each: they are nobody's replicas to a client. */
    EXPECT(says(bench, "cluster slots\r\n",
                "*2\r\n*4\r\n:0\r\n:8191\r\n"
                "*4\r\n$5\r\nhost2\r\n:7482\r\n$40\r\n&2\r\n*0\r\n"
                "*4\r\n$5\r\nhost3\r\n:7483\r\n$40\r\n&3\r\n*0\r\n"
                "*3\r\n:8192\r\n:16383\r\n"
                "*4\r\n$5\r\nhost1\r\n:7481\r\n$40\r\n&1\r\n*0\r\n"));
    bench->node.view_count = 1;
    bench_send(bench, HELLO_3);
    buf_clear(session_output(bench->session));
    EXPECT(says(bench, "cluster slots\r\n",
                "*1\r\n*5\r\n:0\r\n:8191\r\n"
                "*4\r\n$5\r\nhost2\r\n:7482\r\n$40\r\n&2\r\n%0\r\n"
                "*4\r\n$5\r\nhost1\r\n:7481\r\n$40\r\n&1\r\n%0\r\n"
                "*4\r\n$5\r\nhost3\r\n:7483\r\n$40\r\n&3\r\n%0\r\n"));
    EXPECT(says(bench, "cluster slots x\r\n",
                "-ERR wrong number of arguments for 'cluster|slots' command\r\n"));
    bench_free(bench);
}

TEST(slots_leave_out_replicas_that_are_away_or_have_no_address)
{
    struct bench *bench = cluster_bench();
    bench->node.view_count = 1;
    bench->node.status.peers[2].connected = false;
    EXPECT(says(bench, "cluster slots\r\n",
                "*1\r\n*4\r\n:0\r\n:8191\r\n"
                "*4\r\n$5\r\nhost2\r\n:7482\r\n$40\r\n&2\r\n*0\r\n"
                "*4\r\n$5\r\nhost1\r\n:7481\r\n$40\r\n&1\r\n*0\r\n"));
    /* A leader without an address, or none: this node answers for the slots. */
    const char *mine = "*1\r\n*3\r\n:0\r\n:8191\r\n"
                       "*4\r\n$5\r\nhost1\r\n:7481\r\n$40\r\n&1\r\n*0\r\n";
    bench->node.address_count[2] = 0;
    EXPECT(says(bench, "cluster slots\r\n", mine));
    bench->node.views[0].leader = NODE_NONE;
    EXPECT(says(bench, "cluster slots\r\n", mine));
    /* Without a replica here one that has some is closer. */
    bench->node.views[0] = (struct node_shard_view){
        .group = 1, .last_slot = 8191, .replicas = {2, 3}, .replica_count = 2};
    bench->node.status.peers[2].connected = true;
    EXPECT(says(bench, "cluster slots\r\n",
                "*1\r\n*3\r\n:0\r\n:8191\r\n"
                "*4\r\n$5\r\nhost3\r\n:7483\r\n$40\r\n&3\r\n*0\r\n"));
    bench->node.address_count[1] = 0;
    EXPECT(says(bench, "cluster slots\r\n", "*0\r\n"));
    EXPECT(says(bench, "cluster shards\r\n", "*0\r\n"));
    bench_free(bench);
}

TEST(before_the_cluster_is_known_there_are_no_slots)
{
    struct bench *bench = cluster_bench();
    bench->node.view_count = 0;
    EXPECT(says(bench, "cluster slots\r\n", "*0\r\n"));
    EXPECT(says(bench, "cluster shards\r\n", "*0\r\n"));
    EXPECT(is_served(bench, "get bar\r\n")); /* It waits there. */
    bench_free(bench);
}

TEST(shards_are_leaders_with_all_their_runs_and_those_who_follow_them)
{
    struct bench *bench = cluster_bench();
    bench->node.view_count = 3;
    bench->node.views[1].last_slot = 9000;
    bench->node.views[2] = bench->node.views[0];
    bench->node.views[2].group = 3;
    bench->node.views[2].first_slot = 9001;
    bench->node.views[2].last_slot = 16383;
    bench->node.status.peers[1].connected = false;
#define SHARDS_NODE(map, id, port, role, health)                                                   \
    map "$2\r\nid\r\n$40\r\n&" id "\r\n$4\r\nport\r\n:" port "\r\n$2\r\nip\r\n$5\r\nhost" id       \
        "\r\n$8\r\nendpoint\r\n$5\r\nhost" id "\r\n$4\r\nrole\r\n" role                            \
        "\r\n$18\r\nreplication-offset\r\n:0\r\n$6\r\nhealth\r\n" health "\r\n"
#define SHARDS(map2, map7)                                                                         \
    "*2\r\n" map2 "$5\r\nslots\r\n*2\r\n:8192\r\n:9000\r\n$5\r\nnodes\r\n*1\r\n" SHARDS_NODE(      \
        map7, "1", "7481", "$6\r\nmaster", "$6\r\nonline") map2                                    \
        "$5\r\nslots\r\n*4\r\n:0\r\n:8191\r\n:9001\r\n:16383\r\n$5\r\nnodes\r\n*"                  \
        "2\r\n" SHARDS_NODE(map7, "2", "7482", "$6\r\nmaster", "$4\r\nfail")                       \
            SHARDS_NODE(map7, "3", "7483", "$7\r\nreplica", "$6\r\nonline")
    EXPECT(says(bench, "cluster shards\r\n", SHARDS("*4\r\n", "*14\r\n")));
    bench_send(bench, HELLO_3);
    buf_clear(session_output(bench->session));
    EXPECT(says(bench, "cluster shards\r\n", SHARDS("%2\r\n", "%7\r\n")));
    bench_free(bench);
}

TEST(nodes_are_lines_with_roles_links_and_joined_runs)
{
    struct bench *bench = cluster_bench();
    bench->node.status.peers[2].connected = false;
    bench->node.view_count = 3;
    bench->node.views[2] = bench->node.views[1]; /* Neighbours of one leader become one run. */
    bench->node.views[1].last_slot = 8192;
    bench->node.views[2].first_slot = 8193;
    bench->node.views[2].group = 3;
    struct buf wanted = {0};
    buf_append_text(&wanted, "&1 host1:7481@7482 myself,master - 0 0 4 connected 8192-16383\n"
                             "&2 host2:7482@7482 master - 0 0 5 connected 0-8191\n"
                             "&3 host3:7483@7482 slave,fail? &2 0 0 0 disconnected\n");
    struct buf reply = {0};
    buf_append_format(&reply, "$%zu\r\n", buf_size(&wanted) + (size_t)4 * 38);
    buf_append(&reply, buf_bytes(&wanted));
    buf_append_text(&reply, "\r\n");
    buf_append(&reply, bytes_of("", 1));
    EXPECT(says(bench, "cluster nodes\r\n", (const char *)buf_bytes(&reply).data));
    bench->node.address_count[2] = 0; /* Left out, and its slots are this node's. */
    bench_send(bench, "cluster nodes\r\n");
    struct buf *out = session_output(bench->session);
    buf_append(out, bytes_of("", 1));
    const char *got = (const char *)buf_bytes(out).data;
    EXPECT(strstr(got, "host2") == NULL && strstr(got, " connected 0-16383\n") != NULL);
    buf_clear(out);
    buf_deinit(&wanted);
    buf_deinit(&reply);
    bench_free(bench);
}

TEST(numbers_may_exceed_the_count_of_nodes_and_name_one_that_has_left)
{
    struct bench *bench = cluster_bench();
    /* Node 3 was replaced by 5, and node 4, which leads as far as is known, is no member. */
    bench->node.status.peers[2].id = 5;
    bench->node.views[0].replicas[2] = 5;
    bench->node.views[0].leader = 5;
    bench->node.views[1].leader = 4;
    bench->node.views[1].replicas[1] = 4;
    advertise(bench, 5, "client", 7485);
    EXPECT(says(bench, "cluster slots\r\n",
                "*2\r\n*4\r\n:0\r\n:8191\r\n"
                "*4\r\n$5\r\nhost5\r\n:7485\r\n$40\r\n&5\r\n*0\r\n"
                "*4\r\n$5\r\nhost2\r\n:7482\r\n$40\r\n&2\r\n*0\r\n"
                "*3\r\n:8192\r\n:16383\r\n"
                "*4\r\n$5\r\nhost1\r\n:7481\r\n$40\r\n&1\r\n*0\r\n"));
    char id[CLUSTER_NODE_ID_SIZE];
    char command[80];
    cluster_node_id(CLUSTER, 5, id);
    (void)snprintf(command, sizeof command, "cluster replicas %s\r\n", id);
    EXPECT(says(bench, command, "*1\r\n$119\r\n&2 host2:7482@7482 slave &5 0 0 0 connected\r\n"));
    cluster_node_id(CLUSTER, 4, id);
    (void)snprintf(command, sizeof command, "cluster replicas %s\r\n", id);
    bench_send(bench, command);
    struct buf *out = session_output(bench->session);
    buf_append(out, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(out).data, "-ERR Unknown node") != NULL);
    buf_clear(out);
    bench_send(bench, "cluster shards\r\n");
    bench_send(bench, "cluster nodes\r\n");
    bench_send(bench, "cluster links\r\n");
    bench_send(bench, "cluster info\r\n");
    buf_append(out, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(out).data, "cluster_known_nodes:3") != NULL);
    buf_clear(out);
    bench_free(bench);
}

TEST(a_single_slot_is_a_number_of_its_own)
{
    struct bench *bench = cluster_bench();
    bench->node.views[0].last_slot = 0;
    bench->node.views[1].first_slot = 1;
    bench_send(bench, "cluster nodes\r\n");
    struct buf *out = session_output(bench->session);
    buf_append(out, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(out).data, " 0 0 5 connected 0\n") != NULL);
    buf_clear(out);
    bench_free(bench);
}

TEST(replicas_are_nodes_that_lead_nothing_and_follow_that_one)
{
    struct bench *bench = cluster_bench();
    char id[CLUSTER_NODE_ID_SIZE];
    char command[80];
    cluster_node_id(CLUSTER, 2, id);
    (void)snprintf(command, sizeof command, "cluster replicas %s\r\n", id);
    EXPECT(says(bench, command, "*1\r\n$119\r\n&3 host3:7483@7482 slave &2 0 0 0 connected\r\n"));
    (void)snprintf(command, sizeof command, "cluster slaves %s\r\n", id);
    EXPECT(says(bench, command, "*1\r\n$119\r\n&3 host3:7483@7482 slave &2 0 0 0 connected\r\n"));
    cluster_node_id(CLUSTER, 1, id);
    (void)snprintf(command, sizeof command, "cluster replicas %s\r\n", id);
    EXPECT(says(bench, command, "*0\r\n"));
    cluster_node_id(CLUSTER, 3, id);
    (void)snprintf(command, sizeof command, "cluster replicas %s\r\n", id);
    EXPECT(says(bench, command, "-ERR The specified node is not a master\r\n"));
    EXPECT(says(bench, "cluster replicas x\r\n", "-ERR Unknown node x\r\n"));
    bench_free(bench);
}

TEST(info_counts_slots_and_is_bad_while_a_shard_has_no_leader)
{
    struct bench *bench = cluster_bench();
    EXPECT(says(bench, "cluster info\r\n",
                "$201\r\ncluster_state:ok\r\ncluster_slots_assigned:16384\r\n"
                "cluster_slots_ok:16384\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\n"
                "cluster_known_nodes:3\r\ncluster_size:2\r\ncluster_current_epoch:5\r\n"
                "cluster_my_epoch:4\r\n\r\n"));
    bench->node.views[0].leader = NODE_NONE;
    EXPECT(says(bench, "cluster info\r\n",
                "$205\r\ncluster_state:fail\r\ncluster_slots_assigned:16384\r\n"
                "cluster_slots_ok:8192\r\ncluster_slots_pfail:8192\r\ncluster_slots_fail:0\r\n"
                "cluster_known_nodes:3\r\ncluster_size:1\r\ncluster_current_epoch:5\r\n"
                "cluster_my_epoch:5\r\n\r\n"));
    bench->node.view_count = 0;
    bench_send(bench, "cluster info\r\n");
    struct buf *out = session_output(bench->session);
    buf_append(out, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(out).data, "cluster_state:fail\r\n") != NULL);
    buf_clear(out);
    bench_free(bench);
}

TEST(small_subcommands_answer)
{
    struct bench *bench = cluster_bench();
    EXPECT(says(bench, "cluster myid\r\n", "$40\r\n&1\r\n"));
    EXPECT(says(bench, "cluster keyslot foo\r\n", ":12182\r\n"));
    EXPECT(says(bench, "cluster keyslot {foo}x\r\n", ":12182\r\n"));
    EXPECT(says(bench, "cluster keyslot\r\n",
                "-ERR wrong number of arguments for 'cluster|keyslot' command\r\n"));
    EXPECT(says(bench, "cluster\r\n", "-ERR wrong number of arguments for 'cluster' command\r\n"));
    EXPECT(says(bench, "cluster meet a 1\r\n",
                "-ERR unknown subcommand 'meet' of 'cluster'; its subcommand HELP lists them\r\n"));
    bench->node.status.peers[1].connected = false;
    EXPECT(says(bench, "cluster links\r\n",
                "*1\r\n*6\r\n$9\r\ndirection\r\n$2\r\nto\r\n$4\r\nnode\r\n$40\r\n&3\r\n"
                "$6\r\nevents\r\n$1\r\nw\r\n"));
    bench_send(bench, HELLO_3);
    buf_clear(session_output(bench->session));
    EXPECT(says(bench, "cluster links\r\n",
                "*1\r\n%3\r\n$9\r\ndirection\r\n$2\r\nto\r\n$4\r\nnode\r\n$40\r\n&3\r\n"
                "$6\r\nevents\r\n$1\r\nw\r\n"));
    bench_send(bench, "cluster help\r\n");
    struct buf *out = session_output(bench->session);
    buf_append(out, bytes_of("", 1));
    EXPECT(strstr((const char *)buf_bytes(out).data, "\r\n+keyslot key\r\n+    Returns") != NULL);
    buf_clear(out);
    bench_free(bench);
}

TEST(keys_of_a_slot_are_asked_of_its_leader_by_way_of_the_node)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "cluster countkeysinslot 16383\r\n");
    EXPECT(bench->node.submitted == 1);
    const struct request *request = &bench->node.requests[0].copy;
    EXPECT(request->op == OP_SLOT_COUNT && request->a == 16383 && request->arg_count == 0);
    fake_answer_status(&bench->node, 0, "OK");
    bench_send(bench, "cluster getkeysinslot 0 7\r\n");
    EXPECT(bench->node.submitted == 2);
    request = &bench->node.requests[1].copy;
    EXPECT(request->op == OP_SLOT_KEYS && request->a == 0 && request->b == 7);
    fake_answer_status(&bench->node, 1, "OK");
    buf_clear(session_output(bench->session));
    EXPECT(says(bench, "cluster countkeysinslot 16384\r\n", "-ERR Invalid slot\r\n"));
    EXPECT(says(bench, "cluster countkeysinslot -1\r\n", "-ERR Invalid slot\r\n"));
    EXPECT(says(bench, "cluster countkeysinslot x\r\n",
                "-ERR value is not an integer or out of range\r\n"));
    EXPECT(says(bench, "cluster countkeysinslot\r\n",
                "-ERR wrong number of arguments for 'cluster|countkeysinslot' command\r\n"));
    EXPECT(says(bench, "cluster getkeysinslot 16384 1\r\n",
                "-ERR Invalid slot or number of keys\r\n"));
    EXPECT(
        says(bench, "cluster getkeysinslot 1 -1\r\n", "-ERR Invalid slot or number of keys\r\n"));
    EXPECT(bench->node.submitted == 2);
    bench_free(bench);
}

/* --- MOVED --- */

TEST(a_plain_client_is_never_answered_moved)
{
    struct bench *bench = cluster_bench();
    EXPECT(is_served(bench, "get bar\r\n"));
    EXPECT(is_served(bench, "set bar x\r\n"));
    EXPECT(is_served(bench, "mget foo bar\r\n"));
    /* Neither do these make it one that understands. */
    const char *harmless[] = {"cluster info\r\n", "cluster myid\r\n",       "cluster keyslot a\r\n",
                              "info\r\n",         "cluster replicas x\r\n", "command\r\n",
                              "readwrite\r\n",    "cluster slots x\r\n",    "cluster links\r\n"};
    for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++) {
        bench_send(bench, harmless[i]);
        buf_clear(session_output(bench->session));
        EXPECT(is_served(bench, "get bar\r\n"));
    }
    EXPECT(bench->front.listeners[0].moved_answers == 0);
    bench_free(bench);
}

TEST(a_client_that_sent_a_cluster_command_is_moved_until_it_resets)
{
    const char *telling[] = {"cluster slots\r\n", "CLUSTER SHARDS\r\n", "cluster nodes\r\n",
                             "readonly\r\n", "asking\r\n"};
    for (size_t i = 0; i < sizeof telling / sizeof telling[0]; i++) {
        struct bench *bench = cluster_bench();
        bench_send(bench, telling[i]);
        buf_clear(session_output(bench->session));
        EXPECT(bench_says(bench, "set bar x\r\n", MOVED_BAR));
        EXPECT(is_served(bench, "set foo x\r\n")); /* This node leads it. */
        EXPECT(bench_says(bench, "reset\r\n", "+RESET\r\n"));
        EXPECT(is_served(bench, "set bar x\r\n"));
        EXPECT(bench->front.listeners[0].moved_answers == 1);
        EXPECT(bench->front.listeners[0].requests == 2);
        bench_free(bench);
    }
}

TEST(another_connection_of_the_same_client_is_a_plain_one)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "cluster slots\r\n");
    struct session *first = bench->session;
    bench->session = bench_session(bench, SESSION_RESP);
    EXPECT(is_served(bench, "get bar\r\n"));
    session_free(first);
    bench_free(bench);
}

TEST(each_key_of_a_repeated_read_may_be_moved)
{
    struct bench *bench = cluster_bench();
    bench->front.listeners[0].moved = MOVED_ALWAYS;
    bench_send(bench, "get foo\r\nget bar\r\n");
    REQUIRE(bench->node.submitted == 1);
    fake_answer_text(&bench->node, 0, "v");
    EXPECT(bench_got(bench, "$1\r\nv\r\n" MOVED_BAR));
    bench_free(bench);
}

TEST(the_listener_s_rule_comes_first)
{
    struct bench *bench = cluster_bench();
    bench->front.listeners[0].moved = MOVED_ALWAYS;
    EXPECT(bench_says(bench, "get bar\r\n", MOVED_BAR));
    EXPECT(bench_says(bench, "mget bar foo\r\n",
                      "-CROSSSLOT Keys in request don't hash to the same slot\r\n"));
    bench->front.listeners[0].moved = MOVED_NEVER;
    bench_send(bench, "cluster slots\r\n");
    bench_send(bench, "readonly\r\n");
    buf_clear(session_output(bench->session));
    EXPECT(is_served(bench, "get bar\r\n"));
    EXPECT(is_served(bench, "mget bar foo\r\n"));
    bench_free(bench);
}

TEST(moved_names_the_address_of_the_client_s_own_listener)
{
    struct bench *bench = cluster_bench();
    struct front *front = &bench->front;
    front->listeners[1] = (struct front_listener){.name = "public", .moved = MOVED_ALWAYS};
    front->listeners[2] = (struct front_listener){.name = "other", .moved = MOVED_ALWAYS};
    front->listener_count = 3;
    advertise(bench, 2, "public", 9002);
    bench->node.addresses[2][1].protocol = CLIENT_RESP;
    session_set_listener(bench->session, &front->listeners[1]);
    EXPECT(bench_says(bench, "get bar\r\n", "-MOVED 5061 host2:9002\r\n"));
    EXPECT(front->listeners[1].moved_answers == 1 && front->listeners[0].moved_answers == 0);
    session_set_listener(bench->session, &front->listeners[2]); /* Node 2 has no such one. */
    EXPECT(bench_says(bench, "get bar\r\n", MOVED_BAR));
    bench->node.addresses[2][0].protocol = CLIENT_HTTP; /* Nor a default one for RESP. */
    EXPECT(is_served(bench, "get bar\r\n"));
    bench_free(bench);
}

TEST(without_a_leader_or_its_address_the_request_waits_here)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "asking\r\n");
    buf_clear(session_output(bench->session));
    bench->node.address_count[2] = 0;
    EXPECT(is_served(bench, "get bar\r\n"));
    bench->node.views[0].leader = NODE_NONE;
    EXPECT(is_served(bench, "get bar\r\n"));
    bench_free(bench);
}

TEST(readonly_keeps_reads_where_the_node_has_a_replica)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "readonly\r\n");
    buf_clear(session_output(bench->session));
    EXPECT(is_served(bench, "get bar\r\n"));
    EXPECT(bench_says(bench, "set bar x\r\n", MOVED_BAR));
    bench->node.views[0].replicas[0] = 3;
    EXPECT(bench_says(bench, "get bar\r\n", MOVED_BAR));
    bench->node.views[0].replicas[0] = 1;
    EXPECT(bench_says(bench, "readwrite\r\n", "+OK\r\n"));
    EXPECT(bench_says(bench, "get bar\r\n", MOVED_BAR));
    EXPECT(is_served(bench, "get bar level local\r\n"));
    bench_free(bench);
}

TEST(keys_of_several_slots_are_refused_only_to_who_asked_for_a_cluster)
{
    struct bench *bench = cluster_bench();
    EXPECT(is_served(bench, "mset foo 1 bar 2\r\n"));
    bench_send(bench, "cluster nodes\r\n");
    buf_clear(session_output(bench->session));
    const char *cross = "-CROSSSLOT Keys in request don't hash to the same slot\r\n";
    EXPECT(bench_says(bench, "mset foo 1 bar 2\r\n", cross));
    EXPECT(bench_says(bench, "mget foo {foo}x bar\r\n", cross));
    EXPECT(bench_says(bench, "del bar foo\r\n", cross));
    EXPECT(bench_says(bench, "exists foo bar\r\n", cross));
    EXPECT(is_served(bench, "mget foo {foo}x\r\n"));
    /* The options at the end are no keys. */
    EXPECT(is_served(bench, "q.with LEVEL linearizable mget foo {foo}x\r\n"));
    EXPECT(bench_says(bench, "mget {bar}1 {bar}2\r\n", MOVED_BAR));
    EXPECT(is_served(bench, "dbsize\r\n")); /* No key, no slot. */
    bench_free(bench);
}

TEST(a_moved_command_of_a_transaction_ends_it_with_nothing_done)
{
    struct bench *bench = cluster_bench();
    bench->front.listeners[0].moved = MOVED_ALWAYS;
    EXPECT(bench_says(bench, "multi\r\n", "+OK\r\n"));
    EXPECT(bench_says(bench, "set bar x\r\n", MOVED_BAR));
    bench_send(bench, "exec\r\n");
    struct buf *out = session_output(bench->session);
    EXPECT(buf_size(out) > 10 && memcmp(buf_bytes(out).data, "-EXECABORT", 10) == 0);
    buf_clear(out);
    EXPECT(bench->node.submitted == 0);
    /* Pipelined behind a WATCH that was moved, a transaction must not run without it, whatever
     * leads by then. */
    EXPECT(bench_says(bench, "watch bar\r\n", MOVED_BAR));
    bench->node.views[0].leader = 1;
    EXPECT(bench_says(bench, "multi\r\n", "+OK\r\n"));
    EXPECT(bench_says(bench, "set bar x\r\n", "+QUEUED\r\n"));
    bench_send(bench, "exec\r\n");
    EXPECT(buf_size(out) > 10 && memcmp(buf_bytes(out).data, "-EXECABORT", 10) == 0);
    buf_clear(out);
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(subcommands_for_the_node_are_not_queued)
{
    struct bench *bench = cluster_bench();
    EXPECT(bench_says(bench, "multi\r\n", "+OK\r\n"));
    const char *commands[] = {"cluster countkeysinslot 1\r\n", "cluster getkeysinslot 1 1\r\n",
                              "readonly\r\n"};
    for (size_t i = 0; i < 3; i++) {
        bench_send(bench, commands[i]);
        struct buf *out = session_output(bench->session);
        EXPECT(buf_size(out) > 4 && memcmp(buf_bytes(out).data, "-ERR", 4) == 0);
        buf_clear(out);
    }
    EXPECT(bench_says(bench, "cluster slots\r\n", "+QUEUED\r\n"));
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(moved_stands_at_its_place_among_pipelined_replies)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "asking\r\nget foo\r\nget bar\r\n");
    EXPECT(bench_got(bench, "+OK\r\n"));
    EXPECT(bench->node.submitted == 1);
    fake_answer_status(&bench->node, 0, "first");
    EXPECT(bench_got(bench, "+first\r\n" MOVED_BAR));
    bench_free(bench);
}

TEST(answers_that_went_round_are_counted_by_listener)
{
    struct bench *bench = cluster_bench();
    bench_send(bench, "get bar\r\n");
    bench->node.requests[0].request->forwarded_to = 2;
    fake_answer_status(&bench->node, 0, "OK");
    buf_clear(session_output(bench->session));
    EXPECT(is_served(bench, "get foo\r\n"));
    EXPECT(says(bench, "info listeners\r\n",
                "$96\r\n# Listeners\r\nlistener0:name=client,port=7480,moved=auto,requests=2,"
                "forwarded=1,moved_answers=0\r\n\r\n"));
    bench_free(bench);
}
