/* One connection's requests take effect in the order in which they were submitted. */
#include "base/os/heap.h"
#include "db/command.h"
#include "db/script/evaluate.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"

#include <stdio.h>

#define RUN 40

/* A connection and the requests that it has sent. */
struct client {
    struct world *world;
    node_id node;
    struct pipeline pipeline;
    struct answer answers[RUN];
    size_t count;
};

static struct answer *submit(struct client *client, struct request request)
{
    REQUIRE(client->count < RUN);
    struct answer *answer = &client->answers[client->count++];
    answer->request.pipeline = &client->pipeline;
    answer_ask(client->world, client->node, answer, request, 0);
    return answer;
}

/* Appends one letter to the key "log": 'A' for the client's first request, and so on. */
static struct answer *append_as(struct client *client, struct bytes request_id)
{
    const uint8_t letter = (uint8_t)('A' + client->count);
    const struct bytes args[] = {bytes_of_text("log"), bytes_of(&letter, 1)};
    return submit(
        client,
        (struct request){.op = OP_APPEND, .args = args, .arg_count = 2, .request_id = request_id});
}

static struct answer *append(struct client *client)
{
    return append_as(client, (struct bytes){0});
}

/* Appends with a request id whose time is that far ahead of the clocks. */
static struct answer *append_with_id(struct client *client, uint64_t ahead_ms)
{
    char id[64];
    const uint64_t ms = world_wall(&client->world->places[client->node]) + ahead_ms;
    (void)snprintf(id, sizeof id, "%llu-%zu", (unsigned long long)ms, client->count);
    return append_as(client, bytes_of_text(id));
}

static struct answer *read_length(struct client *client)
{
    const struct bytes key = bytes_of_text("log");
    return submit(client, (struct request){.op = OP_STRLEN, .args = &key, .arg_count = 1});
}

static void wait_for_all(struct client *client)
{
    for (size_t i = 0; i < client->count; i++) {
        answer_wait(client->world, &client->answers[i]);
    }
}

static void client_close(struct client *client)
{
    for (size_t i = 0; i < client->count; i++) {
        answer_deinit(&client->answers[i]);
    }
    pipeline_deinit(&client->pipeline);
}

static bool log_is(struct world *world, node_id id, const char *wanted)
{
    struct answer answer = {0};
    answer_get(world, id, &answer, "log");
    answer_wait(world, &answer);
    const struct bytes found = answer.item.bytes;
    const bool is_equal = bytes_equal(found, bytes_of_text(wanted));
    if (!is_equal) {
        printf("# the log is \"%.*s\", not \"%s\"\n", (int)found.size, (const char *)found.data,
               wanted);
    }
    answer_deinit(&answer);
    return is_equal;
}

/* Takes the n-th forward out of the network and keeps it; counts all of them. Its write stays in
 * doubt, because questions about it are lost too. */
struct tap {
    size_t wanted;
    size_t count;
    size_t ordered_count;
    struct world_message *kept;
};

static bool is_resolve(const struct world_message *message)
{
    const size_t head = PEER_HEADER_SIZE + 16; /* The request follows. */
    return message->body[head] == OP_RESOLVE;
}

static enum world_verdict tap_judge(struct world *world, const struct world_message *message)
{
    struct tap *tap = world->judge_context;
    const enum peer_message_type type = world_message_type(message);
    if (type != PEER_FORWARD && type != PEER_FORWARD_ORDERED) {
        return world_message_finds_losses(message) ? WORLD_DROP : WORLD_PASS;
    }
    if (type == PEER_FORWARD && is_resolve(message)) {
        return WORLD_DROP;
    }
    tap->ordered_count += type == PEER_FORWARD_ORDERED;
    if (++tap->count != tap->wanted) {
        return WORLD_PASS;
    }
    tap->kept = heap_alloc_raw(sizeof *tap->kept + message->size);
    memcpy(tap->kept, message, sizeof *message + message->size);
    return WORLD_DROP;
}

