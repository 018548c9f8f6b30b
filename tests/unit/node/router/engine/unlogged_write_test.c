/* Writes that change nothing get no log entry, and keep the guarantees of writes. */
#include "base/os/heap.h"
#include "db/script/evaluate.h"
#include "harness/root_world.h"
#include "node/router/cross_shard/pause.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

#define T(text) bytes_of_text(text)

static const char GET_K[] = "return redis.call('get', KEYS[1])";
static const char TOUCH_K[] =
    "redis.call('expire', KEYS[1], 999) return redis.call('get', KEYS[1])";

static struct world world;
static node_id leader;
static node_id follower;
static struct caller client;
static struct caller *sender = &client;
static const char *script_key = "k";

static void connect_to(node_id id)
{
    if (client.world != NULL) {
        caller_close(&client);
    }
    client = (struct caller){.world = &world, .node = id};
}

static void close_world(void)
{
    caller_close(&client);
    client.world = NULL;
    world_close(&world);
}

/* Starts a prepared world, in which `k` is "old". */
static void start_world(void)
{
    world.options.replication = 3;
    world.dials = true;
    for (node_id id = 1; id <= world.count; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 3000);
    REQUIRE(node_says(&world, 1, "SET k old", "OK"));
    world_run_for(&world, 100);
    leader = world_leader(&world);
    follower = node_beside(&world, leader, true);
    connect_to(leader);
}

static void open_world(size_t node_count)
{
    world_prepare(&world, node_count);
    start_world();
}

/* The sender's next request is the last that it has at hand. */
static struct caller *alone(void)
{
    sender->answers[sender->count].request.may_skip_log = true;
    return sender;
}

static struct answer *ask(const char *text)
{
    return caller_send(alone(), text);
}

static struct answer *ask_script(const char *code)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct bytes args[] = {script_sha_bytes(&sha), T(code), T(""), T(""), T(""), T("1"),
                                 T(script_key)};
    return caller_submit(alone(), (struct request){.op = OP_SCRIPT, .args = args, .arg_count = 7});
}

static raft_index last_index(void)
{
    return shard_at(&world, leader)->raft.log.last_index;
}

static uint64_t unlogged_count(void)
{
    return world.places[leader].node->ctx->counters.unlogged_writes_total;
}

/* Followers still answer the leader's heartbeats, but nothing more commits. */
static void hold_disks(bool holds)
{
    for (node_id id = 1; id <= world.count; id++) {
        world.places[id].disk_holds = holds;
    }
}

static node_id elect_another(void)
{
    isolate(&world, leader, true);
    for (int i = 0; i < 20000 && (world_leader(&world) == leader || world_leader(&world) == 0);
         i++) {
        world_step(&world);
    }
    REQUIRE(world_leader(&world) != leader && world_leader(&world) != NODE_NONE);
    return world_leader(&world);
}

static enum world_verdict lose_replies(struct world *unused, const struct world_message *message)
{
    (void)unused;
    return world_message_type(message) == PEER_FORWARD_REPLY ? WORLD_DROP : WORLD_PASS;
}

TEST(a_write_without_effect_needs_no_entry_and_no_disk_at_any_node)
{
    open_world(5);
    const raft_index before = last_index();
    hold_disks(true);
    for (node_id id = 1; id <= 5; id++) {
        connect_to(id);
        EXPECT(answer_says(&world, ask("SET k new NX"), "nil"));
        EXPECT(answer_says(&world, ask("RPOP jobs"), "nil"));
        EXPECT(answer_says(&world, ask("BLPOP jobs 0.01"), "nil"));
        EXPECT(answer_says(&world, ask_script(GET_K), "old"));
        EXPECT(client.answers[0].request.version.hlc == 0);
    }
    EXPECT(last_index() == before && unlogged_count() >= 15);
    close_world();
}

