/* Another number of shards while clients read and write: keys are where they are to be afterwards,
 * none is lost or there twice, and whoever asks meanwhile gets an answer. */
#include "base/err.h"
#include "harness/fake_disk.h"
#include "harness/held_slices.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/groups/disk_space.h"

#include <stdio.h>

#define KEYS        120
#define PATIENCE_MS 60000

static struct world world;

static void open_world(size_t nodes)
{
    world_prepare(&world, nodes);
    world.options.shard_count = 2;
    world.options.purge_max = 3; /* What has gone is deleted by several entries. */
    root_open(&world);
}

static const struct cluster_keyspace *keyspace(keyspace_id id)
{
    return cluster_map_keyspace(root_map(&world), id);
}

static keyspace_id create_of(enum cluster_placement placement, uint16_t shards, size_t replication)
{
    uint8_t splits[64];
    struct writer w = writer_of(splits, sizeof splits);
    for (uint16_t i = 1; i < shards && placement == CLUSTER_PLACEMENT_RANGES; i++) {
        const uint8_t split[] = {'k', (uint8_t)('0' + 9 * i / shards)};
        REQUIRE(cluster_command_add_split(&w, bytes_of(split, sizeof split)));
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = root_map(&world)->version,
        .keyspace = {.number = 7,
                     .engine = CLUSTER_ENGINE_RAFT,
                     .placement = placement,
                     .level = CLUSTER_LEVEL_LINEARIZABLE,
                     .floor = CLUSTER_LEVEL_LOCAL,
                     .replication = (uint8_t)replication,
                     .shard_count = shards,
                     .virtual_nodes = placement == CLUSTER_PLACEMENT_RING ? 8 : 0,
                     .value_size_max = 1024},
        .splits = bytes_of(splits, writer_size(&w))};
    REQUIRE(cluster_name_set(&command.keyspace.name, bytes_of_text("other")) == Q_OK);
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    const keyspace_id id =
        cluster_map_keyspace_by_name(root_map(&world), bytes_of_text("other"))->id;
    for (node_id node = 1; node <= world.count; node++) {
        for (int i = 0; i < PATIENCE_MS && node_keyspace(world.places[node].node->ctx, id) == NULL;
             i++) {
            world_step(&world);
        }
    }
    return id;
}

static keyspace_id create(enum cluster_placement placement, uint16_t shards)
{
    return create_of(placement, shards, world.count);
}

static void ask_for(keyspace_id id, uint16_t shards, struct bytes splits)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = keyspace(id)->changed,
                                      .keyspace = *keyspace(id),
                                      .splits = splits};
    command.keyspace.shard_count = shards;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
}

static bool is_over(keyspace_id id)
{
    for (node_id node = 1; node <= world.count; node++) {
        const struct node *at = world.places[node].node;
        if (at != NULL && (node_keyspace(at->ctx, id)->next_count > 0 ||
                           node_map(at->ctx)->version < root_map(&world)->version)) {
            return false;
        }
    }
    return true;
}

static void wait_until_over(keyspace_id id)
{
    for (int i = 0; i < PATIENCE_MS && !is_over(id); i++) {
        world_step(&world);
    }
    REQUIRE(is_over(id));
}

static void name_key(char out[16], int i)
{
    (void)snprintf(out, 16, "k%d", i);
}

static struct reply_item run(node_id at, struct answer *answer, struct request request)
{
    answer_ask(&world, at, answer, request, 10000);
    answer_wait(&world, answer);
    return answer->item;
}

static void fill(keyspace_id id)
{
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        name_key(key, i);
        const struct bytes args[] = {bytes_of_text(key), bytes_of_text(key)};
        struct answer answer = {0};
        const enum op op = i % 3 == 0 ? OP_RPUSH : i % 3 == 1 ? OP_SADD : OP_SET;
        const struct request request = {.op = op, .keyspace = id, .args = args, .arg_count = 2};
        REQUIRE(run(1, &answer, request).kind != REPLY_ERROR);
        answer_deinit(&answer);
    }
}