static void tap_open(struct world *world, struct tap *tap, size_t wanted)
{
    *tap = (struct tap){.wanted = wanted};
    world->judge = tap_judge;
    world->judge_context = tap;
}

static void tap_deliver(struct world *world, struct tap *tap)
{
    REQUIRE(tap->kept != NULL);
    world_post(world, tap->kept, world->now_ms + 1);
    heap_free(tap->kept);
    tap->kept = NULL;
    world_run_for(world, 200);
}

static void move_leader(struct world *world, node_id to)
{
    for (int i = 0; i < 100 && world_settle(world) != to; i++) {
        node_transfer(world->places[world_leader(world)].node->groups, GROUP_FIRST, to);
        world_run_for(world, 50);
    }
    REQUIRE(world_settle(world) == to);
}

/* Three nodes, and a client at one that does not lead. Returns the leader. */
static node_id open_at_follower(struct world *world, struct client *client)
{
    world_open(world, 3);
    const node_id leader = world_settle(world);
    world_run_for(world, 100);
    *client = (struct client){.world = world, .node = world_other(world, leader, leader)};
    return leader;
}

TEST(pipelined_writes_to_one_key_are_forwarded_without_waiting)
{
    struct world world;
    struct client client;
    struct tap tap;
    const node_id leader = open_at_follower(&world, &client);
    tap_open(&world, &tap, 0);
    for (int i = 0; i < 5; i++) {
        EXPECT(append(&client)->request.state == REQUEST_FORWARDED);
    }
    wait_for_all(&client);
    EXPECT(tap.count == 5 && tap.ordered_count == 5);
    EXPECT(log_is(&world, leader, "ABCDE"));
    client_close(&client);
    world_close(&world);
}

TEST(pipelined_writes_at_the_leader_enter_the_log_together)
{
    struct world world;
    struct client client;
    const node_id leader = open_at_follower(&world, &client);
    client.node = leader;
    for (int i = 0; i < 5; i++) {
        EXPECT(append(&client)->request.state == REQUEST_PROPOSED);
    }
    wait_for_all(&client);
    EXPECT(log_is(&world, client.node, "ABCDE"));
    client_close(&client);
    world_close(&world);
}

TEST(pipelined_writes_with_request_ids_enter_the_log_together)
{
    struct world world;
    struct client client;
    const node_id leader = open_at_follower(&world, &client);
    client.node = leader;
    for (int i = 0; i < 5; i++) {
        EXPECT(append_with_id(&client, 0)->request.state == REQUEST_PROPOSED);
    }
    wait_for_all(&client);
    EXPECT(log_is(&world, client.node, "ABCDE"));
    client_close(&client);
    world_close(&world);
}

static enum world_verdict lose_first_refused_id(struct world *world,
                                                const struct world_message *message)
{
    bool *is_lost = world->judge_context;
    if (*is_lost || world_message_type(message) != PEER_FORWARD_REPLY) {
        return WORLD_PASS;
    }
    *is_lost = memmem(message->body, message->size, "REQIDEXPIRED", 12) != NULL;
    return *is_lost ? WORLD_DROP : WORLD_PASS;
}

TEST(a_repeated_write_whose_id_was_refused_does_not_land_after_later_ones)
{
    struct world world;
    struct client client;
    const node_id leader = open_at_follower(&world, &client);
    answer_wait(&world, append(&client));
    bool is_lost = false;
    world.judge = lose_first_refused_id;
    world.judge_context = &is_lost;
    /* The id is too far ahead at first, and within the window when the write is repeated. */
    append_with_id(&client, ID_AHEAD_MS + 30);
    append(&client);
    append_with_id(&client, 0);
    wait_for_all(&client);
    EXPECT(is_lost);
    EXPECT(log_is(&world, leader, "ABCD"));
    client_close(&client);
    world_close(&world);
}

