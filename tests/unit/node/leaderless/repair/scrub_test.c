/* Replicas of a leaderless shard compare what they hold: damage that nothing shows is found and set
 * right, and nothing else is touched. */
#include "base/os/heap.h"
#include "core/leaderless/message.h"
#include "db/machine/keys.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/background/bulk_scan.h"
#include "node/leaderless/inspect/replica_status.h"

#include <stdio.h>

#define EVERY_MS    100
#define PATIENCE_MS 20000
#define KEYS        600 /* More than one slice. */
#define RECORDS_MAX 16

static struct world world;
static struct answer answer;
static keyspace_id loose;
static int questions; /* Messages while no keyspace but this one is there. */
static int matches;   /* Frames that a judge has looked for. */
static struct world_message *held;

static struct node *node_at(node_id at)
{
    return world.places[at].node;
}

static void open_world(uint8_t replication)
{
    world_prepare(&world, 3);
    world.options.shard_count = 1;
    world.options.replication = 1;
    world.options.checksum_every_ms = EVERY_MS;
    root_open(&world);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = replication;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 1000);
    loose = cluster_map_keyspace_by_number(root_map(&world), 1)->id;
}

static void close_world(void)
{
    answer_deinit(&answer);
    answer = (struct answer){0};
    world_close(&world);
}

static group_id shard(void)
{
    return node_group_of_key(node_at(1)->ctx, loose, bytes_of_text("k"));
}

static const struct reply_item *run(node_id at, enum op op, const char *key, const char *value)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text(value)};
    const struct request request = {.op = op,
                                    .level = LEVEL_ONE,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = op == OP_SET ? 2 : 1};
    answer_ask(&world, at, &answer, request, 1000);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        root_step(&world);
    }
    REQUIRE(answer.count == 1);
    return &answer.item;
}

static void set(node_id at, const char *key, const char *value)
{
    REQUIRE(run(at, OP_SET, key, value)->kind == REPLY_STATUS);
}

static bool holds(node_id at, const char *key, const char *value)
{
    const struct reply_item *item = run(at, OP_GET, key, "");
    return value == NULL
               ? item->kind == REPLY_NIL
               : item->kind == REPLY_BULK && bytes_equal(item->bytes, bytes_of_text(value));
}

/* The n-th node that has a replica. */
static node_id replica(size_t n)
{
    return cluster_map_shard(root_map(&world), shard())->replicas.nodes[n];
}

static struct leaderless_summary summary_of(node_id at)
{
    struct leaderless_summary summary;
    node_leaderless_summary(node_at(at)->leaderless, &summary);
    return summary;
}

/* ---- damage that no checksum of the engine shows ---- */

static void read_row(node_id at, const char *key, struct buf *out)
{
    struct storage_key row;
    struct engine_value value;
    storage_key_of(&row, shard(), bytes_of_text(key));
    REQUIRE(engine_get(world.places[at].engine, storage_key_bytes(&row), &value) == Q_OK);
    buf_append(out, value.bytes);
    engine_value_release(world.places[at].engine, &value);
}

static void write_row(node_id at,
                      const char *key,
                      enum engine_operation_kind kind,
                      struct bytes value)
{
    struct storage_key row;
    storage_key_of(&row, shard(), bytes_of_text(key));
    const struct engine_operation spoil = {
        .kind = kind, .key = storage_key_bytes(&row), .value = value};
    struct engine *engine = world.places[at].engine;
    REQUIRE(engine->ops->write(engine, &spoil, 1) == Q_OK);
}

static void flip_bit(node_id at, const char *key)
{
    struct buf row = {0};
    read_row(at, key, &row);
    row.data[row.start + buf_size(&row) - 1] ^= 1;
    write_row(at, key, ENGINE_PUT, buf_bytes(&row));
    buf_deinit(&row);
}

/* A write anywhere in the shard makes its replicas compare it. */
static void compare(void)
{
    set(replica(0), "other", "x");
    root_run_for(&world, 3000);
}

/* ---- cases ---- */

TEST(a_value_that_has_changed_is_set_right)
{
    open_world(3);
    set(1, "k", "right");
    root_run_for(&world, 1000);
    flip_bit(2, "k");
    EXPECT(!holds(2, "k", "right"));
    compare();
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(holds(at, "k", "right"));
        EXPECT(summary_of(at).repairs == (at == 2 ? 1 : 0) && summary_of(at).differing == 0);
    }
    close_world();
}