/* Every key has its value, through any node, and the shards count as many as there are. */
static void look_at_all(keyspace_id id)
{
    struct answer answer = {0};
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        name_key(key, i);
        const struct bytes arg = bytes_of_text(key);
        const bool is_list = i % 3 < 2; /* Or a set. */
        const struct request request = {.op = i % 3 == 0 ? OP_LRANGE
                                              : is_list  ? OP_SMEMBERS
                                                         : OP_GET,
                                        .keyspace = id,
                                        .b = is_list ? -1 : 0,
                                        .args = &arg,
                                        .arg_count = 1};
        answer_deinit(&answer);
        answer = (struct answer){0};
        struct reply_item item = run((node_id)(i % (int)world.count) + 1, &answer, request);
        struct reader r = reader_of(buf_bytes(&answer.reply));
        REQUIRE(reply_read(&r, &item));
        REQUIRE(!is_list || (item.integer == 1 && reply_read(&r, &item)));
        REQUIRE(item.kind == REPLY_BULK && bytes_equal(item.bytes, arg));
    }
    answer_deinit(&answer);
    answer = (struct answer){0};
    REQUIRE(run(1, &answer, (struct request){.op = OP_DBSIZE, .keyspace = id}).integer == KEYS);
    answer_deinit(&answer);
}

/* Up, down, and up again; the last time somebody who leads goes away. */
static void reshard_all_ways(enum cluster_placement placement)
{
    open_world(3);
    const keyspace_id id = create(placement, 3);
    fill(id);
    uint8_t memory[64];
    struct writer w = writer_of(memory, sizeof memory);
    const bool has_ranges = placement == CLUSTER_PLACEMENT_RANGES;
    REQUIRE(!has_ranges || (cluster_command_add_split(&w, bytes_of_text("k2")) &&
                            cluster_command_add_split(&w, bytes_of_text("k55"))));
    const struct bytes splits = bytes_of(memory, writer_size(&w));
    ask_for(id, 5, splits);
    wait_until_over(id);
    REQUIRE(keyspace(id)->shard_count == 5);
    look_at_all(id);
    ask_for(id, 2, (struct bytes){0});
    wait_until_over(id);
    look_at_all(id);
    world_close(&world);
}

TEST(a_reshard_waits_for_compactions_but_not_for_ever)
{
    for (int lasts = 0; lasts < 2; lasts++) {
        open_world(1);
        const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 1);
        fill(id);
        struct fake_disk disk = {.usage.free = UINT32_MAX};
        const struct disk_probe probe = fake_disk_probe(&disk);
        node_watch_disk(world.places[1].node->groups, &probe);
        disk.compactions_are_behind = true;
        ask_for(id, 2, (struct bytes){0});
        world_run_for(&world, 4000);
        EXPECT(!is_over(id));
        disk.compactions_are_behind = lasts;
        world_run_for(&world, 4000);
        EXPECT(is_over(id) == !lasts);
        disk.compactions_are_behind =
            false; /* A gap between two compactions does not prolong the rest. */
        world_run_for(&world, 10);
        disk.compactions_are_behind = lasts;
        world_run_for(&world, 6000);
        EXPECT(is_over(id));
        look_at_all(id);
        world_close(&world);
    }
}

TEST(keys_in_slots_go_where_they_are_to_be)
{
    reshard_all_ways(CLUSTER_PLACEMENT_SLOTS);
    (void)state_;
}

TEST(keys_on_a_ring_go_where_they_are_to_be)
{
    reshard_all_ways(CLUSTER_PLACEMENT_RING);
    (void)state_;
}

TEST(keys_by_remainder_go_where_they_are_to_be)
{
    reshard_all_ways(CLUSTER_PLACEMENT_MOD);
    (void)state_;
}

TEST(keys_in_ranges_go_where_they_are_to_be)
{
    reshard_all_ways(CLUSTER_PLACEMENT_RANGES);
    (void)state_;
}