TEST(request_ids_equal_values_messages_and_callers_that_do_not_allow_it_are_logged)
{
    open_world(3);
    REQUIRE(answer_says(&world, caller_send_with_id(&client, "DEL no", "1700000003000-a"), "0"));
    const raft_index before = last_index();
    EXPECT(answer_says(&world, caller_send_with_id(alone(), "DEL no", "1700000003000-b"), "0"));
    EXPECT(answer_says(&world, caller_send(&client, "DEL no"), "0"));
    EXPECT(answer_says(&world, ask("SET k old XX"), "OK"));
    answer_wait(&world, ask_script("return redis.call('publish', 'channel', 'text')"));
    EXPECT(last_index() == before + 4 && unlogged_count() == 0);
    close_world();
}

TEST(a_leader_without_a_majority_does_not_answer_whatever_the_level_or_its_lease)
{
    world_prepare(&world, 3);
    world.options.lease_ms = 2000;
    world.options.request_timeout_ms = 20000;
    start_world();
    for (int i = 0; i < 3; i++) {
        REQUIRE(node_says(&world, leader, "GET k", "old"));
        world_run_for(&world, 20);
    }
    isolate(&world, leader, true);
    const struct bytes key = T("later");
    const struct answer *removal = caller_submit(
        alone(),
        (struct request){.op = OP_DEL, .level = LEVEL_LOCAL, .args = &key, .arg_count = 1});
    const uint64_t lease_reads = world.places[leader].node->ctx->counters.lease_reads_total;
    REQUIRE(node_says(&world, leader, "GET k", "old"));
    REQUIRE(world.places[leader].node->ctx->counters.lease_reads_total == lease_reads + 1);
    EXPECT(node_says(&world, elect_another(), "SET later 1", "OK") && removal->count == 0);
    isolate(&world, leader, false);
    EXPECT(answer_says(&world, removal, "1"));
    close_world();
}

TEST(a_script_is_not_answered_from_an_entry_that_is_lost)
{
    world_prepare(&world, 3);
    world.options.request_timeout_ms = 20000;
    start_world();
    struct answer write = {0};
    isolate(&world, leader, true);
    answer_set(&world, leader, &write, "k", "lost");
    const struct answer *script = ask_script(GET_K);
    (void)elect_another();
    router_cancel(world.places[leader].node->router, &write.request);
    isolate(&world, leader, false);
    EXPECT(answer_says(&world, script, "old"));
    answer_deinit(&write);
    close_world();
}

TEST(a_script_waits_for_the_commit_of_what_it_saw_and_holds_up_no_read)
{
    open_world(3);
    connect_to(follower);
    struct answer write = {0};
    hold_disks(true);
    answer_set(&world, leader, &write, "k", "new");
    const raft_index before = last_index();
    const struct answer *script = ask_script(GET_K);
    world_run_for(&world, 20);
    EXPECT(node_says(&world, follower, "GET k", "old") && script->count == 0);
    hold_disks(false);
    EXPECT(answer_says(&world, script, "new") && last_index() == before);
    answer_deinit(&write);
    close_world();
}

static size_t result_bytes(void)
{
    return requests_load(world.places[leader].node->router).result_bytes;
}

enum { CROWD = 40, VALUE_SIZE = 10000, RESULTS_MAX = 4 * VALUE_SIZE };

static struct caller crowd[CROWD];

static void store_page(const char *key)
{
    static char page[VALUE_SIZE + 1];
    memset(page, 'p', VALUE_SIZE);
    struct answer write = {0};
    answer_set(&world, leader, &write, key, page);
    REQUIRE(answer_says(&world, &write, "OK"));
    answer_deinit(&write);
    world.places[leader].node->ctx->options.waiting_bytes_max = (size_t)2 * RESULTS_MAX;
}

/* A new connection at the leader sends the request. */
static void join_crowd(size_t place, struct answer *(*send)(const char *), const char *text)
{
    crowd[place] = (struct caller){.world = &world, .node = leader};
    sender = &crowd[place];
    (void)send(text);
    sender = &client;
}

