/* Expired values are freed while a disk is short of space and the stable time stands still. */
#include "base/err.h"
#include "core/cluster/version.h"
#include "db/machine/versions.h"
#include "harness/fake_disk.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/context/change_page.h"
#include "node/leaderless/conflicts.h"
#include "node/leaderless/shards.h"
#include "node/raft/groups.h"

#define VALUE_SIZE 1000
#define TTL_MS     3000
#define FREED_MS   (TTL_MS + 8000)

static struct fake_disk disk;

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

static bool stores_value(node_id at, const char *key)
{
    struct machine *machine = &groups_leaderless(loose_node(at)->groups, loose_shard())->machine;
    struct stored_version stored;
    REQUIRE(stored_read(machine, bytes_of_text(key), &stored) == Q_OK);
    const bool stores = stored.record.value.size >= VALUE_SIZE;
    stored_release(machine, &stored);
    return stores;
}

static void fall_below_reserve(node_id at)
{
    disk = (struct fake_disk){.usage = {.free = 3 << 20, .reserve = 4 << 20, .floor = 2 << 20}};
    const struct disk_probe probe = fake_disk_probe(&disk);
    node_watch_disk(loose_node(at)->groups, &probe);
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

/* In such a shard every SET is stored as a merged value. */
TEST(expired_values_are_freed_in_a_shard_with_a_set_too)
{
    loose_open(3, 3, 1);
    REQUIRE(loose_run(1, OP_SADD, LEVEL_ALL, "tags", "red")->integer == 1);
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

static void stay_at_version_4(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->version_max = CLUSTER_VERSION_4;
}

TEST(no_value_is_freed_before_cluster_version_5)
{
    loose_open_tweaked(3, 3, stay_at_version_4);
    set_with_ttl(1, LEVEL_ALL, "k", TTL_MS);
    loose_cut_off(3, true);
    fall_below_reserve(1);
    root_run_for(&world, FREED_MS);
    EXPECT(stores_value(1, "k"));
    loose_close();
}

TEST_MAIN(CASE(an_expired_value_is_freed_and_a_later_write_on_another_replica_survives),
          CASE(expired_values_are_freed_in_a_shard_with_a_set_too),
          CASE(a_concurrent_increment_still_expires_with_a_value_that_was_freed),
          CASE(no_value_is_freed_before_cluster_version_5))
