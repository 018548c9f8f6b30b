/* Expired values are freed while a disk is short of space and the stable time stands still. */
#include "base/err.h"
#include "core/cluster/version.h"
#include "db/machine/versions.h"
#include "harness/fake_disk.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/context/change_page.h"
#include "node/groups/groups.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/links/peers.h"

#define VALUE_SIZE 1000
#define TTL_MS     3000
#define FREED_MS   (TTL_MS + 8000)
#define RESERVE    ((uint64_t)4 << 20)
#define FLOOR      ((uint64_t)2 << 20)

static struct fake_disk disks[WORLD_NODES_MAX + 1];

static void set_with_ttl(node_id at, enum level level, const char *key, int64_t ttl_ms)
{
    static const uint8_t value[VALUE_SIZE];
    const struct bytes args[] = {bytes_of_text(key), bytes_of(value, sizeof value)};
    const struct request request = {.op = OP_SET,
                                    .keyspace = loose,
                                    .level = level,
                                    .flags = REQUEST_EXPIRES,
                                    .a = ttl_ms,
                                    .args = args,
                                    .arg_count = 2};
    answer_ask(&world, at, &answer, request, 1000);
    root_run_for(&world, 100);
    REQUIRE(answer.count == 1);
}

static struct leaderless_replica *replica_at(node_id at)
{
    const struct node *node = loose_node(at);
    return groups_leaderless(node->groups, node_group_of_key(node->ctx, loose, bytes_of_text("k")));
}

static bool stores_value(node_id at, const char *key)
{
    const struct node *node = loose_node(at);
    const group_id shard = node_group_of_key(node->ctx, loose, bytes_of_text(key));
    struct machine *machine = &groups_leaderless(node->groups, shard)->machine;
    struct stored_version stored;
    REQUIRE(stored_read(machine, bytes_of_text(key), &stored) == Q_OK);
    const bool stores = stored.record.value.size >= VALUE_SIZE;
    stored_release(machine, &stored);
    return stores;
}

static void set_free_space(node_id at, uint64_t size)
{
    disks[at] = (struct fake_disk){.usage = {.free = size, .reserve = RESERVE, .floor = FLOOR}};
    const struct disk_probe probe = fake_disk_probe(&disks[at]);
    node_watch_disk(loose_node(at)->groups, &probe);
}

static void fall_below_reserve(node_id at)
{
    set_free_space(at, (RESERVE + FLOOR) / 2);
}

static struct change_page read_feed(node_id at, struct change_page before)
{
    uint8_t source[CHANGE_SOURCE_SIZE];
    const struct bytes args[] = {bytes_of_text("k"), change_source_encode(before.source, source)};
    const struct request request = {.op = OP_CHANGES,
                                    .keyspace = loose,
                                    .a = (int64_t)before.next,
                                    .b = 10,
                                    .args = args,
                                    .arg_count = 2};
    answer_ask(&world, at, &answer, request, 1000);
    root_run_for(&world, 100);
    struct change_page page;
    struct bytes error;
    REQUIRE(answer.count == 1 && change_page_read(buf_bytes(&answer.reply), &page, &error));
    return page;
}

/* Node 3 is cut off, and alone has a later write of "k2". */
static void expect_only_expired_values_freed(void **state_)
{
    set_with_ttl(1, LEVEL_ALL, "k", TTL_MS);
    set_with_ttl(1, LEVEL_ALL, "k2", TTL_MS);
    set_with_ttl(1, LEVEL_ALL, "lasting", 3600000);
    loose_cut_off(3, true);
    loose_set(3, LEVEL_ONE, "k2", "later");
    root_run_for(&world, FREED_MS);
    EXPECT(stores_value(1, "k") && stores_value(2, "k"));
    const struct change_page start = read_feed(1, (struct change_page){0});
    fall_below_reserve(2);
    root_run_for(&world, 3000);
    EXPECT(read_feed(1, start).count == 0);
    for (node_id at = 1; at <= 2; at++) {
        EXPECT(!stores_value(at, "k") && !stores_value(at, "k2") && stores_value(at, "lasting"));
        EXPECT(loose_holds(at, LEVEL_QUORUM, "k", NULL));
    }
    loose_cut_off(3, false);
    loose_settle();
    root_run_for(&world, 3000);
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(loose_holds(at, LEVEL_ONE, "k", NULL) && loose_holds(at, LEVEL_ONE, "k2", "later"));
        EXPECT(node_conflict_total(loose_node(at)->leaderless) == 0);
    }
    EXPECT(read_feed(1, start).count == 2); /* The later write, and the expiry of "k". */
}

TEST(an_expired_value_is_freed_and_a_later_write_on_another_replica_survives)
{
    loose_open(3, 3, 1);
    expect_only_expired_values_freed(state_);
    loose_close();
}