/* Many connections at the leader send a request that returns a large `k`, all in one turn. */
static void require_bounded_results(struct answer *(*send)(const char *), const char *text)
{
    open_world(3);
    store_page("k");
    for (size_t i = 0; i < CROWD; i++) {
        join_crowd(i, send, text);
    }
    REQUIRE(result_bytes() > RESULTS_MAX && result_bytes() < RESULTS_MAX + 2 * VALUE_SIZE);
    for (size_t i = 0; i < CROWD; i++) {
        answer_wait(&world, &crowd[i].answers[0]);
        REQUIRE(buf_size(&crowd[i].answers[0].reply) > VALUE_SIZE);
        caller_close(&crowd[i]);
    }
    REQUIRE(result_bytes() == 0);
}

TEST(commands_beyond_the_limit_on_results_are_answered_without_an_entry)
{
    require_bounded_results(ask, "SET k new NX GET");
    EXPECT(unlogged_count() == CROWD);
    close_world();
}

TEST(scripts_without_effect_wait_while_results_fill_their_limit)
{
    require_bounded_results(ask_script, GET_K);
    EXPECT(unlogged_count() == CROWD);
    close_world();
}

TEST(scripts_that_write_wait_while_their_entries_fill_the_limit_on_results)
{
    require_bounded_results(ask_script, TOUCH_K);
    EXPECT(unlogged_count() == 0);
    close_world();
}

static void start_crowd(const char *key)
{
    store_page(key);
    script_key = key;
    for (size_t i = 0; i < CROWD; i++) {
        join_crowd(i, ask_script, TOUCH_K);
    }
}

static void close_crowd(void)
{
    for (size_t i = 0; i < CROWD; i++) {
        caller_close(&crowd[i]);
    }
    script_key = "k";
}

TEST(scripts_that_wait_for_room_let_the_node_sleep)
{
    open_world(3);
    start_crowd("k");
    hold_disks(true);
    world_run_for(&world, 100);
    size_t sleeps = 0;
    for (size_t i = 0; i < 100; i++) {
        world_step(&world);
        sleeps += node_next_deadline(world.places[leader].node) > world.now_ms;
    }
    EXPECT(result_bytes() > RESULTS_MAX && sleeps > 50);
    hold_disks(false);
    close_crowd();
    close_world();
}

/* The client's script has a small result. Each of the crowd sends its next script a step after the
 * reply to its last. */
static bool is_served_beside_crowd(const char *crowd_key, const char *own_key)
{
    start_crowd(crowd_key);
    script_key = own_key;
    const struct answer *own = ask_script("return redis.call('set', KEYS[1], 'small')");
    script_key = crowd_key;
    bool has_reply[CROWD] = {false};
    for (size_t step = 0; step < 1000 && own->count == 0; step++) {
        world_step(&world);
        for (size_t i = 0; i < CROWD; i++) {
            if (has_reply[i]) {
                caller_close(&crowd[i]);
                join_crowd(i, ask_script, TOUCH_K);
            }
            has_reply[i] = crowd[i].answers[0].count > 0;
        }
    }
    const bool is_served = own->count == 1;
    close_crowd();
    return answer_says(&world, own, "OK") && is_served;
}

TEST(a_crowd_with_large_results_starves_no_script_of_another_shard)
{
    world_prepare(&world, 1);
    world.options.shard_count = 2;
    world_start(&world, 1);
    world_run_for(&world, 3000);
    leader = 1;
    connect_to(leader);
    EXPECT(is_served_beside_crowd("k", "a")); /* These keys are in different shards. */
    EXPECT(is_served_beside_crowd("a", "k"));
    close_world();
}