TEST(a_write_does_not_overtake_one_that_the_network_delays)
{
    struct world world;
    struct client client;
    struct tap tap;
    const node_id leader = open_at_follower(&world, &client);
    tap_open(&world, &tap, 2);
    for (int i = 0; i < 5; i++) {
        append(&client);
    }
    world_run_for(&world, 200);
    EXPECT(log_is(&world, leader, "A"));
    tap_deliver(&world, &tap);
    wait_for_all(&client);
    EXPECT(log_is(&world, leader, "ABCDE"));
    client_close(&client);
    world_close(&world);
}

TEST(a_write_in_doubt_does_not_land_after_a_later_one)
{
    struct world world;
    struct client client;
    struct tap tap;
    const node_id leader = open_at_follower(&world, &client);
    tap_open(&world, &tap, 1);
    answer_wait(&world, append(&client));
    EXPECT(answer_starts(&client.answers[0], "OUTCOMEUNKNOWN"));
    answer_wait(&world, append(&client));
    tap_deliver(&world, &tap);
    EXPECT(log_is(&world, leader, "B"));
    client_close(&client);
    world_close(&world);
}

TEST(a_write_in_doubt_does_not_land_when_its_leader_leads_again)
{
    struct world world;
    struct client client;
    struct tap tap;
    const node_id leader = open_at_follower(&world, &client);
    tap_open(&world, &tap, 1);
    answer_wait(&world, append(&client));
    move_leader(&world, world_other(&world, leader, client.node));
    answer_wait(&world, append(&client));
    move_leader(&world, leader);
    tap_deliver(&world, &tap);
    EXPECT(log_is(&world, leader, "B"));
    client_close(&client);
    world_close(&world);
}

TEST(a_new_write_does_not_overtake_those_that_wait_for_a_leader)
{
    struct world world;
    struct client client;
    char wanted[RUN + 1] = "";
    world_crash(&world, open_at_follower(&world, &client), 0);
    /* One every 40 ms, from before the election until after it. */
    for (size_t i = 0; i < RUN; i++) {
        append(&client);
        world_run_for(&world, 40);
        wanted[i] = (char)('A' + i);
    }
    wait_for_all(&client);
    EXPECT(log_is(&world, client.node, wanted));
    client_close(&client);
    world_close(&world);
}

TEST(pipelined_reads_never_go_back_in_time)
{
    struct world world;
    struct client client;
    struct tap tap;
    struct answer write = {0};
    const node_id leader = open_at_follower(&world, &client);
    tap_open(&world, &tap, 1);
    const struct answer *first = read_length(&client);
    const struct answer *second = read_length(&client);
    world_run_for(&world, 200);
    answer_set(&world, leader, &write, "log", "new");
    answer_wait(&world, &write);
    tap_deliver(&world, &tap);
    wait_for_all(&client);
    EXPECT(first->item.integer == 3 && second->item.integer == 3);
    answer_deinit(&write);
    client_close(&client);
    world_close(&world);
}

TEST(order_holds_on_a_network_that_reorders_at_nodes_without_a_replica)
{
    struct world world;
    world_prepare(&world, 5);
    world.options.replication = 3;
    world.dials = true;
    for (node_id id = 1; id <= 5; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 3000);
    world.delay_max_ms = 8;
    world.twice_percent = 10;
    for (node_id id = 1; id <= 5; id++) {
        struct client client = {.world = &world, .node = id};
        struct answer reset = {0};
        answer_set(&world, id, &reset, "log", "");
        answer_wait(&world, &reset);
        for (int i = 0; i < 12; i++) {
            append(&client);
        }
        wait_for_all(&client);
        EXPECT(log_is(&world, id, "ABCDEFGHIJKL"));
        answer_deinit(&reset);
        client_close(&client);
    }
    world_close(&world);
}

