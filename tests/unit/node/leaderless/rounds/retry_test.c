/* Requests with a retry policy, through a node without a replica, while replicas fail. */
#include "base/os/heap.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "harness/plant_env.h"
#include "node/leaderless/rounds/retry.h"

static const struct retry_policy SAME_LEVEL = {0};
static const struct retry_policy DOWN_TO_QUORUM = {.weakest = LEVEL_QUORUM};
static const struct retry_policy DOWN_TO_ONE = {.weakest = LEVEL_ONE};

#define VALUE    "the value under test"
#define DELAY_MS 2000

static node_id outside;     /* It has no replica. */
static node_id replicas[3]; /* The first is the one that `outside` prefers. */
static node_id last_asked;
static node_id delayed; /* Forwards to it take DELAY_MS. */
static size_t writes_sent;
static struct answer client;
static struct token token;
static uint64_t began_ms;

static enum world_verdict watch_forwards(struct world *of, const struct world_message *sent)
{
    if (world_message_type(sent) != PEER_FORWARD) {
        return WORLD_PASS;
    }
    last_asked = sent->to;
    writes_sent += memmem(sent->body, sent->size, VALUE, sizeof VALUE - 1) != NULL;
    if (sent->to != delayed) {
        return WORLD_PASS;
    }
    world_post(of, sent, of->now_ms + DELAY_MS);
    return WORLD_DROP;
}

static void begin(enum op op, enum level level, const struct retry_policy *policy)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text(VALUE)};
    const struct request request = {.op = op,
                                    .level = level,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = op == OP_SET ? 2 : 1};
    client.request.retry = policy;
    client.request.token = &token;
    began_ms = world.now_ms;
    answer_ask(&world, outside, &client, request, 1000);
}

/* Returns the simulated time that the request took. */
static uint64_t await_reply(void)
{
    answer_wait(&world, &client);
    return world.now_ms - began_ms;
}

static bool ends_with(const char *text)
{
    return await_reply() <= 1001 && answer_starts(&client, text);
}

/* Runs until the probe is answered and the write is on its way. */
static void begin_write(enum level level, const struct retry_policy *policy)
{
    begin(OP_SET, level, policy);
    for (int i = 0; i < 100 && writes_sent == 0; i++) {
        world_step(&world);
    }
    REQUIRE(writes_sent == 1 && last_asked == replicas[0]);
}

static void open_cluster(void)
{
    loose_open_tweaked(4, 3, NULL);
    const struct cluster_members members =
        cluster_map_shard(root_map(&world), loose_shard())->replicas;
    outside = 1;
    while (cluster_members_have(&members, outside)) {
        outside++;
    }
    client = (struct answer){0};
    token = (struct token){0};
    delayed = NODE_NONE;
    writes_sent = 0;
    world.judge = watch_forwards;
    loose_set(members.nodes[0], LEVEL_ALL, "k", "old");
    begin(OP_GET, LEVEL_CAUSAL, &SAME_LEVEL);
    REQUIRE(ends_with("old"));
    size_t count = 1;
    for (size_t i = 0; i < members.count; i++) {
        replicas[members.nodes[i] == last_asked ? 0 : count++] = members.nodes[i];
    }
}

static void close_cluster(void)
{
    loose_close();
    answer_deinit(&client);
}

static void kill_replica(node_id id)
{
    world_crash(&world, id, 0);
    world_run_for(&world, 50);
    node_peer_refused(loose_node(outside)->groups, id);
}

static bool converges_to(const char *value)
{
    world_run_for(&world, 2 * (uint64_t)DELAY_MS);
    bool holds = true;
    for (size_t i = 0; i < 3; i++) {
        holds = holds && loose_holds(replicas[i], LEVEL_ONE, "k", value);
    }
    return holds;
}

static void delete_at(node_id at)
{
    REQUIRE(loose_run(at, OP_DEL, LEVEL_ONE, "k", NULL)->kind == REPLY_INTEGER);
}

