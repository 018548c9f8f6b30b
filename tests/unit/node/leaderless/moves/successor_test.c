/* Reshards of leaderless keyspaces under heavy writes, and a recovery during one. */
#include "base/min_max.h"
#include "db/machine/versions.h"
#include "harness/fake_disk.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"
#include "node/background/bulk_scan.h"
#include "node/leaderless/repair/page_reader.h"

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

/* The first shards are due for another request before the last have had one. */
TEST(a_reshard_from_many_shards_ends)
{
    loose_open(3, 1, 60);
    loose_set(1, LEVEL_ALL, "k", "value");
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = 2;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 8000);
    EXPECT(keyspace()->shard_count == 2);
    EXPECT(loose_holds(1, LEVEL_ALL, "k", "value"));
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

static void begin_reshard(uint16_t shard_count)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = shard_count;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
}

/* Returns the steps of the world that the write has taken. Every tenth step has a sync. */
static uint64_t write_with_slow_syncs(node_id at)
{
    const struct bytes args[] = {bytes_of_text("0"), bytes_of_text("value")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_CAUSAL, .keyspace = loose, .args = args, .arg_count = 2};
    const uint64_t began_ms = world.now_ms;
    answer_ask(&world, at, &answer, request, 1000);
    while (answer.count == 0) {
        for (node_id id = 1; id <= 3; id++) {
            world.places[id].disk_holds = world.now_ms % 10 != 0;
        }
        root_step(&world);
    }
    REQUIRE(answer.item.kind == REPLY_STATUS);
    return world.now_ms - began_ms;
}

/* The retry timer of parked requests would add up to 50 steps. */
TEST(writes_pause_for_only_a_few_syncs_at_the_takeover)
{
    for (node_id at = 1; at <= 3; at++) {
        loose_open(3, 3, 1);
        loose_set(at, LEVEL_ALL, "0", "the clocks are set");
        begin_reshard(2);
        uint64_t longest = 0;
        for (int i = 0, after = 0; after < 10; i++) {
            REQUIRE(i < 10000);
            longest = max_u64(longest, write_with_slow_syncs(at));
            after += keyspace()->shard_count == 2;
        }
        print_message("# node %u: %llu steps\n", at, (unsigned long long)longest);
        EXPECT(longest <= 70);
        loose_close();
    }
}

/* Runs until node 1 sees the seal set or lifted. Returns the milliseconds that this has taken. */
static uint64_t await_seal(bool is_sealed)
{
    for (const uint64_t began_ms = world.now_ms;; root_step(&world)) {
        const struct cluster_keyspace *successor =
            cluster_map_successor(node_map(loose_node(1)->ctx), loose);
        REQUIRE(successor != NULL && world.now_ms < began_ms + 100000);
        if ((successor->sealed != 0) == is_sealed) {
            return world.now_ms - began_ms;
        }
    }
}

TEST(a_reshard_ends_soon_after_faults_that_lifted_many_seals)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "value");
    begin_reshard(2);
    root_step(&world);
    uint64_t rested_ms = 0;
    for (int i = 0; i < 6; i++) {
        rested_ms = await_seal(true);
        loose_cut_off(3, true);
        (void)await_seal(false);
        loose_cut_off(3, false);
    }
    EXPECT(rested_ms >= 15000); /* Writes are not paused again and again. */
    root_run_for(&world, 20000);
    EXPECT(keyspace()->shard_count == 2);
    EXPECT(loose_holds(1, LEVEL_ALL, "k", "value"));
    loose_close();
}

static uint64_t slices_during_writes(uint64_t ms)
{
    const uint64_t before = bulk_scans_totals(loose_node(1)->ctx).slices;
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        loose_set(1, LEVEL_ONE, "0", "value");
    }
    return bulk_scans_totals(loose_node(1)->ctx).slices - before;
}

TEST(beside_clients_a_reshard_waits_for_compactions_but_ends)
{
    static struct fake_disk disk = {.usage.free = UINT32_MAX, .compactions_are_behind = true};
    const struct disk_probe probe = fake_disk_probe(&disk);
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "0", "the clocks are set");
    for (int i = 0; i < KEYS; i++) {
        loose_set(1, LEVEL_ONE, key_of(i), "value");
    }
    loose_node(1)->ctx->options.reshard_pace = 50;
    node_watch_disk(loose_node(1)->groups, &probe);
    begin_reshard(2);
    EXPECT(slices_during_writes(3000) <= 2); /* The first key for each successor. */
    EXPECT(keyspace()->shard_count == 1);
    (void)slices_during_writes(9000);
    EXPECT(keyspace()->shard_count == 2);
    loose_close();
}

