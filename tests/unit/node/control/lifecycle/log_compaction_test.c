/* node/raft: the log does not grow past what is to be kept of it. */
#include "harness/fake_disk.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/control/lifecycle/private.h"
#include "node/groups/disk_space.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>
#include <string.h>

#define KEEP 4096

/* Three nodes that keep KEEP bytes of their logs. */
static void open_keeping_little(struct world *world)
{
    world_open(world, 3);
    world->options.log_keep_bytes = KEEP;
    for (node_id id = 1; id <= 3; id++) {
        world_crash(world, id, 0);
        world_start(world, id);
    }
}

static raft_index first_index(const struct world *world, node_id id)
{
    struct node_status status;
    node_status(world->places[id].node, &status);
    return status.first_index;
}

static uint64_t log_bytes(const struct world *world, node_id id)
{
    return node_raft(world->places[id].node->groups, GROUP_FIRST)->log.bytes;
}

/* Writes a value of `size` bytes and waits for the answer. */
static void write_value_at(struct world *world, node_id id, size_t size)
{
    static char value[2 * KEEP + 1];
    REQUIRE(size < sizeof value);
    memset(value, 'v', size);
    value[size] = '\0';
    struct answer answer = {0};
    answer_set(world, id, &answer, "key", value);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind == REPLY_STATUS);
    answer_deinit(&answer);
}

static void write_value(struct world *world, size_t size)
{
    write_value_at(world, world_settle(world), size);
}

/* Of another shard than the values, if there are two. */
static void write_small(struct world *world)
{
    struct answer answer = {0};
    answer_set(world, 1, &answer, "k", "");
    answer_wait(world, &answer);
    answer_deinit(&answer);
}

static void watch_disk(struct world *world, node_id id, struct disk_usage reported)
{
    static struct fake_disk disk;
    struct disk_probe probe = fake_disk_probe(&disk);
    probe.log_shrink_min = KEEP;
    probe.idle_after_ms = 2000;
    disk.usage = reported;
    node_watch_disk(world->places[id].node->groups, &probe);
}

TEST(the_log_is_cut_off_while_writes_go_on)
{
    struct world world;
    open_keeping_little(&world);
    for (int i = 0; i < 200; i++) {
        write_value(&world, 500);
        world_run_for(&world, 50);
        EXPECT(log_bytes(&world, world_leader(&world)) < 4 * (uint64_t)KEEP);
    }
    EXPECT(first_index(&world, world_leader(&world)) > 150);
    world_close(&world);
}

/* Starts one node that reports `data` bytes of files, and returns its log's peak under writes. */
static uint64_t peak_log_bytes(struct world *world, uint64_t data, uint64_t log_memory_max)
{
    world_prepare(world, 1);
    world->options.log_keep_bytes = KEEP;
    world->options.log_memory_max = log_memory_max;
    world_start(world, 1);
    watch_disk(world, 1, (struct disk_usage){.free = UINT64_MAX / 2, .data = data});
    uint64_t peak = 0;
    for (int i = 0; i < 100; i++) {
        write_value(world, 200);
        world_run_for(world, 100);
        peak = log_bytes(world, 1) > peak ? log_bytes(world, 1) : peak;
    }
    return peak;
}

TEST(a_node_with_much_data_defers_its_flush_until_the_log_is_long_or_it_is_idle)
{
    struct world world;
    const uint64_t peak = peak_log_bytes(&world, UINT32_MAX, 0);
    EXPECT(peak > (uint64_t)KEEP * 5 / 2 && peak < (uint64_t)KEEP * 7 / 2);
    while (log_bytes(&world, 1) <= KEEP) {
        write_value(&world, 200);
    }
    world_run_for(&world, 5000);
    EXPECT(log_bytes(&world, 1) <= KEEP);
    world_close(&world);
}

TEST(a_node_with_little_data_or_memory_flushes_sooner)
{
    struct world world;
    EXPECT(peak_log_bytes(&world, KEEP / 8, 0) < (uint64_t)KEEP * 3 / 2);
    world_close(&world);
    EXPECT(peak_log_bytes(&world, UINT32_MAX, (uint64_t)KEEP * 4) < (uint64_t)KEEP * 2);
    EXPECT(world.places[1].node->ctx->counters.log_memory_stalls == 0);
    world_close(&world);
}