/* A string that replaces a set is stored as a merged value. */
TEST(expired_values_that_replaced_sets_are_freed_too)
{
    loose_open(3, 3, 1);
    REQUIRE(loose_run(1, OP_SADD, LEVEL_ALL, "k", "red")->integer == 1);
    REQUIRE(loose_run(1, OP_SADD, LEVEL_ALL, "k2", "red")->integer == 1);
    expect_only_expired_values_freed(state_);
    loose_close();
}

TEST(a_concurrent_increment_still_expires_with_a_value_that_was_freed)
{
    loose_open(3, 3, 1);
    loose_cut_off(3, true);
    set_with_ttl(1, LEVEL_QUORUM, "k", TTL_MS);
    REQUIRE(loose_run(3, OP_INCRBY, LEVEL_ONE, "k", NULL)->kind != REPLY_ERROR);
    fall_below_reserve(1);
    root_run_for(&world, FREED_MS);
    EXPECT(!stores_value(1, "k"));
    loose_cut_off(3, false);
    loose_settle();
    root_run_for(&world, 3000);
    EXPECT(loose_holds(1, LEVEL_ALL, "k", NULL) && loose_holds(3, LEVEL_ONE, "k", NULL));
    loose_close();
}

TEST(a_reader_of_a_freed_value_depends_on_what_its_writer_had_seen)
{
    loose_open(3, 3, 1);
    loose_cut_off(3, true);
    struct token writer = {0};
    answer.request.token = &writer;
    loose_set(2, LEVEL_CAUSAL, "cause", "1");
    const struct dot cause = answer.request.version;
    set_with_ttl(1, LEVEL_CAUSAL, "k", TTL_MS);
    fall_below_reserve(1);
    root_run_for(&world, FREED_MS);
    EXPECT(cause.origin == 2 && !stores_value(1, "k"));
    struct token reader = {0};
    answer.request.token = &reader;
    EXPECT(loose_holds(1, LEVEL_CAUSAL, "k", NULL));
    EXPECT(token_has(&reader, loose_shard(), cause));
    loose_close();
}

TEST(empty_copies_do_not_block_deletions_between_full_replicas)
{
    loose_open(3, 3, 1);
    set_with_ttl(1, LEVEL_ALL, "k", TTL_MS);
    loose_set(1, LEVEL_ALL, "k2", "lasting");
    loose_cut_off(3, true);
    set_free_space(1, FLOOR / 2);
    set_free_space(2, FLOOR / 2);
    root_run_for(&world, FREED_MS);
    EXPECT(!stores_value(1, "k") && !stores_value(2, "k"));
    EXPECT(loose_run(1, OP_DEL, LEVEL_QUORUM, "k2", NULL)->kind == REPLY_INTEGER);
    loose_close();
}

/* A node that hears the reports of a peer, but takes no streams from it. */
struct delay {
    node_id at;
    node_id from;
};

static void delay_until(const struct delay *delays, size_t count, uint64_t at_ms)
{
    for (size_t k = 0; k < count; k++) {
        delayed_writes_hide_until(links_peer(loose_node(delays[k].at)->links, delays[k].from),
                                  at_ms);
    }
}

static void run_with_delays(const struct delay *delays, size_t count, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        delay_until(delays, count, UINT64_MAX);
        root_step(&world);
    }
    delay_until(delays, count, 0);
}

/* Delays the writes of node 1. */
static void run_with_stream_delayed(uint64_t ms)
{
    static const struct delay delays[] = {{2, 1}, {3, 1}};
    run_with_delays(delays, 2, ms);
}

/* Node 1 misses a deletion. An increment follows it on node 2, which is then cut off. */
static void delete_and_increment(void)
{
    set_with_ttl(1, LEVEL_ALL, "counter", TTL_MS);
    for (node_id from = 2; from <= world.count; from++) {
        world.cut[from][1] = true;
    }
    REQUIRE(loose_run(3, OP_DEL, LEVEL_ONE, "counter", NULL)->integer == 1);
    loose_set(1, LEVEL_ONE, "k", "makes node 1 send heartbeats");
    root_run_for(&world, 1000);
    loose_cut_off(2, true);
    const struct bytes key = bytes_of_text("counter");
    const struct request increment = {.op = OP_INCRBY,
                                      .keyspace = loose,
                                      .level = LEVEL_ONE,
                                      .a = 7,
                                      .args = &key,
                                      .arg_count = 1};
    answer_ask(&world, 2, &answer, increment, 1000);
    answer_wait(&world, &answer);
    REQUIRE(answer.item.integer == 7);
}

/* The copy of node 1 is about to reach node 3, which has purged the tombstone. If it stored the
 * copy, the increment would expire with it. */
static void delay_copy_past_deletion(bool restarts)
{
    delete_and_increment();
    fall_below_reserve(1);
    run_with_stream_delayed(FREED_MS);
    REQUIRE(!stores_value(1, "counter"));
    if (restarts) {
        world_crash(&world, 1, SIZE_MAX);
        root_start(&world, 1);
    }
    world_cut(&world, 1, 3, false);
    run_with_stream_delayed(8000);
}