static void fill(void)
{
    char key[16];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        set(1, key, key);
    }
    root_run_for(&world, 1000);
}

TEST(after_a_write_each_replica_reads_each_slice_once)
{
    open_world(3);
    fill();
    uint64_t before[3];
    for (node_id at = 1; at <= 3; at++) {
        before[at - 1] = bulk_scans_totals(node_at(at)->ctx).slices;
    }
    compare();
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(bulk_scans_totals(node_at(at)->ctx).slices - before[at - 1] == KEYS / 256 + 1);
    }
    close_world();
}

TEST(a_slice_is_repaired_while_its_other_keys_are_being_written)
{
    for (node_id damaged = 1; damaged <= 3; damaged++) {
        open_world(3);
        set(1, "k", "right");
        root_run_for(&world, 1000);
        flip_bit(damaged, "k");
        world.delay_max_ms = 40;
        for (int i = 0; i < 1500 && summary_of(damaged).repairs == 0; i++) {
            set(damaged, "busy", "x");
        }
        EXPECT(summary_of(damaged).repairs == 1);
        root_run_for(&world, 100);
        EXPECT(holds(damaged, "k", "right"));
        close_world();
    }
}

/* The write comes at each moment of the comparisons in turn. */
TEST(a_repair_does_not_undo_a_write)
{
    open_world(3);
    const node_id leader = replica(shard() % 3);
    world.delay_max_ms = 10;
    for (uint64_t wait_ms = EVERY_MS; wait_ms < EVERY_MS + 40; wait_ms += 2) {
        set(leader, "k", "old");
        root_run_for(&world, 600);
        flip_bit(leader, "k");
        set(leader, "other", "x");
        root_run_for(&world, wait_ms);
        set(leader, "k", "new");
        root_run_for(&world, 40);
        EXPECT(holds(leader, "k", "new"));
    }
    close_world();
}

static bool carries(const struct world_message *sent, enum leaderless_message_kind kind, bool asks)
{
    if (world_message_type(sent) != PEER_LEADERLESS) {
        return false;
    }
    struct reader r = reader_of(bytes_of(sent->body, sent->size));
    (void)read_bytes(&r, PEER_HEADER_SIZE + 8);
    while (reader_left(&r) > 0) {
        struct origin_operation records[RECORDS_MAX];
        struct leaderless_message message;
        const size_t size = read_u32(&r);
        (void)read_u32(&r);
        REQUIRE(leaderless_message_decode(read_bytes(&r, size), &message, records, RECORDS_MAX) ==
                Q_OK);
        if (message.kind == kind && message.asks == asks) {
            return true;
        }
    }
    return false;
}

static enum world_verdict drop_first_notice(struct world *of, const struct world_message *sent)
{
    (void)of;
    return carries(sent, LEADERLESS_MSG_COMPARE, true) && ++matches == 1 ? WORLD_DROP : WORLD_PASS;
}

TEST(a_replica_that_misses_the_news_of_its_damage_is_told_again)
{
    open_world(3);
    const node_id damaged = replica((shard() + 1) % 3);
    set(1, "k", "right");
    root_run_for(&world, 1000);
    flip_bit(damaged, "k");
    matches = 0;
    world.judge = drop_first_notice;
    compare();
    EXPECT(matches > 0 && holds(damaged, "k", "right"));
    close_world();
}

/* Two peers answer each of the two comparisons that precede a repair. */
static enum world_verdict hold_last_answer(struct world *of, const struct world_message *sent)
{
    (void)of;
    if (!carries(sent, LEADERLESS_MSG_COMPARED, false) || ++matches != 4) {
        return WORLD_PASS;
    }
    held = heap_alloc_raw(sizeof *sent + sent->size);
    memcpy(held, sent, sizeof *sent + sent->size);
    return WORLD_DROP;
}

TEST(a_late_answer_does_not_restore_a_lost_key_after_its_deletion)
{
    open_world(3);
    const node_id leader = replica(shard() % 3);
    set(1, "k", "old");
    root_run_for(&world, 1000);
    write_row(leader, "k", ENGINE_DELETE, (struct bytes){0});
    matches = 0;
    world.judge = hold_last_answer;
    set(leader, "other", "x");
    for (int i = 0; i < PATIENCE_MS && held == NULL; i++) {
        root_step(&world);
    }
    REQUIRE(held != NULL && run(replica((shard() + 1) % 3), OP_DEL, "k", "")->integer == 1);
    root_run_for(&world, 700); /* The deletion becomes stable. */
    world_post(&world, held, world.now_ms + 1);
    root_run_for(&world, 20);
    EXPECT(holds(leader, "k", NULL));
    root_run_for(&world, 3000);
    EXPECT(summary_of(leader).forgettable == 0);
    heap_free(held);
    close_world();
}