/* Dozens of segments are filled between two looks, each with something of a shard that has little:
 * they are given back together. */
TEST(the_disk_is_given_back_as_fast_as_it_is_filled)
{
    enum { SEGMENT = 16384, SEGMENTS_MAX = 10 };
    struct world world;
    world_prepare(&world, 1);
    world.options.log_keep_bytes = KEEP;
    world.options.wal_segment_size = SEGMENT;
    world.options.shard_count = 2;
    world_start(&world, 1);
    for (int i = 0; i < 300; i++) {
        write_value(&world, (size_t)2 * KEEP);
        write_small(&world);
    }
    world_run_for(&world, 300);
    write_small(&world); /* With which the log is cut off. */
    EXPECT(wal_stats(world.places[1].node->ctx->wal).disk_bytes <=
           (uint64_t)SEGMENTS_MAX * SEGMENT);
    world_close(&world);
}

/* A key of that group. */
static void find_key(const struct world *world, group_id group, char out_key[16])
{
    const struct node_context *ctx = world->places[1].node->ctx;
    unsigned number = 0;
    do {
        REQUIRE(number < 1000);
        (void)snprintf(out_key, 16, "key%u", number++);
    } while (node_group_of_key(ctx, KEYSPACE_NONE, bytes_of_text(out_key)) != group);
}

/* Three shards have two replicas each. The leader of the first loses its follower, and goes on
 * writing to the shard that it shares with the third node. */
static void write_beside_a_stuck_shard(void **state_, bool is_disk_short)
{
    enum { SEGMENT = 16384, SEGMENTS_MAX = 10 };
    struct world world;
    world_prepare(&world, 3);
    world.options.log_keep_bytes = is_disk_short ? LOG_KEEP_BYTES : KEEP;
    world.options.wal_segment_size = SEGMENT;
    world.options.shard_count = 3;
    world.options.replication = 2;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 3000);
    const struct cluster_map *map = node_map(world.places[1].node->ctx);
    const node_id *pair = cluster_map_shard(map, GROUP_FIRST)->replicas.nodes;
    const node_id leader = node_raft(world.places[pair[0]].node->groups, GROUP_FIRST)->leader;
    const node_id lost = leader == pair[0] ? pair[1] : pair[0];
    group_id other = GROUP_FIRST;
    while (cluster_members_have(&cluster_map_shard(map, other)->replicas, lost)) {
        other++;
    }
    char stuck_key[16];
    char other_key[16];
    find_key(&world, GROUP_FIRST, stuck_key);
    find_key(&world, other, other_key);
    if (is_disk_short) {
        watch_disk(&world, leader,
                   (struct disk_usage){.free = (uint64_t)4 * SEGMENT, .reserve = 1});
    }

    world_crash(&world, lost, 0);
    struct answer stuck[2] = {0};
    answer_set(&world, leader, &stuck[0], stuck_key, "first");
    answer_set(&world, leader, &stuck[1], stuck_key, "last");
    char value[KEEP];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (int i = 0; i < 300; i++) {
        struct answer answer = {0};
        answer_set(&world, leader, &answer, other_key, value);
        answer_wait(&world, &answer);
        REQUIRE(answer.item.kind == REPLY_STATUS);
        answer_deinit(&answer);
        world_run_for(&world, 50);
    }
    EXPECT(wal_stats(world.places[leader].node->ctx->wal).disk_bytes <=
           (uint64_t)SEGMENTS_MAX * SEGMENT);
    for (size_t i = 0; i < 2; i++) {
        answer_wait(&world, &stuck[i]);
        answer_deinit(&stuck[i]);
    }

    /* The longer log wins the election, so its entries are committed after all. */
    world_crash(&world, leader, 0);
    world_start(&world, leader);
    world_start(&world, lost);
    world_run_for(&world, 5000);
    struct answer read = {0};
    answer_get(&world, leader, &read, stuck_key);
    answer_wait(&world, &read);
    EXPECT(answer_starts(&read, "last"));
    answer_deinit(&read);
    world_close(&world);
}

TEST(a_shard_without_a_majority_keeps_its_entries_and_not_the_disk)
{
    write_beside_a_stuck_shard(state_, false);
}