TEST(a_halted_pipeline_does_nothing_until_it_is_resumed)
{
    struct world world;
    struct client client;
    struct tap tap;
    const node_id leader = open_at_follower(&world, &client);
    pipeline_resume(&client.pipeline, ON_ERROR_HALT);
    tap_open(&world, &tap, 1);
    append(&client);
    world_run_for(&world, 1000);
    append(&client);
    wait_for_all(&client);
    EXPECT(answer_starts(&client.answers[0], "OUTCOMEUNKNOWN"));
    EXPECT(answer_starts(&client.answers[1], "TRYAGAIN an earlier command"));
    EXPECT(answer_starts(append(&client), "TRYAGAIN an earlier command"));
    pipeline_resume(&client.pipeline, ON_ERROR_HALT);
    answer_wait(&world, append(&client));
    tap_deliver(&world, &tap);
    EXPECT(log_is(&world, leader, "D"));
    client_close(&client);
    world_close(&world);
}

TEST(a_strict_pipeline_halts_at_a_refusal_by_the_leader_but_not_at_a_stored_error)
{
    struct world world;
    struct client client;
    const node_id leader = open_at_follower(&world, &client);
    const struct bytes key = bytes_of_text("log");
    pipeline_resume(&client.pipeline, ON_ERROR_STRICT);
    append(&client);
    answer_wait(
        &world,
        submit(&client, (struct request){.op = OP_INCRBY, .a = 1, .args = &key, .arg_count = 1}));
    EXPECT(answer_starts(&client.answers[1], "ERR") && !client.pipeline.is_halted);

    world.places[leader].node->ctx->options.scripts_off = true;
    const struct script_sha sha = script_sha_of(key);
    const struct bytes none = bytes_of_text("");
    const struct bytes script[] = {script_sha_bytes(&sha), key, none, none, none,
                                   bytes_of_text("1"),     key};
    const struct answer *refused =
        submit(&client, (struct request){.op = OP_SCRIPT, .args = script, .arg_count = 7});
    const struct answer *behind = append(&client);
    wait_for_all(&client);
    EXPECT(answer_starts(refused, "ERR scripts") && answer_starts(behind, "HALTED"));

    pipeline_resume(&client.pipeline, ON_ERROR_STRICT);
    refused = append_with_id(&client, 3600000);
    behind = append(&client);
    wait_for_all(&client);
    EXPECT(answer_starts(refused, "REQIDEXPIRED") && answer_starts(behind, "HALTED"));
    EXPECT(log_is(&world, leader, "A"));
    client_close(&client);
    world_close(&world);
}

static enum world_verdict starve(struct world *world, const struct world_message *message)
{
    const enum peer_message_type type = world_message_type(message);
    const bool is_raft = type == PEER_RAFT || type == PEER_RAFT_BATCH;
    return is_raft && message->to == *(const node_id *)world->judge_context ? WORLD_DROP
                                                                            : WORLD_PASS;
}

TEST(a_causal_read_without_a_token_sees_the_write_before_it)
{
    struct world world;
    struct client client;
    struct token token = {0};
    (void)open_at_follower(&world, &client);
    client.pipeline.keeps_writes = true;
    world.judge = starve;
    world.judge_context = &client.node;
    answer_wait(&world, append(&client));
    const struct bytes key = bytes_of_text("log");
    client.answers[1].request.token = &token;
    const struct answer *read = submit(
        &client,
        (struct request){.op = OP_STRLEN, .level = LEVEL_CAUSAL, .args = &key, .arg_count = 1});
    answer_wait(&world, read);
    EXPECT(read->item.kind == REPLY_INTEGER && read->item.integer == 1);
    client_close(&client);
    world_close(&world);
}

