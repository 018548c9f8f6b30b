/* Hinted handoff on four nodes, of which one has no replica. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/inspect/replica_status.h"

#define PATIENCE_MS 30000

static node_id coordinator;
static node_id origin;    /* The replica that stays reachable. */
static node_id absent[2]; /* The other two. */

static struct leaderless_summary summary(void)
{
    struct leaderless_summary found;
    node_leaderless_summary(loose_node(coordinator)->leaderless, &found);
    return found;
}

static void run_until_no_hints(void)
{
    for (int i = 0; i < PATIENCE_MS && summary().hints > 0; i++) {
        root_step(&world);
    }
    REQUIRE(summary().hints == 0 && summary().hint_bytes == 0);
}

static void open_with(size_t bytes_max)
{
    loose_open(4, 3, 1);
    const struct cluster_members *replicas =
        &cluster_map_shard(root_map(&world), loose_shard())->replicas;
    origin = replicas->nodes[0];
    absent[0] = replicas->nodes[1];
    absent[1] = replicas->nodes[2];
    coordinator = 1 + 2 + 3 + 4 - origin - absent[0] - absent[1];
    world.options.hint_bytes_max = bytes_max;
    world.options.resume_alone = true;
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.hint_bytes_max = bytes_max;
    }
    loose_set(coordinator, LEVEL_ALL, "k", "old");
    REQUIRE(summary().hints == 0);
}

static void crash(node_id at)
{
    world_crash(&world, at, 0);
}

static void crash_two_replicas(void)
{
    crash(absent[0]);
    crash(absent[1]);
    root_run_for(&world, 10);
}

static void restart_coordinator(void)
{
    crash(coordinator);
    root_start(&world, coordinator);
    root_run_for(&world, 1100);
}

TEST(a_hint_survives_a_restart_and_is_there_for_the_first_read_while_its_origin_is_dead)
{
    open_with(LOG_KEEP_BYTES);
    loose_set(origin, LEVEL_ALL, "gone", "old");
    crash_two_replicas();
    loose_set(coordinator, LEVEL_ONE, "k", "new");
    EXPECT(loose_run(coordinator, OP_DEL, LEVEL_ONE, "gone", NULL)->integer == 1);
    crash(origin);
    restart_coordinator();
    EXPECT(summary().hints == 4);
    root_start(&world, absent[0]);
    root_run_for(&world, 900);
    EXPECT(loose_holds(absent[0], LEVEL_ONE, "k", "new"));
    EXPECT(loose_holds(absent[0], LEVEL_ONE, "gone", NULL));
    root_run_for(&world, 2000);
    EXPECT(summary().hints == 2 && summary().hints_delivered == 2);
    restart_coordinator();
    EXPECT(summary().hints == 2);
    world.lose_percent = 20;
    world.twice_percent = 20;
    root_start(&world, absent[1]);
    run_until_no_hints();
    EXPECT(loose_holds(absent[1], LEVEL_ONE, "k", "new"));
    loose_close();
}

TEST(the_client_is_answered_when_the_hint_is_durable)
{
    static const struct bytes ARGS[] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    open_with(LOG_KEEP_BYTES);
    crash_two_replicas();
    world.places[coordinator].disk_holds = true;
    const struct request set = {
        .op = OP_SET, .level = LEVEL_ONE, .keyspace = loose, .args = ARGS, .arg_count = 2};
    answer_ask(&world, coordinator, &answer, set, 1000);
    root_run_for(&world, 300);
    EXPECT(answer.count == 0 && summary().hints == 2);
    world.places[coordinator].disk_holds = false;
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "OK"));
    loose_close();
}

static enum world_verdict drop_hints(struct world *of, const struct world_message *message)
{
    (void)of;
    return world_message_type(message) == PEER_HINTS ? WORLD_DROP : WORLD_PASS;
}

TEST(a_late_hint_neither_revives_a_purged_key_nor_replaces_a_newer_value)
{
    struct leaderless_status status;
    open_with(LOG_KEEP_BYTES);
    world.judge = drop_hints;
    loose_set(coordinator, LEVEL_ONE, "k", "hinted");
    loose_set(coordinator, LEVEL_ONE, "gone", "hinted");
    loose_set(origin, LEVEL_ALL, "k", "newer");
    (void)loose_run(origin, OP_DEL, LEVEL_ALL, "gone", NULL);
    root_run_for(&world, 3000);
    node_leaderless_status(loose_node(absent[0])->leaderless, 0, &status);
    EXPECT(status.forgettable == 0 && summary().hints == 4);
    world.judge = NULL;
    run_until_no_hints();
    for (node_id at = 1; at <= 4; at++) {
        EXPECT(loose_holds(at, LEVEL_ONE, "k", "newer") &&
               loose_holds(at, LEVEL_ONE, "gone", NULL));
    }
    loose_close();
}

TEST(beyond_the_limit_writes_succeed_without_a_hint_and_are_counted)
{
    open_with((size_t)4 * HINT_OVERHEAD);
    crash_two_replicas();
    for (int i = 0; i < 5; i++) {
        loose_set(coordinator, LEVEL_ONE, "k", "value");
    }
    EXPECT(summary().hints == 6 && summary().hints_dropped == 4);
    EXPECT(summary().hint_bytes <= (size_t)4 * HINT_OVERHEAD);
    loose_close();
}

TEST(hints_are_dropped_when_their_target_leaves)
{
    open_with(LOG_KEEP_BYTES);
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.dead_after_ms = 1000;
    }
    crash(absent[0]);
    root_run_for(&world, 1500);
    loose_set(coordinator, LEVEL_QUORUM, "k", "new");
    EXPECT(summary().hints == 1);
    const struct cluster_node *node = cluster_map_node(root_map(&world), absent[0]);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = node->changed, .node = *node};
    command.node.state = CLUSTER_NODE_REMOVING;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    run_until_no_hints();
    EXPECT(summary().hints_dropped == 1 && summary().hints_delivered == 0);
    loose_close();
}

TEST(a_hint_that_waits_does_not_pin_the_log)
{
    static char value[60000];
    memset(value, 'v', sizeof value - 1);
    open_with(LOG_KEEP_BYTES);
    loose_node(coordinator)->ctx->options.log_keep_bytes = (size_t)256 * 1024;
    loose_cut_off(absent[0], true);
    root_run_for(&world, 1000);
    loose_set(coordinator, LEVEL_ONE, "k", "waits");
    loose_cut_off(origin, true);
    loose_cut_off(absent[1], true);
    /* Hints that come and go fill the log behind it. */
    struct hint_store *store = &loose_node(coordinator)->leaderless->hints->store;
    struct wal *wal = node_wal(loose_node(coordinator)->ctx);
    struct leaderless_record record = {.version = {.dot = {1, origin}}, .key = bytes_of_text("x")};
    record.value = bytes_of_text(value);
    static uint8_t memory[sizeof value + LEADERLESS_RECORD_HEAD_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    leaderless_record_encode(&record, &w);
    const struct hint filler = {
        .target_count = 1, .targets = {9}, .record = bytes_of(memory, writer_size(&w))};
    for (int i = 0; i < 80; i++) {
        (void)hint_store_add(store, wal, &filler);
        hints_on_peer_connected(loose_node(coordinator)->leaderless, 9);
        root_run_for(&world, 120);
    }
    EXPECT(wal_stats(wal).segments < 12 && summary().hints == 2);
    restart_coordinator();
    world_cut(&world, coordinator, absent[0], false);
    root_run_for(&world, 2500);
    EXPECT(summary().hints == 1 && loose_holds(absent[0], LEVEL_ONE, "k", "waits"));
    loose_close();
}