/* Writes the next keys, all in one step of the world. */
static void write_together(int *number)
{
    static struct answer answers[10];
    for (size_t i = 0; i < 10; i++) {
        const struct bytes args[] = {bytes_of_text(key_of((*number)++)), bytes_of_text("value")};
        const struct request request = {
            .op = OP_SET, .level = LEVEL_ONE, .keyspace = loose, .args = args, .arg_count = 2};
        answer_ask(&world, 1, &answers[i], request, 1000);
    }
    while (answers[9].count == 0) {
        root_step(&world);
    }
}

TEST(a_resting_reshard_passes_many_writes_on_in_small_pages)
{
    static struct fake_disk disk = {.usage.free = UINT32_MAX};
    const struct disk_probe probe = fake_disk_probe(&disk);
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "0", "the clocks are set");
    int number = 0;
    while (number < KEYS) {
        write_together(&number);
    }
    loose_node(1)->ctx->options.reshard_pace = 50;
    node_watch_disk(loose_node(1)->groups, &probe);
    page_set_keys_max(loose_node(1)->leaderless, 10);
    begin_reshard(2);
    while (bulk_scans_totals(loose_node(1)->ctx).slices < 8) {
        REQUIRE(number < 100000);
        write_together(&number);
    }
    disk.compactions_are_behind = true;
    const struct leaderless_replica *old = groups_leaderless(loose_node(1)->groups, loose_shard());
    const struct leaderless_replica *successor =
        groups_leaderless(loose_node(1)->groups, successor_of(old, 0));
    size_t page_count = 0;
    for (const uint64_t until_ms = world.now_ms + 1000; world.now_ms < until_ms;) {
        const raft_index last = successor->last;
        write_together(&number);
        page_count += successor->last > last;
    }
    print_message("# %zu pages in a second\n", page_count);
    EXPECT(page_count > 40 && keyspace()->shard_count == 1);
    loose_close();
}

/* The node's replica of the successor's shard for the key, if that has been filled. */
static struct leaderless_replica *filled_replica(node_id id, int number)
{
    const struct node *node = loose_node(id);
    const struct cluster_keyspace *successor = cluster_map_successor(node_map(node->ctx), loose);
    if (successor == NULL) {
        return NULL;
    }
    struct leaderless_replica *replica =
        groups_leaderless(node->groups, view_group_of_key(&node->ctx->view, successor->id,
                                                          bytes_of_text(key_of(number))));
    return replica != NULL && replica->life.filled != 0 ? replica : NULL;
}

/* Finds a key for each of two filled shards of the node. */
static bool find_filled_keys(node_id id, int out_numbers[2])
{
    size_t count = 0;
    for (int i = 0; i < KEYS && count < 2; i++) {
        const struct leaderless_replica *replica = filled_replica(id, i);
        if (replica != NULL && (count == 0 || replica != filled_replica(id, out_numbers[0]))) {
            out_numbers[count++] = i;
        }
    }
    return count == 2;
}

TEST(a_lone_survivor_of_a_sealed_reshard_serves_its_filled_shard_and_its_unfilled_one)
{
    loose_open(3, 1, 1);
    for (int i = 0; i < KEYS; i++) {
        loose_set(1, LEVEL_ALL, key_of(i), "old");
    }
    const node_id survivor =
        cluster_map_shard(root_map(&world), loose_shard())->replicas.nodes[0] % 3 + 1;
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = 6;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    int numbers[2];
    for (int i = 0; i < 10000 && !find_filled_keys(survivor, numbers); i++) {
        root_step(&world);
    }
    REQUIRE(find_filled_keys(survivor, numbers));
    loose_cut_off(survivor, true);
    struct leaderless_replica *unfilled = filled_replica(survivor, numbers[1]);
    unfilled->life.filled = 0;
    leaderless_save_state(unfilled);
    leaderless_replica_touch(unfilled);
    world_run_for(&world, 200);
    for (node_id id = 1; id <= 3; id++) {
        world_crash(&world, id, 0);
    }
    struct rescue_case rescue;
    rescue_case_open(&rescue, &world, &survivor, 1);
    rescue_case_apply(&rescue, &world, survivor);
    rescue_case_close(&rescue);
    root_start(&world, survivor);
    world_run_for(&world, 4000);
    EXPECT(loose_holds(survivor, LEVEL_ALL, key_of(numbers[0]), "old"));
    for (int i = 0; i < KEYS; i++) {
        loose_set(survivor, LEVEL_ALL, key_of(i), "new");
    }
    loose_close();
}
