/* Requests with a retry policy, through a node without a replica, while replicas fail. */
#include "core/leaderless/rounds/write_round.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "harness/plant_env.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/retry.h"

static const struct retry_policy SAME_LEVEL = {0};
static const struct retry_policy DOWN_TO_QUORUM = {.weakest = LEVEL_QUORUM};
static const struct retry_policy DOWN_TO_ONE = {.weakest = LEVEL_ONE};
static const struct retry_policy ONLY_EXISTING = {.deletes_only_existing = true};
static const struct retry_policy READS_KEY = {
    .reports_lag = true, .reads_key = true, .spreads = true};

#define VALUE    "the value under test"
#define DELAY_MS 2000

static node_id outside;     /* It has no replica. */
static node_id replicas[3]; /* The first is the one that `outside` prefers. */
static node_id last_asked;
static node_id delayed; /* Forwards to it take DELAY_MS. */
static size_t forwards_sent;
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
    forwards_sent++;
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
    const struct request request = {
        .op = op,
        .flags = op == OP_SET && (policy == &ONLY_EXISTING || policy == &READS_KEY)
                     ? REQUEST_SAY_REPLACED
                     : 0,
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

/* Runs until the write is on its way. */
static void begin_write(enum level level, const struct retry_policy *policy)
{
    begin(OP_SET, level, policy);
    for (int i = 0; i < 100 && writes_sent == 0; i++) {
        world_step(&world);
    }
    REQUIRE(writes_sent == 1 && last_asked == replicas[0]);
}

static void as_profile(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->rebuilds_map = true;
}

/* Only a node with some leaderless replica proposes stamps. */
static void give_all_nodes_a_replica(void)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(2, CLUSTER_PLACEMENT_SLOTS, 1)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = 4;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 500);
}

static void open_cluster(void)
{
    loose_open_tweaked(4, 3, as_profile);
    give_all_nodes_a_replica();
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
    EXPECT(converges_to(NULL));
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
    EXPECT(converges_to(NULL));
    close_cluster();
}

TEST(a_write_is_not_acknowledged_below_its_weakest_level)
{
    open_cluster();
    world.places[replicas[1]].disk_holds = true;
    world.places[replicas[2]].disk_holds = true;
    begin_write(LEVEL_ALL, &DOWN_TO_QUORUM);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && !client.request.refused);
    close_cluster();
}

/* The preferred replica logs the write, but its reply is lost. */
static void write_without_reply(bool reaches_peers)
{
    world.places[replicas[0]].disk_holds = true;
    begin_write(LEVEL_CAUSAL, &ONLY_EXISTING);
    world_run_for(&world, 5);
    loose_cut_off(replicas[0], !reaches_peers);
    world_cut(&world, outside, replicas[0], true);
    world.places[replicas[0]].disk_holds = false;
    world_run_for(&world, 60);
}

static void restart_preferred_replica(void)
{
    loose_cut_off(replicas[0], false);
    root_start(&world, replicas[0]);
}

static bool counts_within(int64_t count, uint64_t time_ms)
{
    return await_reply() < time_ms && client.item.kind == REPLY_INTEGER &&
           client.item.integer == count;
}

static void hold_disks(bool holds)
{
    for (size_t i = 0; i < 3; i++) {
        world.places[replicas[i]].disk_holds = holds;
    }
}

TEST(a_write_outlasts_slow_disks)
{
    static const struct retry_policy IMPATIENT = {.replica_ms = 200};
    open_cluster();
    hold_disks(true);
    begin_write(LEVEL_CAUSAL, &IMPATIENT);
    world_run_for(&world, 400);
    EXPECT(client.count == 0);
    hold_disks(false);
    EXPECT(ends_with("OK") && converges_to(VALUE));
    EXPECT(token_has(&token, loose_shard(), client.request.version));
    close_cluster();
}

