/* Reshards of leaderless keyspaces under heavy writes. */
#include "db/machine/versions.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/background/bulk_scan.h"

#include <stdio.h>

#define KEYS       200
#define VALUE_SIZE 24000

static void allow_large(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->log_keep_bytes = 16 << 20;
    options->value_size_max = VALUE_SIZE;
    options->checksum_every_ms = 0;
}

static const struct cluster_keyspace *keyspace(void)
{
    return cluster_map_keyspace(root_map(&world), loose);
}

static const char *key_of(int number)
{
    static char key[16];
    (void)snprintf(key, sizeof key, "%d", number % KEYS);
    return key;
}

static const char *value_of(int number)
{
    static char value[VALUE_SIZE + 1];
    (void)snprintf(value, sizeof value, "%0*d", VALUE_SIZE, number);
    return value;
}

static void write_range(int from, int to)
{
    for (int i = from; i < to; i++) {
        loose_set(1, LEVEL_ONE, key_of(i), value_of(i));
    }
}

/* Node 3 is cut off, so the successors are filled but cannot take over. Returns the old copy. */
static struct leaderless_replica *open_resharding(uint16_t shard_count)
{
    loose_open_tweaked(3, 3, allow_large);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.value_size_max = VALUE_SIZE;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    loose_set(1, LEVEL_ALL, "0", "the clocks are set");
    write_range(0, KEYS);
    loose_cut_off(3, true);
    root_run_for(&world, 2000);
    command.kind = CLUSTER_COMMAND_RESHARD;
    command.made_for = keyspace()->changed;
    command.keyspace.shard_count = shard_count;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 2000);
    return groups_leaderless(loose_node(1)->groups, loose_shard());
}

static group_id successor_of(const struct leaderless_replica *old, int number)
{
    return view_group_of_key(&old->ctx->view, old->successor, bytes_of_text(key_of(number)));
}

static bool successor_holds(const struct leaderless_replica *old, int number)
{
    struct machine *machine =
        &groups_leaderless(old->shards->groups, successor_of(old, number))->machine;
    struct stored_version stored;
    REQUIRE(stored_read(machine, bytes_of_text(key_of(number)), &stored) == Q_OK);
    const bool holds = bytes_equal(stored.record.value, bytes_of_text(value_of(number)));
    stored_release(machine, &stored);
    return holds;
}

TEST(successors_keep_up_with_many_pages_of_writes)
{
    const struct leaderless_replica *old = open_resharding(2);
    write_range(KEYS, 3 * KEYS);
    root_run_for(&world, 300);
    for (int i = 2 * KEYS; i < 3 * KEYS; i++) {
        REQUIRE(successor_holds(old, i));
    }
    loose_cut_off(3, false);
    root_run_for(&world, 8000);
    EXPECT(keyspace()->shard_count == 2);
    loose_close();
}

TEST(a_successor_returns_to_the_replica_on_its_node_when_that_answers_again)
{
    struct leaderless_replica *old = open_resharding(2);
    const keyspace_id successor = old->successor;
    old->successor = KEYSPACE_NONE; /* It is silent, as during a resync. */
    root_run_for(&world, 15000);    /* Until node 2 is asked. */
    old->successor = successor;
    root_run_for(&world, 1000);
    loose_cut_off(2, true);
    write_range(KEYS, KEYS + 10);
    root_run_for(&world, 300);
    for (int i = KEYS; i < KEYS + 10; i++) {
        EXPECT(successor_holds(old, i));
    }
    loose_close();
}

TEST(a_successor_reads_only_its_own_slots)
{
    struct leaderless_replica *old = open_resharding(8);
    for (int i = 0; i < KEYS; i++) {
        REQUIRE(successor_holds(old, i));
    }
    /* A page has 11 keys, and each successor's last one may be short. */
    const uint64_t slices = bulk_scans_totals(old->ctx).slices;
    EXPECT(slices >= KEYS / 11 && slices < KEYS / 3);
    loose_close();
}

TEST_MAIN(CASE(successors_keep_up_with_many_pages_of_writes),
          CASE(a_successor_returns_to_the_replica_on_its_node_when_that_answers_again),
          CASE(a_successor_reads_only_its_own_slots))