TEST(keys_that_a_replica_has_lost_come_back)
{
    open_world(3);
    fill();
    char key[16];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        write_row(3, key, ENGINE_DELETE, (struct bytes){0});
    }
    compare();
    EXPECT(summary_of(3).repairs == KEYS);
    EXPECT(node_leaderless_hash(node_at(3)->leaderless, shard()) ==
           node_leaderless_hash(node_at(1)->leaderless, shard()));
    EXPECT(holds(3, "k7", "k7"));
    close_world();
}

/* It was deleted, everybody had that, and forgot it; then one replica has the old value again. */
TEST(what_was_deleted_is_not_brought_back)
{
    struct buf row = {0};
    open_world(3);
    set(1, "k", "old");
    root_run_for(&world, 1000);
    read_row(1, "k", &row);
    REQUIRE(run(2, OP_DEL, "k", "")->integer == 1);
    root_run_for(&world, 6000);
    EXPECT(summary_of(1).forgettable == 0);
    write_row(1, "k", ENGINE_PUT, buf_bytes(&row));
    EXPECT(holds(1, "k", "old"));
    compare();
    root_run_for(&world, 6000);
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(holds(at, "k", NULL));
        EXPECT(summary_of(at).repairs == (at == 1 ? 1 : 0) && summary_of(at).forgettable == 0);
    }
    buf_deinit(&row);
    close_world();
}

TEST(of_two_replicas_that_differ_both_stay_as_they_are)
{
    open_world(2);
    set(replica(0), "k", "right");
    set(replica(0), "lost", "x");
    root_run_for(&world, 1000);
    flip_bit(replica(1), "k");
    write_row(replica(1), "lost", ENGINE_DELETE, (struct bytes){0});
    compare();
    for (size_t i = 0; i < 2; i++) {
        EXPECT(summary_of(replica(i)).differing == 2 && summary_of(replica(i)).repairs == 0);
    }
    EXPECT(holds(replica(0), "k", "right") && holds(replica(0), "lost", "x"));
    set(replica(0), "k", "again");
    set(replica(0), "lost", "again");
    root_run_for(&world, 3000);
    EXPECT(summary_of(replica(0)).differing == 0 && summary_of(replica(1)).differing == 0);
    close_world();
}

static enum world_verdict count_questions(struct world *of, const struct world_message *message)
{
    (void)of;
    questions += world_message_type(message) == PEER_LEADERLESS;
    return WORLD_PASS;
}

/* Even when what was found cannot be set right. */
TEST(who_has_been_compared_is_silent)
{
    open_world(2);
    set(replica(0), "k", "right");
    root_run_for(&world, 1000);
    flip_bit(replica(1), "k");
    compare();
    root_run_for(&world, 5000);
    const uint64_t rounds = summary_of(replica(0)).comparisons;
    EXPECT(rounds > 0);
    questions = 0;
    world.judge = count_questions;
    root_run_for(&world, 20000);
    EXPECT(questions == 0 && summary_of(replica(0)).comparisons == rounds);
    close_world();
}

/* Everything that may differ for a while does: versions under way, deletions that some have
 * forgotten, messages that come late, twice or never. */
TEST(healthy_replicas_are_never_repaired)
{
    open_world(3);
    world.lose_percent = 1;
    world.twice_percent = 10;
    world.delay_max_ms = 40;
    for (node_id at = 1; at <= 3; at++) {
        node_at(at)->ctx->options.checksum_every_ms = 3;
    }
    char key[16];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "k%d", (int)prng_below(&world.prng, 8));
        const node_id at = (node_id)prng_between(&world.prng, 1, 3);
        const enum op op = prng_chance(&world.prng, 1, 3) ? OP_DEL : OP_SET;
        (void)run(at, op, key, "value");
        root_run_for(&world, prng_chance(&world.prng, 1, 50) ? 300 : 2);
    }
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(summary_of(at).comparisons > 10);
        EXPECT(summary_of(at).repairs == 0 && summary_of(at).differing == 0);
    }
    close_world();
}