TEST(a_cancelled_request_lets_the_next_one_go)
{
    struct world world;
    struct client client;
    world_crash(&world, open_at_follower(&world, &client), 0);
    struct answer *first = append(&client);
    struct answer *second = append(&client);
    const struct answer *third = append(&client);
    EXPECT(second->request.state == REQUEST_HELD);
    router_cancel(world.places[client.node].node->router, &second->request);
    router_cancel(world.places[client.node].node->router, &first->request);
    answer_wait(&world, third);
    EXPECT(log_is(&world, client.node, "C"));
    client_close(&client);
    world_close(&world);
}

/* Two shards under full order, and a client at a node that leads neither. Returns the leader of the
 * shard of "log"; `*out_other` is a key of the other shard. */
static node_id open_fully_ordered(struct world *world,
                                  struct client *client,
                                  const char **out_other)
{
    static const char *const KEYS[] = {"a", "b", "c", "d"};
    world_prepare(world, 3);
    world->options.shard_count = 2;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    world_run_for(world, 2000);
    for (node_id id = 1; id <= 3; id++) {
        world->places[id].node->ctx->view.map->keyspaces[0].order = CLUSTER_ORDER_FULL;
        node_transfer(world->places[id].node->groups, GROUP_FIRST, 1);
        node_transfer(world->places[id].node->groups, GROUP_FIRST + 1, 1);
    }
    world_run_for(world, 500);
    const struct node *node = world->places[1].node;
    const group_id group = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text("log"));
    size_t i = 0;
    while (node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(KEYS[i])) == group) {
        REQUIRE(++i < sizeof KEYS / sizeof KEYS[0]);
    }
    *out_other = KEYS[i];
    *client = (struct client){.world = world, .node = 2};
    return 1;
}

static struct answer *set(struct client *client, const char *key)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("x")};
    return submit(client, (struct request){.op = OP_SET, .args = args, .arg_count = 2});
}

TEST(under_full_order_a_write_waits_for_one_in_another_shard)
{
    struct world world;
    struct client client;
    struct tap tap;
    const char *other = NULL;
    (void)open_fully_ordered(&world, &client, &other);
    tap_open(&world, &tap, 1);
    append(&client);
    const struct answer *second = set(&client, other);
    world_run_for(&world, 200);
    EXPECT(tap.count == 1 && second->count == 0);
    tap_deliver(&world, &tap);
    wait_for_all(&client);
    EXPECT(answer_starts(second, "OK"));
    client_close(&client);
    world_close(&world);
}

TEST(under_full_order_a_write_in_doubt_does_not_land_after_one_in_another_shard)
{
    struct world world;
    struct client client;
    struct tap tap;
    const char *other = NULL;
    const node_id leader = open_fully_ordered(&world, &client, &other);
    tap_open(&world, &tap, 1);
    answer_wait(&world, append(&client));
    EXPECT(answer_starts(&client.answers[0], "OUTCOMEUNKNOWN"));
    answer_wait(&world, set(&client, other));
    EXPECT(answer_starts(&client.answers[1], "OK"));
    tap_deliver(&world, &tap);
    EXPECT(log_is(&world, leader, ""));
    client_close(&client);
    world_close(&world);
}

/* Each shard's part takes two thirds of the timeout, and the second waits for the first. */
TEST(under_full_order_each_part_of_a_request_to_all_shards_has_its_own_timeout)
{
    struct world world;
    struct client client;
    const char *other = NULL;
    (void)open_fully_ordered(&world, &client, &other);
    answer_wait(&world, append(&client));
    answer_wait(&world, set(&client, other));
    struct tap tap;
    tap_open(&world, &tap, 1);
    const struct answer *hold =
        submit(&client, (struct request){.op = command_rows[CMD_Q_HOLDEXPIRY].op});
    for (int part = 0; part < 2; part++) {
        world_run_for(&world, (uint64_t)world.options.request_timeout_ms * 2 / 3);
        tap.wanted = 2;
        tap_deliver(&world, &tap);
    }
    wait_for_all(&client);
    EXPECT(hold->item.kind == REPLY_INTEGER && hold->item.integer == 2);
    client_close(&client);
    world_close(&world);
}