TEST(a_write_sees_what_is_committed_and_not_yet_applied)
{
    for (int round = 0; round < 4; round++) {
        const bool has_effect = round % 2 == 0;
        open_world(3);
        connect_to(round < 2 ? leader : follower);
        struct answer write = {0};
        world.places[leader].disk_holds = true;
        answer_set(&world, leader, &write, has_effect ? "later" : "k", "new");
        world_run_for(&world, 20);
        const struct raft *raft = &shard_at(&world, leader)->raft;
        REQUIRE(raft->commit_index > raft->applied_index);
        const raft_index before = last_index();
        const struct answer *answer = ask(has_effect ? "DEL later" : "SET k mine NX GET");
        world_run_for(&world, 20);
        world.places[leader].disk_holds = false;
        const uint64_t began_ms = world.now_ms;
        EXPECT(answer_says(&world, answer, has_effect ? "1" : "new"));
        EXPECT(last_index() == before + has_effect && world.now_ms < began_ms + 20);
        answer_deinit(&write);
        close_world();
    }
}

TEST(the_reads_of_a_transaction_run_only_once_the_state_is_new_enough)
{
    open_world(3);
    struct answer write = {0};
    world.places[leader].disk_holds = true;
    answer_set(&world, leader, &write, "k", "new");
    world_run_for(&world, 20);
    const struct replica *replica = shard_at(&world, leader);
    REQUIRE(replica->raft.commit_index > replica->raft.applied_index);
    const struct bytes key = T("k");
    uint8_t memory[128];
    struct writer w = writer_of(memory, sizeof memory);
    request_encode(&(struct request){.op = OP_GET, .args = &key, .arg_count = 1}, &w);
    const struct bytes args[] = {key, bytes_of(memory, writer_size(&w))};
    const uint64_t rows = replica->machine.rows_read;
    const struct answer *exec =
        caller_submit(alone(), (struct request){.op = OP_EXEC, .args = args, .arg_count = 2});
    world_run_for(&world, 20);
    EXPECT(replica->machine.rows_read == rows);
    world.places[leader].disk_holds = false;
    EXPECT(answer_says(&world, exec, "new") && unlogged_count() == 1);
    answer_deinit(&write);
    close_world();
}

TEST(a_causal_write_that_times_out_gets_the_error_of_a_write)
{
    for (int is_due = 0; is_due <= 1; is_due++) {
        open_world(3);
        struct answer write = {0};
        hold_disks(true);
        if (is_due) {
            client.pipeline.has_had_doubt = true;
            answer_set(&world, leader, &write, "k", "new");
        } else {
            isolate(&world, leader, true);
        }
        const struct bytes key = T("no");
        struct answer *removal = &alone()->answers[client.count++];
        removal->request.pipeline = &client.pipeline;
        answer_ask(
            &world, leader, removal,
            (struct request){.op = OP_DEL, .level = LEVEL_CAUSAL, .args = &key, .arg_count = 1},
            40);
        world_run_for(&world, 15);
        EXPECT(removal->request.state == (is_due ? REQUEST_DUE : REQUEST_READING));
        EXPECT(answer_says(&world, removal, "CLUSTERDOWN"));
        if (is_due) {
            router_cancel(world.places[leader].node->router, &write.request);
        }
        answer_deinit(&write);
        close_world();
    }
}

TEST(a_write_without_effect_is_not_counted_as_a_read)
{
    open_world(3);
    const uint64_t *reads = &world.places[leader].node->ctx->counters.read_index_reads_total;
    const uint64_t before = *reads;
    for (node_id id = 1; id <= 3; id++) {
        connect_to(id);
        EXPECT(answer_says(&world, ask("DEL no"), "0"));
    }
    EXPECT(unlogged_count() == 3 && *reads == before);
    EXPECT(node_says(&world, leader, "GET k", "old") && *reads == before + 1);
    close_world();
}