TEST(a_cluster_that_accepts_no_copies_refuses_the_write)
{
    open_cluster();
    loose_node(outside)->ctx->options.rebuilds_map = false;
    begin(OP_SET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(ends_with("ERR a stamp needs --rebuild-map") && client.request.refused);
    EXPECT(writes_sent == 0 && converges_to("old"));
    close_cluster();
}

TEST(a_write_takes_one_forward)
{
    open_cluster();
    forwards_sent = 0;
    begin(OP_SET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(ends_with("OK") && forwards_sent == 1 && converges_to(VALUE));
    close_cluster();
}

TEST(a_write_that_spreads_is_on_all_replicas_after_one_forward)
{
    open_cluster();
    forwards_sent = 0;
    begin(OP_SET, LEVEL_CAUSAL, &READS_KEY);
    EXPECT(counts_within(1, WRITE_ROUND_RETRY_MS) && forwards_sent == 1);
    loose_cut_off(replicas[0], true);
    EXPECT(loose_holds(replicas[1], LEVEL_ONE, "k", VALUE));
    EXPECT(loose_holds(replicas[2], LEVEL_ONE, "k", VALUE));
    close_cluster();
}

TEST(a_write_that_spreads_waits_only_briefly_for_a_silent_replica)
{
    open_cluster();
    world.places[replicas[1]].disk_holds = true;
    begin(OP_SET, LEVEL_CAUSAL, &READS_KEY);
    EXPECT(counts_within(1, WRITE_COPY_SPREAD_MS + 50) && writes_sent == 1);
    EXPECT(await_reply() >= WRITE_COPY_SPREAD_MS);
    close_cluster();
}

#define MEMBER "the member under test"

/* Keeps the last replica's stream behind, from the first write that names MEMBER. */
static enum world_verdict withhold_member(struct world *of, const struct world_message *sent)
{
    (void)of;
    const bool names_member = memmem(sent->body, sent->size, MEMBER, sizeof MEMBER - 1) != NULL;
    return names_member && sent->to == replicas[2] ? WORLD_DROP : WORLD_PASS;
}

TEST(a_deletion_that_spreads_does_not_hide_a_removal_that_a_replica_lacks)
{
    static const struct retry_policy SPREADS = {.spreads = true};
    open_cluster();
    REQUIRE(loose_run(replicas[0], OP_DEL, LEVEL_ALL, "k", NULL)->integer == 1);
    REQUIRE(loose_run(replicas[0], OP_SADD, LEVEL_ALL, "k", MEMBER)->integer == 1);
    world.judge = withhold_member;
    REQUIRE(loose_run(replicas[0], OP_SREM, LEVEL_QUORUM, "k", MEMBER)->integer == 1);
    begin(OP_DEL, LEVEL_CAUSAL, &SPREADS);
    REQUIRE(await_reply() <= 1001 && client.item.kind == REPLY_INTEGER);
    world.judge = NULL;
    EXPECT(loose_holds(replicas[2], LEVEL_QUORUM, "k", NULL));
    close_cluster();
}

/* Runs a write of another client at the replica, and returns its dot. */
static struct dot set_with_token(node_id at, const char *key, struct token *its)
{
    struct answer other = {.request.token = its};
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("theirs")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_CAUSAL, .keyspace = loose, .args = args, .arg_count = 2};
    answer_ask(&world, at, &other, request, 1000);
    answer_wait(&world, &other);
    REQUIRE(answer_starts(&other, "OK"));
    const struct dot dot = other.request.version;
    answer_deinit(&other);
    return dot;
}

TEST(a_write_that_reads_its_key_depends_on_the_past_of_what_it_replaces)
{
    open_cluster();
    loose_cut_off(replicas[2], true);
    struct token theirs = {0};
    const struct dot cause = set_with_token(replicas[2], "cause", &theirs);
    (void)set_with_token(replicas[0], "k", &theirs);
    REQUIRE(!token_has(&token, loose_shard(), cause));
    begin(OP_SET, LEVEL_CAUSAL, &READS_KEY);
    EXPECT(counts_within(1, RETRY_HEDGE_MS) && token_has(&token, loose_shard(), cause));
    token = (struct token){0};
    begin(OP_GET, LEVEL_CAUSAL, &SAME_LEVEL);
    EXPECT(ends_with(VALUE) && token_has(&token, loose_shard(), cause));
    close_cluster();
}

TEST(a_write_that_reads_its_key_is_not_logged_without_the_past_of_its_client)
{
    open_cluster();
    delete_at(replicas[0]);
    loose_cut_off(replicas[2], true);
    (void)set_with_token(replicas[2], "k", &token);
    begin(OP_SET, LEVEL_CAUSAL, &READS_KEY);
    EXPECT(await_reply() <= 1001 && client.request.error != ERROR_NONE);
    loose_cut_off(replicas[2], false);
    EXPECT(converges_to("theirs"));
    close_cluster();
}

TEST(a_write_that_reads_its_key_has_no_effect_if_it_arrives_after_its_failure)
{
    open_cluster();
    delayed = replicas[0];
    kill_replica(replicas[1]);
    kill_replica(replicas[2]);
    begin_write(LEVEL_CAUSAL, &READS_KEY);
    node_peer_refused(loose_node(outside)->groups, replicas[0]);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && await_reply() > WRITE_COPY_READ_WINDOW_MS);
    world_run_for(&world, 2 * (uint64_t)DELAY_MS);
    EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", "old"));
    close_cluster();
}