/* Eight shards that were one have dozens of stretches of slots. */
TEST(a_scan_of_few_keys_takes_few_calls_after_a_reshard)
{
    open_world(1);
    const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 1);
    ask_for(id, 8, (struct bytes){0});
    wait_until_over(id);
    const struct bytes args[] = {bytes_of_text("key"), bytes_of_text("value")};
    struct answer answer = {0};
    (void)run(1, &answer,
              (struct request){.op = OP_SET, .keyspace = id, .args = args, .arg_count = 2});
    answer_deinit(&answer);
    int64_t cursor = 0;
    int calls = 0;
    do {
        answer = (struct answer){0};
        const struct request scan = {.op = OP_SCAN, .keyspace = id, .a = cursor, .b = 10};
        struct reply_item item = run(1, &answer, scan);
        struct reader r = reader_of(buf_bytes(&answer.reply));
        REQUIRE(reply_read(&r, &item) && reply_read(&r, &item));
        REQUIRE(bytes_to_int64(item.bytes, &cursor));
        answer_deinit(&answer);
        calls++;
    } while (cursor != 0);
    EXPECT(calls <= 2);
    world_close(&world);
}

/* Each of the new shards takes a quarter of a second to answer. */
TEST(slow_links_do_not_keep_a_reshard_from_its_end)
{
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.election_min_ms = 1000;
    world.options.election_max_ms = 2000;
    world.delay_max_ms = 120;
    root_open(&world);
    const keyspace_id id = create(CLUSTER_PLACEMENT_MOD, 1);
    fill(id);
    ask_for(id, 12, (struct bytes){0});
    wait_until_over(id);
    EXPECT(keyspace(id)->shard_count == 12);
    look_at_all(id);
    world_close(&world);
}

/* The replica of the first shard, which is alone, when keys of it are on their way; else NULL. */
static const struct replica *giver(keyspace_id id)
{
    const struct cluster_map *map = root_map(&world);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == id && shard->index == 0) {
            const struct node *node = world.places[shard->replicas.nodes[0]].node;
            const struct replica *replica = groups_replica(node->groups, shard->group);
            const struct slot_ownership *ownership = &replica->machine.ownership;
            return ownership->frozen > ownership->passed ? replica : NULL;
        }
    }
    return NULL;
}

/* Whoever takes the keys falls silent at the worst moment. */
TEST(writes_that_wait_for_another_shard_do_not_fill_the_log)
{
    enum { WRITES = 30 };
    open_world(3);
    const keyspace_id id = create_of(CLUSTER_PLACEMENT_MOD, 1, 1);
    fill(id);
    ask_for(id, 3, (struct bytes){0});
    for (int i = 0; i < PATIENCE_MS && giver(id) == NULL; i++) {
        world_step(&world);
    }
    const struct replica *replica = giver(id);
    REQUIRE(replica != NULL);
    const node_id at = replica->ctx->self;
    world_cut(&world, at, 1 + at % 3, true);
    world_cut(&world, at, 1 + (at + 1) % 3, true);
    const raft_index before = replica->raft.log.last_index;
    struct answer answers[WRITES] = {0};
    for (int i = 0; i < WRITES; i++) {
        char key[16];
        name_key(key, 3 * i + 2);
        const struct bytes args[] = {bytes_of_text(key), bytes_of_text(key)};
        const struct request set = {.op = OP_SET, .keyspace = id, .args = args, .arg_count = 2};
        answer_ask(&world, at, &answers[i], set, 2000);
    }
    int waited = 0;
    for (int i = 0; i < WRITES; i++) {
        answer_wait(&world, &answers[i]);
        waited += answers[i].item.kind == REPLY_ERROR;
        answer_deinit(&answers[i]);
    }
    EXPECT(waited > 0);
    EXPECT(replica->raft.log.last_index <= before + (raft_index)2 * WRITES);
    world_cut(&world, at, 1 + at % 3, false);
    world_cut(&world, at, 1 + (at + 1) % 3, false);
    wait_until_over(id);
    look_at_all(id);
    world_close(&world);
}

/* What has gone is deleted by several entries, and somebody else leads before the last of them. */
TEST(a_reshard_is_not_over_before_all_that_has_gone_is_deleted)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_MOD, 1);
    const group_id group = node_group_of_key(world.places[1].node->ctx, id, bytes_of_text("k1"));
    fill(id);
    ask_for(id, 3, (struct bytes){0});
    const struct slot_ownership *ownership = NULL;
    node_id leader = NODE_NONE;
    for (int i = 0; i < PATIENCE_MS && (ownership == NULL || ownership->passed < SLOT_COUNT); i++) {
        world_step(&world);
        for (node_id at = 1; at <= 3; at++) {
            const struct replica *replica = groups_replica(world.places[at].node->groups, group);
            leader = replica->raft.role == RAFT_LEADER ? at : leader;
        }
        ownership = &groups_replica(world.places[leader].node->groups, group)->machine.ownership;
    }
    REQUIRE(!migration_is_done(ownership));
    node_transfer(world.places[leader].node->groups, group, 1 + leader % 3);
    wait_until_over(id);
    EXPECT(migration_is_done(ownership));
    ask_for(id, 2, (struct bytes){0});
    wait_until_over(id);
    look_at_all(id);
    world_close(&world);
}