TEST(a_shard_without_a_majority_does_not_keep_a_short_disk_from_being_freed)
{
    write_beside_a_stuck_shard(state_, true);
}

/* The entry is larger than the size that the log is to shrink to, so no rewrite reaches that. */
TEST(uncommitted_entries_are_not_rewritten_again_and_again_on_a_short_disk)
{
    struct world world;
    world_prepare(&world, 2);
    world.options.wal_segment_size = (uint64_t)16 * KEEP;
    world_start(&world, 1);
    world_start(&world, 2);
    const node_id leader = world_settle(&world);
    world_crash(&world, 3 - leader, 0);
    char value[2 * KEEP] = "";
    memset(value, 'v', sizeof value - 1);
    struct answer answer = {0};
    answer_set(&world, leader, &answer, "key", value);
    answer_wait(&world, &answer);
    answer_deinit(&answer);
    REQUIRE(log_bytes(&world, leader) > sizeof value);
    watch_disk(&world, leader, (struct disk_usage){.free = 1 << 20, .reserve = 1 << 20});
    world_run_for(&world, 2000);
    const struct wal *wal = world.places[leader].node->ctx->wal;
    const wal_lsn appended = wal_appended(wal);
    world_run_for(&world, 2000);
    EXPECT(wal_appended(wal) - appended < sizeof value);
    world_close(&world);
}

/* What holds the log back then is an entry that is not committed, not state that is not flushed: a
 * flush changes nothing. Later ones must not be taken for still under way. */
TEST(a_large_entry_that_waits_for_its_commit_does_not_stop_compaction_for_good)
{
    struct world world;
    open_keeping_little(&world);
    for (int i = 0; i < 20; i++) {
        write_value(&world, 500);
    }
    world_run_for(&world, 1000);
    const node_id leader = world_settle(&world);
    for (node_id id = 1; id <= 3; id++) {
        if (id != leader) {
            world_cut(&world, leader, id, true);
        }
    }
    char value[2 * KEEP];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    struct answer answer = {0};
    answer_set(&world, leader, &answer, "key", value);
    world_run_for(&world, 250); /* Some looks at the log, and less than an election timeout. */
    EXPECT(answer.count == 0);
    EXPECT(log_bytes(&world, leader) > KEEP);
    for (node_id id = 1; id <= 3; id++) {
        if (id != leader) {
            world_cut(&world, leader, id, false);
        }
    }
    answer_wait(&world, &answer);
    answer_deinit(&answer);
    for (int i = 0; i < 100; i++) {
        write_value(&world, 500);
    }
    world_run_for(&world, 1000);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(log_bytes(&world, id) < 4 * (uint64_t)KEEP);
    }
    world_close(&world);
}

static const struct engine_ops *real_ops;
static bool flushes_hang;

static int flush_unless_hanging(struct engine *engine, bool wait)
{
    REQUIRE(!wait);
    return flushes_hang ? Q_EBUSY : real_ops->flush(engine, false);
}

TEST(at_the_memory_limit_writes_wait_for_the_flush_and_the_event_loop_does_not)
{
    struct world world;
    (void)peak_log_bytes(&world, 0, (uint64_t)KEEP * 4);
    struct engine *engine = world.places[1].engine;
    real_ops = engine->ops;
    struct engine_ops ops = *real_ops;
    ops.flush = flush_unless_hanging;
    engine->ops = &ops;
    flushes_hang = true;
    const struct node_context *ctx = world.places[1].node->ctx;
    for (int i = 0; i < 100 && !ctx->log_awaits_flush; i++) {
        struct answer answer = {0};
        answer_set(&world, 1, &answer, "key", "value");
        world_run_for(&world, 20);
        if (ctx->log_awaits_flush) {
            world_run_for(&world, 2000);
            EXPECT(answer.count == 0);
            flushes_hang = false;
            world_run_for(&world, 100);
        }
        EXPECT(answer_starts(&answer, "OK") && ctx->log_memory <= (uint64_t)KEEP * 4);
        answer_deinit(&answer);
    }
    EXPECT(!flushes_hang && ctx->counters.log_memory_stalls == 1);
    engine->ops = real_ops;
    world_close(&world);
}
