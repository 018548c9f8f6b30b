/* Raft shards under wrong wall clocks: a minority is outvoted, and a shard that is ahead after all
 * clocks were corrected is rewound. */
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#include <stdio.h>

#define HOUR_MS     INT64_C(3600000)
#define DAY_MS      (24 * HOUR_MS)
#define KEYS        24
#define PATIENCE_MS 60000

static struct world world;
static size_t clock_messages;
static bool loses_clock_messages;

static enum world_verdict judge(struct world *ignored, const struct world_message *message)
{
    (void)ignored;
    const bool is_clock = world_message_type(message) == PEER_CLOCK;
    clock_messages += is_clock;
    return is_clock && loses_clock_messages ? WORLD_DROP : WORLD_PASS;
}

static void prepare(size_t nodes, uint32_t shards)
{
    world_prepare(&world, nodes);
    world.options.shard_count = shards;
    world.options.purge_max = 3;
    world.judge = judge;
    clock_messages = 0;
    loses_clock_messages = false;
}

static int64_t real_ms(void)
{
    return (int64_t)(WORLD_WALL_MS + world.now_ms);
}

static void shift_all(int64_t ahead_ms)
{
    for (node_id id = 1; id <= world.count; id++) {
        world.places[id].wall_ahead_ms = ahead_ms;
    }
}

static struct reply_item run(node_id at, struct request request, const char *name, int number)
{
    char key[32];
    (void)snprintf(key, sizeof key, "{%d}%s", number, name);
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("v")};
    request.args = args;
    request.arg_count = request.op == OP_SET ? 2 : 1;
    struct answer answer = {0};
    answer_ask(&world, at, &answer, request, 10000);
    answer_wait(&world, &answer);
    struct reply_item item = {.kind = answer.item.kind, .integer = answer.item.integer};
    if (request.op == OP_SET) {
        item.integer = (int64_t)answer.request.version.hlc;
    }
    answer_deinit(&answer);
    return item;
}

/* Writes a key that expires at `at_ms`, and returns its version. */
static int64_t set_until(const char *name, int number, int64_t at_ms)
{
    const struct request set = {
        .op = OP_SET, .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE, .a = at_ms};
    const struct reply_item item = run(1, set, name, number);
    REQUIRE(item.kind == REPLY_STATUS);
    return item.integer;
}

static void set_all(const char *name, int64_t at_ms)
{
    for (int i = 0; i < KEYS; i++) {
        (void)set_until(name, i, at_ms);
    }
}

static int count_keys(const char *name)
{
    int count = 0;
    for (int i = 0; i < KEYS; i++) {
        count += run(1, (struct request){.op = OP_GET}, name, i).kind == REPLY_BULK;
    }
    return count;
}

static struct reply_item increment(int number, int64_t id_ms)
{
    char id[32];
    (void)snprintf(id, sizeof id, "%lld-x", (long long)id_ms);
    const struct request request = {.op = OP_INCRBY, .a = 1, .request_id = bytes_of_text(id)};
    return run(1, request, "n", number);
}

/* Deadlines, request ids and times to live mean real time in every shard. */
static void expect_real_time(void)
{
    set_all("hour", real_ms() + HOUR_MS);
    for (int i = 0; i < KEYS; i++) {
        const int64_t left_ms = run(1, (struct request){.op = OP_TTL, .a = 1}, "hour", i).integer;
        REQUIRE(left_ms > HOUR_MS - 10000 && left_ms <= HOUR_MS);
        REQUIRE(increment(i, real_ms()).kind == REPLY_INTEGER);
        (void)run(1, (struct request){.op = OP_SET, .flags = REQUEST_EXPIRES, .a = 100}, "lock", i);
    }
    root_run_for(&world, 200);
    REQUIRE(count_keys("lock") == 0);
}

static void make_leader(node_id id)
{
    for (int i = 0; i < PATIENCE_MS && world_leader(&world) != id; i++) {
        const node_id leader = world_leader(&world);
        if (leader != NODE_NONE && i % 50 == 0) {
            node_transfer(world.places[leader].node->groups, GROUP_FIRST, id);
        }
        root_step(&world);
    }
    REQUIRE(world_leader(&world) == id);
}

static void restart_all(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        world_crash(&world, id, 0);
    }
    for (node_id id = 1; id <= world.count; id++) {
        root_start(&world, id);
    }
}

static void reshard(uint16_t shards)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(root_map(&world), 0);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = shards;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    for (int i = 0; cluster_map_keyspace_by_number(root_map(&world), 0)->shard_count != shards;
         i++) {
        REQUIRE(i < PATIENCE_MS);
        root_step(&world);
    }
}

/* ---- a minority of wrong clocks ---- */

TEST(a_step_of_the_leaders_clock_does_not_move_shard_time)
{
    static const int64_t STEPS_MS[] = {DAY_MS, -DAY_MS, 20000};
    for (size_t nodes = 2; nodes <= 5; nodes++) {
        prepare(nodes, 1);
        root_open(&world);
        const node_id leader = world_settle(&world);
        set_all("old", real_ms() + HOUR_MS);
        for (size_t i = 0; i < 3; i++) {
            world.places[leader].wall_ahead_ms = STEPS_MS[i];
            expect_real_time();
            EXPECT(node_shard_ms(world.places[leader].node->groups, GROUP_FIRST) <=
                   (uint64_t)real_ms());
        }
        EXPECT(count_keys("old") == KEYS);
        world_close(&world);
    }
}