TEST(leaders_may_go_away_at_any_step)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_MOD, 3);
    fill(id);
    ask_for(id, 4, (struct bytes){0});
    for (node_id node = 1; node <= 3; node++) {
        world_run_for(&world, (uint64_t)3 * node);
        node_free(world.places[node].node);
        world.places[node].node = NULL;
        world_run_for(&world, 1500);
        root_start(&world, node);
        world_run_for(&world, 500);
    }
    wait_until_over(id);
    look_at_all(id);
    EXPECT(keyspace(id)->shard_count == 4);
    world_close(&world);
}

/* The new leaders learn of the reshard only from their logs, after their election. */
TEST(shards_settle_after_a_power_cut_at_the_end_of_a_reshard)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_MOD, 3);
    fill(id);
    ask_for(id, 4, (struct bytes){0});
    wait_until_over(id);
    for (node_id node = 1; node <= 3; node++) {
        world_crash(&world, node, 0);
    }
    for (node_id node = 1; node <= 3; node++) {
        root_start(&world, node);
    }
    world_run_for(&world, 5000);
    const struct groups *groups = world.places[1].node->groups;
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        EXPECT(migration_is_settled(&groups_replica_at(groups, i)->machine.ownership));
    }
    look_at_all(id);
    world_close(&world);
}

/* Keys that were in one shard may be parted under a command, which then crosses shards. */
TEST(a_rename_that_meets_the_move_is_not_refused)
{
    open_world(1);
    const keyspace_id id = create(CLUSTER_PLACEMENT_MOD, 1);
    fill(id);
    ask_for(id, 3, (struct bytes){0});
    for (int i = 0; i < 2000; i++) {
        char from[16];
        char to[16];
        name_key(from, i % KEYS);
        name_key(to, (i + 1) % KEYS);
        const struct bytes args[] = {bytes_of_text(from), bytes_of_text(to)};
        const struct request rename = {
            .op = OP_RENAME, .flags = REQUEST_NX, .keyspace = id, .args = args, .arg_count = 2};
        struct answer answer = {0};
        const struct reply_item item = run(1, &answer, rename);
        REQUIRE(item.kind == REPLY_NIL);
        answer_deinit(&answer);
    }
    EXPECT(is_over(id));
    look_at_all(id);
    world_close(&world);
}

TEST(requests_that_meet_the_move_are_answered_once_and_right)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 2);
    fill(id);
    ask_for(id, 6, (struct bytes){0});
    int64_t count = 0;
    for (int i = 0; !is_over(id); i++) {
        struct answer increment = {0};
        struct answer many = {0};
        const struct bytes counter = bytes_of_text("{1}counter");
        const struct bytes keys[] = {bytes_of_text("k1"), bytes_of_text("k2"), bytes_of_text("k4"),
                                     bytes_of_text("k5")};
        answer_ask(&world, 1 + (node_id)i % 3, &increment,
                   (struct request){
                       .op = OP_INCRBY, .keyspace = id, .a = 1, .args = &counter, .arg_count = 1},
                   10000);
        answer_ask(&world, 1 + (node_id)(i + 1) % 3, &many,
                   (struct request){.op = OP_EXISTS, .keyspace = id, .args = keys, .arg_count = 4},
                   10000);
        answer_wait(&world, &increment);
        answer_wait(&world, &many);
        EXPECT(increment.item.kind == REPLY_INTEGER && increment.item.integer == ++count);
        EXPECT(many.item.kind == REPLY_INTEGER && many.item.integer == 4);
        answer_deinit(&increment);
        answer_deinit(&many);
        REQUIRE(i < PATIENCE_MS);
    }
    EXPECT(count > 0);
    world_close(&world);
}