TEST(a_second_copy_repeats_that_the_key_was_created)
{
    open_cluster();
    delete_at(replicas[0]);
    world_run_for(&world, 50);
    write_without_reply(true);
    /* The first copy is durable there, so the second needs no sync. */
    world.places[replicas[1]].disk_holds = true;
    world.places[replicas[2]].disk_holds = true;
    EXPECT(counts_within(0, RETRY_HEDGE_MS + 20) && writes_sent == 2);
    close_cluster();
}

TEST(a_write_that_died_with_its_replica_goes_to_another_at_once)
{
    open_cluster();
    write_without_reply(false);
    kill_replica(replicas[0]);
    EXPECT(counts_within(1, 150) && loose_holds(last_asked, LEVEL_ONE, "k", VALUE));
    close_cluster();
}

/* With a set in the shard, SET and DEL are logged as cells. */
TEST(a_write_that_was_deleted_at_a_cut_off_replica_does_not_return)
{
    for (int has_set = 0; has_set < 2; has_set++) {
        open_cluster();
        REQUIRE(!has_set || loose_run(replicas[0], OP_SADD, LEVEL_ALL, "s", "m")->integer == 1);
        write_without_reply(false);
        EXPECT(loose_holds(replicas[0], LEVEL_ONE, "k", VALUE));
        delete_at(replicas[0]);
        kill_replica(replicas[0]);
        EXPECT(counts_within(1, 150));
        restart_preferred_replica();
        EXPECT(converges_to(NULL));
        close_cluster();
    }
}

TEST(a_read_of_cells_names_the_version_that_the_write_returned)
{
    open_cluster();
    REQUIRE(loose_run(replicas[0], OP_SADD, LEVEL_ALL, "k2", "m")->integer == 1);
    begin(OP_SET, LEVEL_ALL, &SAME_LEVEL);
    REQUIRE(ends_with("OK") && loose_holds(replicas[1], LEVEL_ONE, "k", VALUE));
    EXPECT(dot_compare(answer.request.version, client.request.version) == 0);
    close_cluster();
}

/* As Q.WITH STAMP at the second replica. Without a value, it is a DEL. */
static void begin_with_stamp(struct dot stamp, const char *value)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text(value != NULL ? value : "")};
    struct request request = {.op = value != NULL ? OP_SET : OP_DEL,
                              .level = LEVEL_ONE,
                              .keyspace = loose,
                              .args = args,
                              .arg_count = value != NULL ? 2 : 1};
    write_copy_encode(&(struct write_copy){.kind = COPY_ORDERED, .stamp = stamp}, &request);
    client.request.retry = &SAME_LEVEL;
    began_ms = world.now_ms;
    answer_ask(&world, replicas[1], &client, request, 1000);
}