static void expect_increment_kept(void **state_)
{
    root_run_for(&world, 5000);
    loose_cut_off(2, false);
    root_run_for(&world, 5000);
    for (node_id at = 1; at <= world.count; at++) {
        EXPECT(loose_holds(at, LEVEL_ONE, "counter", "7"));
    }
    loose_close();
}

TEST(a_late_copy_does_not_hide_an_increment_that_followed_a_deletion)
{
    loose_open(3, 3, 1);
    delay_copy_past_deletion(false);
    expect_increment_kept(state_);
}

TEST(a_late_copy_hides_no_increment_after_a_restart_of_its_writer)
{
    loose_open(3, 3, 1);
    delay_copy_past_deletion(true);
    expect_increment_kept(state_);
}

/* After its restart, the writer does not know that node 3 lacks the copy. Node 3 learns the stable
 * time from node 4, and then receives the copy as a late read repair or stranded write. */
TEST(a_late_repair_hides_no_increment_after_the_copy_has_left_the_log_of_its_writer)
{
    static const struct delay relay = {3, 4};
    loose_open(5, 5, 1);
    delete_and_increment();
    world.cut[1][3] = world.cut[5][3] = world.cut[3][4] = true; /* No state transfer. */
    fall_below_reserve(1);
    run_with_delays(&relay, 1, FREED_MS);
    struct buf copy = {0};
    const struct leaderless_entry *last = leaderless_entry_at(replica_at(1), replica_at(1)->last);
    buf_append(&copy, payload_bytes(last->payload));
    REQUIRE(expired_values_is_empty_copy(buf_bytes(&copy)));
    for (int i = 0; i < 3; i++) {
        leaderless_log_trim(replica_at(1), 0); /* The first call asks for a flush. */
        run_with_delays(&relay, 1, 1500);
    }
    REQUIRE(replica_at(1)->released == replica_at(1)->last);
    world_crash(&world, 1, SIZE_MAX);
    root_start(&world, 1);
    world.cut[3][1] = world.cut[4][1] = world.cut[5][1] = false;
    run_with_delays(&relay, 1, 8000);
    REQUIRE(replica_at(3)->machine.meta.expiring_count == 0);
    REQUIRE(leaderless_replica_repair(replica_at(3), buf_bytes(&copy), NULL));
    buf_deinit(&copy);
    run_with_delays(&relay, 1, 100);
    loose_cut_off(3, false);
    loose_cut_off(2, true);
    expect_increment_kept(state_);
}

/* The successors have no V yet, and are sent the writes that their source applies meanwhile. */
TEST(a_late_copy_hides_no_increment_after_a_reshard)
{
    loose_open(3, 3, 1);
    delay_copy_past_deletion(false);
    set_free_space(1, 100 * RESERVE);
    run_with_stream_delayed(2000);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), loose);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 2;
    struct asked_change asked;
    root_ask(&world, 1, &asked, &command, 2000);
    run_with_stream_delayed(4000);
    REQUIRE(asked.count == 1 && replica_at(3)->successor != KEYSPACE_NONE);
    root_run_for(&world, 5000);
    loose_cut_off(2, false);
    root_run_for(&world, 15000);
    REQUIRE(cluster_map_keyspace(root_map(&world), loose)->shard_count == 2);
    expect_increment_kept(state_);
}

/* Node 3 has purged the string, so it refuses the copy that a read writes back. */
TEST(a_copy_of_a_purged_string_neither_blocks_reads_nor_repeats_the_expiry)
{
    loose_open(3, 3, 1);
    set_with_ttl(1, LEVEL_ALL, "k", TTL_MS);
    const struct dot written = answer.request.version;
    const struct change_page start = read_feed(3, (struct change_page){0});
    const struct change_page start_of_writer = read_feed(1, (struct change_page){0});
    static const struct delay delays[] = {{1, 2}, {1, 3}, {2, 1}, {3, 1}};
    run_with_delays(delays, 2, TTL_MS + 1000);
    fall_below_reserve(1);
    run_with_delays(delays, 4, 1500); /* Too short for the others to write copies. */
    set_free_space(1, 100 * RESERVE);
    REQUIRE(!stores_value(1, "k"));
    run_with_stream_delayed(3000);
    REQUIRE(replica_at(3)->machine.meta.expiring_count == 0);
    const struct bytes key = bytes_of_text("k");
    const struct request get = {
        .op = OP_GET, .keyspace = loose, .level = LEVEL_ALL, .args = &key, .arg_count = 1};
    answer_ask(&world, 3, &answer, get, 1000);
    run_with_stream_delayed(2000);
    EXPECT(answer.count == 1 && answer.item.kind == REPLY_NIL);
    root_run_for(&world, 5000);
    EXPECT(read_feed(3, start).count == 1);
    const struct change_page page = read_feed(1, start_of_writer);
    struct reader events = reader_of(page.events);
    struct change_event change;
    REQUIRE(page.count == 1 && change_event_read(&events, &change));
    EXPECT(dot_compare(change.version, written) == 0);
    loose_close();
}