TEST(a_request_id_is_known_where_its_key_has_gone)
{
    open_world(1);
    const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 1);
    char request_id[32];
    (void)snprintf(request_id, sizeof request_id, "%llu-once",
                   (unsigned long long)world_wall(&world.places[1]));
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        name_key(key, i);
        const struct bytes arg = bytes_of_text(key);
        const struct request request = {.op = OP_INCRBY,
                                        .keyspace = id,
                                        .a = 1,
                                        .request_id = bytes_of_text(request_id),
                                        .args = &arg,
                                        .arg_count = 1};
        struct answer answer = {0};
        EXPECT(run(1, &answer, request).integer == 1);
        answer_deinit(&answer);
    }
    ask_for(id, 4, (struct bytes){0});
    wait_until_over(id);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        name_key(key, i);
        const struct bytes arg = bytes_of_text(key);
        const struct request request = {.op = OP_INCRBY,
                                        .keyspace = id,
                                        .a = 1,
                                        .request_id = bytes_of_text(request_id),
                                        .args = &arg,
                                        .arg_count = 1};
        struct answer answer = {0};
        EXPECT(run(1, &answer, request).integer == 1);
        answer_deinit(&answer);
    }
    world_close(&world);
}

TEST(a_reshard_that_was_called_off_leaves_no_trace)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 2);
    fill(id);
    ask_for(id, 3, (struct bytes){0});
    ask_for(id, 2, (struct bytes){0});
    wait_until_over(id);
    EXPECT(keyspace(id)->shard_count == 2);
    look_at_all(id);
    ask_for(id, 3, (struct bytes){0});
    wait_until_over(id);
    EXPECT(keyspace(id)->shard_count == 3);
    look_at_all(id);
    world_close(&world);
}

/* A follower of the newest shard. */
static struct replica *find_follower(void)
{
    for (node_id node = 1;; node++) {
        const struct groups *groups = world.places[node].node->groups;
        struct replica *newest = groups_replica_at(groups, 0);
        for (size_t i = 1; i < groups_replica_count(groups); i++) {
            struct replica *replica = groups_replica_at(groups, i);
            newest = replica->group > newest->group ? replica : newest;
        }
        if (newest->raft.role != RAFT_LEADER) {
            return newest;
        }
    }
}

TEST(a_follower_deletes_moved_keys_once_it_has_read_them_or_after_a_second)
{
    for (uint64_t expires = 0; expires < 2; expires++) {
        open_world(3);
        const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 1);
        fill(id);
        const struct replica *follower = find_follower();
        struct env *env = &world.places[follower->ctx->self].env;
        struct held_slices held;
        held_slices_init(&held);
        env->fetcher = &held.fetcher;
        ask_for(id, 2, (struct bytes){0});
        for (int i = 0; !follower->awaits_scan; i++) {
            REQUIRE(i < PATIENCE_MS);
            world_step(&world);
        }
        const raft_index applied = follower->raft.applied_index;
        world_run_for(&world, 980);
        EXPECT(follower->raft.applied_index == applied);
        for (int i = 0; i < (expires ? 100 : 15); i++) {
            if (!expires) {
                held_slices_run(&held);
            }
            world_step(&world);
        }
        EXPECT(follower->raft.applied_index > applied);
        EXPECT(bulk_scans_totals(follower->ctx).expired_holds == expires);
        env->fetcher = NULL;
        held_slices_run(&held);
        wait_until_over(id);
        look_at_all(id);
        world_close(&world);
    }
}

TEST(parts_that_await_their_answers_count_as_memory_of_bulk_jobs)
{
    open_world(3);
    const keyspace_id id = create(CLUSTER_PLACEMENT_SLOTS, 1);
    fill(id);
    ask_for(id, 2, (struct bytes){0});
    bool was_counted = false;
    uint64_t size = 0;
    for (int i = 0; i < PATIENCE_MS && (!is_over(id) || size > 0); i++) {
        world_step(&world);
        size = 0;
        for (node_id node = 1; node <= world.count; node++) {
            size += bulk_scans_memory(world.places[node].node->ctx->scans);
        }
        was_counted |= size % (UINT64_C(1) << 20) != 0; /* Each running slice counts as 1 MiB. */
    }
    EXPECT(was_counted && size == 0);
    world_close(&world);
}