/* The stable time passes the deletion meanwhile. */
TEST(a_late_copy_meets_the_tombstone_or_is_refused)
{
    for (uint64_t late_ms = 1000; late_ms < WRITE_COPY_WINDOW_MS + 3000; late_ms += 5500) {
        open_cluster();
        begin_write(LEVEL_QUORUM, &SAME_LEVEL);
        REQUIRE(ends_with("OK"));
        const struct dot stamp = client.request.version;
        delete_at(replicas[0]);
        world_run_for(&world, late_ms);
        const bool is_in_time = late_ms < WRITE_COPY_WINDOW_MS;
        EXPECT(loose_holds(replicas[1], LEVEL_ONE, "k", NULL) &&
               (answer.request.version.hlc != 0) == is_in_time);
        begin_with_stamp(stamp, VALUE);
        EXPECT(ends_with(is_in_time ? "OK" : "TRYAGAIN") && converges_to(NULL));
        close_cluster();
    }
}

/* The first write is a plain value or cells, and applied or only logged. */
TEST(a_stamp_is_refused_for_another_write_of_its_key)
{
    for (int kind = 0; kind < 4; kind++) {
        open_cluster();
        REQUIRE(kind < 2 || loose_run(replicas[0], OP_SADD, LEVEL_ALL, "s", "m")->integer == 1);
        loose_set(replicas[1], LEVEL_ALL, "other", "x");
        const struct dot stamp = answer.request.version;
        world.places[replicas[1]].disk_holds = kind % 2 == 1;
        begin_with_stamp(stamp, VALUE);
        world_run_for(&world, 20);
        router_cancel(loose_node(replicas[1])->router, &client.request);
        begin_with_stamp(stamp, "another value");
        EXPECT(ends_with("ERR another write") && client.request.refused);
        begin_with_stamp(stamp, NULL);
        EXPECT(ends_with("ERR another write"));
        world.places[replicas[1]].disk_holds = false;
        begin_with_stamp(stamp, VALUE);
        EXPECT(ends_with("OK") && converges_to(VALUE));
        close_cluster();
    }
}

TEST(a_write_follows_an_earlier_one_from_a_faster_clock)
{
    for (int is_hedged = 0; is_hedged < 2; is_hedged++) {
        open_cluster();
        groups_leaderless(loose_node(replicas[1])->groups, loose_shard())
            ->shards->clock.stamps.hlc.last += hlc_from_ms(300);
        loose_set(replicas[1], LEVEL_ALL, "k", "ahead");
        delayed = is_hedged ? replicas[0] : NODE_NONE;
        begin(OP_SET, is_hedged ? LEVEL_QUORUM : LEVEL_CAUSAL, &SAME_LEVEL);
        EXPECT(ends_with("OK") && converges_to(VALUE));
        close_cluster();
    }
}

TEST(a_deletion_that_finds_no_key_spares_a_concurrent_write)
{
    open_cluster();
    REQUIRE(loose_run(replicas[0], OP_DEL, LEVEL_ALL, "k", NULL)->integer == 1);
    loose_cut_off(replicas[0], true);
    loose_set(replicas[0], LEVEL_ONE, "k", "concurrent");
    begin(OP_DEL, LEVEL_CAUSAL, &ONLY_EXISTING);
    EXPECT(counts_within(0, RETRY_HEDGE_MS + 20));
    loose_cut_off(replicas[0], false);
    EXPECT(converges_to("concurrent"));
    close_cluster();
}

TEST(a_write_that_a_killed_replica_may_hold_is_never_reported_as_refused)
{
    open_cluster();
    begin_write(LEVEL_QUORUM, &SAME_LEVEL);
    world_crash(&world, replicas[1], 0);
    kill_replica(replicas[0]);
    EXPECT(ends_with("OUTCOMEUNKNOWN") && !client.request.refused);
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
    EXPECT(converges_to("old") && writes_sent == 1 && client.count == 0 &&
           last_asked == replicas[0]);
    close_cluster();
}