TEST(a_read_goes_to_another_replica_and_the_next_one_does_not_wait)
{
    open_cluster();
    delayed = replicas[0];
    begin(OP_GET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(await_reply() < RETRY_HEDGE_MS + 20 && answer_starts(&client, "old"));
    begin(OP_DEL, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(await_reply() < 20 && client.item.integer == 1);
    close_cluster();
}

TEST(a_write_avoids_a_stalled_replica_and_does_not_return_after_a_deletion)
{
    open_cluster();
    delayed = replicas[0];
    begin(OP_SET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(await_reply() < RETRY_HEDGE_MS + 20 && answer_starts(&client, "OK"));
    EXPECT(token_has(&token, loose_shard(), client.request.version));
    delete_at(last_asked);
    EXPECT(converges_to(NULL) && writes_sent == 1);
    close_cluster();
}

TEST(a_cut_off_replica_is_waited_for_only_once)
{
    open_cluster();
    loose_cut_off(replicas[0], true);
    begin(OP_SET, LEVEL_ALL, &DOWN_TO_QUORUM);
    EXPECT(await_reply() < RETRY_LEVEL_MS + 20 && answer_starts(&client, "OK"));
    close_cluster();
}

TEST(a_refused_write_has_no_effect_and_a_weaker_level_takes_it)
{
    open_cluster();
    kill_replica(replicas[1]);
    kill_replica(replicas[2]);
    begin(OP_SET, LEVEL_ALL, &DOWN_TO_QUORUM);
    EXPECT(await_reply() < 20 && answer_starts(&client, "NOREPLICAS") && client.request.refused);
    EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", "old"));
    begin(OP_SET, LEVEL_ALL, &DOWN_TO_ONE);
    EXPECT(await_reply() < 20 && answer_starts(&client, "OK"));
    EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", VALUE));
    close_cluster();
}

TEST(a_write_that_reaches_no_replica_is_refused_and_never_arrives)
{
    open_cluster();
    kill_replica(replicas[1]);
    kill_replica(replicas[2]);
    delayed = replicas[0];
    begin(OP_SET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(ends_with("CLUSTERDOWN") && client.request.refused);
    world_run_for(&world, DELAY_MS);
    EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", "old"));
    close_cluster();
}

TEST(a_write_keeps_its_timestamp_at_a_weaker_level)
{
    open_cluster();
    world.places[replicas[2]].disk_holds = true;
    begin_write(LEVEL_ALL, &DOWN_TO_QUORUM);
    world_run_for(&world, 50);
    REQUIRE(loose_holds(replicas[1], LEVEL_ONE, "k", VALUE) && client.count == 0);
    const struct dot stamp = answer.request.version;
    delete_at(replicas[1]);
    EXPECT(ends_with("OK") && dot_compare(client.request.version, stamp) == 0);
    world.places[replicas[2]].disk_holds = false;
    EXPECT(converges_to(NULL) && writes_sent == 1);
    close_cluster();
}

/* Clears the version in an OUTCOMEUNKNOWN reply, as release 0.4.0 sends it. */
static enum world_verdict hide_timestamp(struct world *of, const struct world_message *sent)
{
    if (world_message_type(sent) != PEER_FORWARD_REPLY ||
        memmem(sent->body, sent->size, "OUTCOMEUNKNOWN", 14) == NULL) {
        return watch_forwards(of, sent);
    }
    struct world_message *copy = heap_alloc_raw(sizeof *copy + sent->size);
    memcpy(copy, sent, sizeof *copy + sent->size);
    uint8_t *status = copy->body + PEER_HEADER_SIZE + 8;
    status += *status == FORWARD_TIMED ? 1 + 4 * TIME_CAUSE_COUNT : 0;
    REQUIRE(*status == FORWARD_DONE_TOKEN);
    memset(status + 1, 0, 12);
    world_post(of, copy, of->now_ms + 1);
    heap_free(copy);
    of->judge = watch_forwards;
    return WORLD_DROP;
}

TEST(a_write_at_an_older_replica_is_confirmed_by_its_value)
{
    open_cluster();
    world.places[replicas[2]].disk_holds = true;
    world.judge = hide_timestamp;
    begin_write(LEVEL_ALL, &DOWN_TO_QUORUM);
    EXPECT(await_reply() < RETRY_LEVEL_MS + 20 && answer_starts(&client, "OK"));
    EXPECT(writes_sent == 1 && world.judge != hide_timestamp);
    close_cluster();
}

TEST(a_write_is_not_acknowledged_below_its_weakest_level)
{
    open_cluster();
    world.places[replicas[1]].disk_holds = true;
    world.places[replicas[2]].disk_holds = true;
    begin_write(LEVEL_ALL, &DOWN_TO_QUORUM);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && !client.request.refused && writes_sent == 1);
    close_cluster();
}

/* The preferred replica logs the write, but its reply is lost. */
static void write_without_reply(bool reaches_peers)
{
    world.places[replicas[0]].disk_holds = true;
    begin_write(LEVEL_CAUSAL, &SAME_LEVEL);
    world_run_for(&world, 5);
    loose_cut_off(replicas[0], !reaches_peers);
    world_cut(&world, outside, replicas[0], true);
    world.places[replicas[0]].disk_holds = false;
    world_run_for(&world, 60);
}

static void restart_preferred_replica(void)
{
    loose_cut_off(replicas[0], false);
    world_start(&world, replicas[0]);
}

TEST(a_write_is_not_repeated_while_its_replica_may_be_serving)
{
    open_cluster();
    write_without_reply(false);
    node_peer_changed(loose_node(outside), replicas[0], false);
    EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", VALUE));
    delete_at(replicas[0]);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && !client.request.refused);
    loose_cut_off(replicas[0], false);
    node_peer_changed(loose_node(outside), replicas[0], true);
    EXPECT(converges_to(NULL));
    close_cluster();
}

TEST(a_write_that_a_killed_replica_has_passed_on_is_confirmed)
{
    open_cluster();
    write_without_reply(true);
    kill_replica(replicas[0]);
    EXPECT(ends_with("OK") && writes_sent == 1 && client.request.version.origin == replicas[0]);
    close_cluster();
}

TEST(a_write_that_died_with_its_replica_goes_to_another)
{
    open_cluster();
    write_without_reply(false);
    kill_replica(replicas[0]);
    EXPECT(ends_with("OK") && loose_holds(last_asked, LEVEL_ONE, "k", VALUE));
    delete_at(last_asked);
    restart_preferred_replica();
    EXPECT(converges_to(NULL));
    close_cluster();
}

TEST(a_write_that_may_have_been_replaced_is_not_sent_again)
{
    open_cluster();
    write_without_reply(true);
    kill_replica(replicas[0]);
    delete_at(replicas[1]);
    EXPECT(ends_with("OUTCOMEUNKNOWN"));
    restart_preferred_replica();
    EXPECT(converges_to(NULL));
    close_cluster();
}

TEST(a_write_that_a_killed_replica_may_hold_is_never_reported_as_refused)
{
    open_cluster();
    begin_write(LEVEL_QUORUM, &SAME_LEVEL);
    kill_replica(replicas[0]);
    kill_replica(replicas[1]);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && writes_sent == 2 && !client.request.refused);
    close_cluster();
}

TEST(a_node_that_stops_does_not_refuse_a_write_that_it_has_logged)
{
    const struct retry_policy *const policies[] = {NULL, &SAME_LEVEL};
    for (size_t i = 0; i < 2; i++) {
        open_cluster();
        world.places[replicas[2]].disk_holds = true;
        outside = replicas[0];
        begin(OP_SET, LEVEL_ALL, policies[i]);
        world_run_for(&world, 50);
        world_crash(&world, replicas[0], 0);
        EXPECT(loose_holds(replicas[1], LEVEL_ONE, "k", VALUE) && ends_with("OUTCOMEUNKNOWN"));
        close_cluster();
    }
}

TEST(a_cancelled_request_sends_nothing_more)
{
    open_cluster();
    delayed = replicas[0];
    begin(OP_SET, LEVEL_CAUSAL, &SAME_LEVEL);
    router_cancel(loose_node(outside)->router, &client.request);
    EXPECT(converges_to("old") && client.count == 0 && last_asked == replicas[0]);
    close_cluster();
}

TEST_MAIN(CASE(a_read_goes_to_another_replica_and_the_next_one_does_not_wait),
          CASE(a_write_avoids_a_stalled_replica_and_does_not_return_after_a_deletion),
          CASE(a_cut_off_replica_is_waited_for_only_once),
          CASE(a_refused_write_has_no_effect_and_a_weaker_level_takes_it),
          CASE(a_write_that_reaches_no_replica_is_refused_and_never_arrives),
          CASE(a_write_keeps_its_timestamp_at_a_weaker_level),
          CASE(a_write_at_an_older_replica_is_confirmed_by_its_value),
          CASE(a_write_is_not_acknowledged_below_its_weakest_level),
          CASE(a_write_is_not_repeated_while_its_replica_may_be_serving),
          CASE(a_write_that_a_killed_replica_has_passed_on_is_confirmed),
          CASE(a_write_that_died_with_its_replica_goes_to_another),
          CASE(a_write_that_may_have_been_replaced_is_not_sent_again),
          CASE(a_write_that_a_killed_replica_may_hold_is_never_reported_as_refused),
          CASE(a_node_that_stops_does_not_refuse_a_write_that_it_has_logged),
          CASE(a_cancelled_request_sends_nothing_more))