/* On a shard that lacks the key, the first write would seem to have no effect. */
static void require_key(node_id id, int number)
{
    char text[32];
    connect_to(id);
    (void)snprintf(text, sizeof text, "SET k%d old XX", number);
    REQUIRE(answer_says(&world, ask(text), "OK"));
    (void)snprintf(text, sizeof text, "SET k%d new NX GET", number);
    REQUIRE(answer_says(&world, ask(text), "old"));
}

TEST(a_write_is_tested_on_the_shard_that_has_its_key_during_a_reshard)
{
    open_world(3);
    for (int i = 0; i < 16; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "SET k%d old", i);
        REQUIRE(node_says(&world, leader, text, "OK"));
    }
    const struct cluster_keyspace *keyspace = &root_map(&world)->keyspaces[0];
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 4;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    int round = 0;
    for (; round < 20000 && root_map(&world)->keyspaces[0].next_count > 0; round++) {
        require_key((node_id)(1 + round % 3), round % 16);
    }
    EXPECT(root_map(&world)->keyspaces[0].shard_count == 4 && unlogged_count() > 0);
    for (int i = 0; i < 16; i++) {
        require_key(follower, i);
    }
    close_world();
}

TEST(a_write_sees_the_earlier_writes_of_its_connection_and_not_the_later_ones)
{
    open_world(3);
    for (node_id id = 1; id <= 3; id++) {
        connect_to(id);
        const struct answer *first = ask("GETDEL n");
        const struct answer *set = ask("SET n 1");
        const struct answer *read = ask("GET n");
        const struct answer *second = ask("GETDEL n");
        const struct answer *third = ask("GETDEL n");
        EXPECT(answer_says(&world, first, "nil") && answer_says(&world, set, "OK"));
        EXPECT(answer_says(&world, read, "1") && answer_says(&world, second, "1"));
        EXPECT(answer_says(&world, third, "nil"));
    }
    EXPECT(unlogged_count() >= 3);
    close_world();
}

TEST(a_write_in_doubt_does_not_take_effect_after_a_later_one_of_its_connection)
{
    for (int round = 0; round < 2; round++) {
        open_world(3);
        connect_to(round == 0 ? leader : follower);
        hold_disks(true);
        struct answer *set = &client.answers[client.count++];
        const struct bytes args[] = {T("n"), T("1")};
        set->request.pipeline = &client.pipeline;
        answer_ask(&world, client.node, set,
                   (struct request){.op = OP_SET, .args = args, .arg_count = 2}, 20);
        REQUIRE(answer_says(&world, set, "OUTCOMEUNKNOWN"));
        const struct answer *removal = ask("DEL n");
        world_run_for(&world, 20);
        hold_disks(false);
        EXPECT(answer_says(&world, removal, "1"));
        const raft_index before = last_index();
        EXPECT(answer_says(&world, ask("DEL n"), "0") && last_index() == before);
        close_world();
    }
}

TEST(a_resent_removal_does_not_destroy_the_value_that_followed_it)
{
    for (int has_failover = 0; has_failover <= 1; has_failover++) {
        open_world(3);
        connect_to(follower);
        const raft_index before = last_index();
        world.judge = lose_replies;
        const struct answer *removal = ask("DEL n");
        world_run_for(&world, 10);
        world.judge = NULL;
        const struct answer *set = ask("SET n 1");
        world_run_for(&world, 10);
        EXPECT(unlogged_count() == 1 && last_index() == before && set->count == 0);
        if (has_failover) {
            world_crash(&world, leader, 0);
        }
        EXPECT(answer_says(&world, removal, "0") && answer_says(&world, set, "OK"));
        EXPECT(node_says(&world, follower, "GET n", "1"));
        close_world();
    }
}

TEST(a_resent_write_gets_the_reply_of_its_logged_try)
{
    open_world(3);
    connect_to(follower);
    world.judge = lose_replies;
    const struct answer *set = ask("SET n 1 NX");
    world_run_for(&world, 20);
    world.judge = NULL;
    world_crash(&world, leader, 0);
    EXPECT(answer_says(&world, set, "OK"));
    close_world();
}