TEST(a_leader_that_starts_with_a_wrong_clock_waits_for_the_others)
{
    prepare(3, 1);
    root_open(&world);
    set_all("old", real_ms() + HOUR_MS);
    world_crash(&world, 1, 0);
    world.places[1].wall_ahead_ms = DAY_MS;
    loses_clock_messages = true;
    root_start(&world, 1);
    make_leader(1);
    struct answer answer = {0};
    answer_set(&world, 1, &answer, "k", "v");
    root_run_for(&world, 100);
    EXPECT(answer.count == 0);
    loses_clock_messages = false;
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "OK") && count_keys("old") == KEYS);
    answer_deinit(&answer);
    expect_real_time();
    world_close(&world);
}

TEST(a_sample_of_a_clock_that_was_corrected_makes_no_majority)
{
    prepare(3, 1);
    world.places[2].wall_ahead_ms = DAY_MS;
    root_open(&world);
    make_leader(1);
    set_all("old", real_ms() + HOUR_MS);
    world.places[2].wall_ahead_ms = 0;
    world.places[1].wall_ahead_ms = DAY_MS;
    expect_real_time();
    EXPECT(count_keys("old") == KEYS);
    world_close(&world);
}

TEST(clocks_that_agree_are_rarely_sampled)
{
    prepare(3, 1);
    root_open(&world);
    root_run_for(&world, 3000);
    clock_messages = 0;
    root_run_for(&world, 30000);
    EXPECT(clock_messages == (size_t)6 * 2);
    world_close(&world);
}

/* ---- all clocks wrong, and corrected ---- */

/* Sets all clocks a day ahead, and returns the last version written. Request ids with that wrong
 * time are used, and the first of them are evicted. */
static int64_t go_a_day_ahead(void)
{
    set_all("soon", real_ms() + HOUR_MS);
    set_all("late", real_ms() + 2 * DAY_MS);
    for (int64_t ahead_ms = DAY_MS; ahead_ms <= DAY_MS + HOUR_MS; ahead_ms += HOUR_MS) {
        shift_all(ahead_ms);
        root_run_for(&world, 500);
        for (int i = 0; i < KEYS; i++) {
            REQUIRE(increment(i, (int64_t)WORLD_WALL_MS + ahead_ms).kind == REPLY_INTEGER);
        }
    }
    REQUIRE(count_keys("soon") == 0);
    return set_until("version", 0, real_ms() + 3 * DAY_MS);
}

static void expect_recovered(int64_t version)
{
    expect_real_time();
    REQUIRE(count_keys("soon") == 0 && count_keys("late") == KEYS);
    REQUIRE(set_until("version", 0, real_ms() + HOUR_MS) > version);
}

TEST(shards_are_rewound_and_stay_so_over_restarts_and_reshards)
{
    for (size_t nodes = 1; nodes <= 5; nodes += 2) {
        prepare(nodes, 2);
        world.options.replication = nodes < 3 ? 1 : 3;
        root_open(&world);
        const int64_t version = go_a_day_ahead();
        shift_all(0);
        root_run_for(&world, 1000);
        expect_recovered(version);
        restart_all();
        expect_recovered(version);
        reshard(5);
        expect_recovered(version);
        /* Real time gets to the evicted ids, which the new shards must refuse as well. */
        shift_all(DAY_MS);
        root_run_for(&world, 500);
        for (int i = 0; i < KEYS; i++) {
            EXPECT(increment(i, (int64_t)WORLD_WALL_MS + DAY_MS).kind == REPLY_ERROR);
        }
        world_close(&world);
    }
}

TEST(a_replica_gets_the_rewind_with_a_snapshot)
{
    prepare(3, 1);
    world.options.log_keep_bytes = 1024;
    root_open(&world);
    make_leader(1);
    const int64_t version = go_a_day_ahead();
    world_crash(&world, 3, 0);
    const raft_index lacks =
        node_raft(world.places[1].node->groups, GROUP_FIRST)->log.last_index + 1;
    shift_all(0);
    root_run_for(&world, 1000);
    for (int i = 0;
         node_raft(world.places[1].node->groups, GROUP_FIRST)->log.start_index < lacks + 20; i++) {
        REQUIRE(i < PATIENCE_MS);
        (void)set_until("filler", 0, real_ms() + HOUR_MS);
    }
    root_start(&world, 3);
    make_leader(3);
    EXPECT(groups_replica(world.places[3].node->groups, GROUP_FIRST)->machine.time.rewound_by_ms >
           DAY_MS);
    expect_recovered(version);
    world_close(&world);
}

TEST(a_leader_whose_machine_was_suspended_does_not_rewind)
{
    prepare(3, 1);
    root_open(&world);
    make_leader(1);
    /* Both its clocks have lost an hour, so its samples agree with its wall clock. */
    world.places[2].wall_ahead_ms = HOUR_MS;
    world.places[3].wall_ahead_ms = HOUR_MS;
    struct replica *replica = groups_replica(world.places[1].node->groups, GROUP_FIRST);
    hlc_observe(&replica->clock, hlc_from_ms((uint64_t)(real_ms() + HOUR_MS)));
    (void)set_until("k", 0, real_ms() + DAY_MS);
    root_run_for(&world, 1000);
    EXPECT(replica->machine.time.rewound_by_ms == 0);
    world_close(&world);
}