static struct world_message *kept;

static enum world_verdict keep_one_write(struct world *unused, const struct world_message *message)
{
    (void)unused;
    if (kept != NULL || world_message_type(message) != PEER_FORWARD_ORDERED) {
        return WORLD_PASS;
    }
    kept = heap_alloc_raw(sizeof *kept + message->size);
    memcpy(kept, message, sizeof *message + message->size);
    return WORLD_DROP;
}

TEST(a_delayed_or_repeated_try_does_not_take_effect_after_the_answer)
{
    for (int is_copy = 0; is_copy <= 1; is_copy++) {
        open_world(3);
        connect_to(follower);
        world.judge = keep_one_write;
        const struct answer *removal = ask("DEL n");
        world_run_for(&world, 5);
        REQUIRE(kept != NULL);
        if (is_copy) {
            world_post(&world, kept, world.now_ms + 1);
        }
        EXPECT(answer_says(&world, removal, "0") && unlogged_count() == 1);
        REQUIRE(node_says(&world, leader, "SET n 1", "OK"));
        world_post(&world, kept, world.now_ms + 1);
        world_run_for(&world, 50);
        EXPECT(node_says(&world, leader, "GET n", "1"));
        heap_free(kept);
        kept = NULL;
        close_world();
    }
}

TEST(a_script_that_meets_an_overdue_key_is_logged)
{
    open_world(3);
    REQUIRE(node_says(&world, leader, "SET k old PX 50", "OK"));
    world.now_ms += 60;
    EXPECT(answer_says(&world, ask_script(GET_K), "nil") && unlogged_count() == 0);
    EXPECT(answer_says(&world, ask_script(GET_K), "nil") && unlogged_count() == 1);
    close_world();
}

TEST(the_causal_token_covers_what_the_write_has_seen)
{
    open_world(3);
    for (node_id id = 1; id <= 3; id++) {
        REQUIRE(node_says(&world, leader, "SET k new", "OK"));
        const hlc_time time = shard_at(&world, leader)->machine.meta.shard_time;
        struct token token = {0};
        connect_to(id);
        client.pipeline.keeps_writes = true;
        client.answers[0].request.token = &token;
        EXPECT(answer_says(&world, ask("SET k mine NX"), "nil"));
        EXPECT(token_raft_time(&token, GROUP_FIRST) == time);
        EXPECT(token_raft_time(client.pipeline.raft_writes, GROUP_FIRST) == time);
    }
    EXPECT(unlogged_count() == 3);
    close_world();
}

static void ignore_done(struct write_pause *pause)
{
    (void)pause;
}

TEST(a_lock_delays_a_write_without_effect)
{
    open_world(3);
    struct node *node = world.places[follower].node;
    struct write_pause pause = {.done = ignore_done};
    node_pause_begin(node->router, &pause, node_keyspace(node->ctx, KEYSPACE_NONE)->id, 500);
    world_run_for(&world, 100);
    REQUIRE(pause.is_held);
    const struct answer *removal = ask("DEL no");
    world_run_for(&world, 200);
    EXPECT(removal->count == 0);
    EXPECT(answer_says(&world, removal, "0"));
    close_world();
}

TEST(an_operation_that_always_has_an_effect_is_tested_again_once_it_has_had_none)
{
    open_world(3);
    for (int i = 0; i < 40; i++) {
        connect_to(leader);
        REQUIRE(answer_says(&world, ask("SET n 1"), "OK") &&
                answer_says(&world, ask("DEL n"), "1"));
    }
    const raft_index before = last_index();
    EXPECT(answer_says(&world, ask("DEL n"), "0") && last_index() == before + 1);
    EXPECT(answer_says(&world, ask("DEL n"), "0") && last_index() == before + 1);
    close_world();
}
