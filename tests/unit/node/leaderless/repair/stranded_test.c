/* Writes of node 1 that have reached node 2 outside the stream, and no other replica. */
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/repair/state_page.h"

#include <stdio.h>

#define OLD_KEYS 30

static struct world_message *held;

static struct leaderless_replica *replica_at(node_id at)
{
    return groups_leaderless(loose_node(at)->groups, loose_shard());
}

static struct stranded *state_at(node_id at)
{
    return &loose_node(at)->leaderless->stranded;
}

static void tweak(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->checksum_every_ms = 0;
}

static const char *key_of(const char *prefix, int number)
{
    static char key[32];
    (void)snprintf(key, sizeof key, "%s:%d", prefix, number);
    return key;
}

static void open_with_origin_cut_off(uint8_t nodes)
{
    loose_open_tweaked(nodes, nodes, tweak);
    for (int i = 0; i < OLD_KEYS; i++) {
        loose_set(1, LEVEL_ALL, key_of("old", i), "old");
    }
    root_run_for(&world, 500);
    loose_cut_off(1, true);
}

/* Node 1 writes, and node 2 gets the key's version as from a read repair. */
static void strand(enum op op, const char *key, const char *value)
{
    REQUIRE(loose_run(1, op, LEVEL_ONE, key, value)->kind != REPLY_ERROR);
    struct stored_version stored;
    struct state_page page = {0};
    REQUIRE(stored_read(&replica_at(1)->machine, bytes_of_text(key), &stored) == Q_OK);
    (void)state_page_add(&page, &stored.record);
    stored_release(&replica_at(1)->machine, &stored);
    struct reader r = reader_of(buf_bytes(&page.records));
    REQUIRE(leaderless_replica_repair(replica_at(2), read_sized(&r), NULL));
    buf_deinit(&page.records);
    root_run_for(&world, 2);
}

static bool agree(node_id a, node_id b)
{
    return node_leaderless_hash(loose_node(a)->leaderless, loose_shard()) ==
           node_leaderless_hash(loose_node(b)->leaderless, loose_shard());
}

static void empty_log(node_id at)
{
    struct engine *engine = world.places[at].engine;
    REQUIRE(engine->ops->flush(engine, true) == Q_OK);
    leaderless_log_release(replica_at(at), replica_at(at)->last);
    REQUIRE(replica_at(at)->first > replica_at(at)->last);
    root_run_for(&world, 20);
}

static void restart(node_id at)
{
    root_run_for(&world, 20);
    world_crash(&world, at, 0);
    root_start(&world, at);
}

TEST(each_stranded_write_is_sent_once_and_no_vector_advances)
{
    open_with_origin_cut_off(3);
    strand(OP_SET, "k", "new");
    strand(OP_DEL, "old:1", NULL);
    strand(OP_SADD, "set", "stranded");
    REQUIRE(loose_run(2, OP_SADD, LEVEL_ONE, "set", "streamed")->kind == REPLY_INTEGER);
    const hlc_time before = vector_time(&replica_at(3)->core.applied, 1);
    EXPECT(loose_holds(3, LEVEL_ONE, "k", NULL));
    root_run_for(&world, 6000);
    EXPECT(loose_holds(3, LEVEL_ONE, "k", "new") && loose_holds(3, LEVEL_ONE, "old:1", NULL));
    EXPECT(agree(2, 3));
    EXPECT(vector_time(&replica_at(3)->core.applied, 1) == before);
    EXPECT(state_at(2)->sent_count == 3 && state_at(3)->sent_count == 0);
    for (node_id at = 2; at <= 3; at++) {
        EXPECT(state_at(at)->scanned_count == 0);
        EXPECT(state_at(at)->list_count == 0 && state_at(at)->lists_size == 0);
    }
    loose_close();
}

TEST(nothing_is_sent_when_the_stream_follows)
{
    open_with_origin_cut_off(3);
    strand(OP_SET, "k", "new");
    loose_cut_off(1, false);
    root_run_for(&world, 3000);
    EXPECT(loose_agrees() && state_at(2)->sent_count == 0 && state_at(2)->list_count == 0);
    loose_close();
}

TEST(several_batches_arrive_despite_losses_and_a_second_absent_replica)
{
    open_with_origin_cut_off(4);
    loose_cut_off(4, true);
    for (int i = 0; i < 300; i++) {
        strand(OP_SET, key_of("new", i), "new");
    }
    world.lose_percent = 30;
    world.twice_percent = 20;
    root_run_for(&world, 6000);
    EXPECT(agree(1, 3) && !agree(1, 4));
    world_cut(&world, 3, 4, false);
    root_run_for(&world, 6000);
    EXPECT(agree(1, 4));
    loose_close();
}

TEST(a_restart_scans_only_if_the_log_may_lack_a_stranded_write)
{
    for (int is_in_log = 0; is_in_log < 2; is_in_log++) {
        open_with_origin_cut_off(3);
        strand(OP_SET, "k", "new");
        if (!is_in_log) {
            empty_log(2);
        }
        restart(2);
        root_run_for(&world, 9000);
        EXPECT(loose_holds(3, LEVEL_ONE, "k", "new") && state_at(2)->sent_count == 1);
        EXPECT(state_at(2)->scanned_count == (is_in_log ? 0 : OLD_KEYS + 1));
        empty_log(2);
        restart(2);
        EXPECT(state_at(2)->list_count == 0);
        loose_close();
    }
}

TEST(a_scan_finds_the_writes_past_the_limit_of_the_lists)
{
    open_with_origin_cut_off(3);
    state_at(2)->lists_size += STRANDED_LISTS_SIZE_MAX - 1; /* As if of other shards. */
    strand(OP_SET, "listed", "new");
    const size_t full = state_at(2)->lists_size;
    strand(OP_SET, "unlisted", "new");
    EXPECT(full > STRANDED_LISTS_SIZE_MAX && state_at(2)->lists_size == full);
    root_run_for(&world, 3000);
    EXPECT(agree(1, 3) && state_at(2)->scanned_count == OLD_KEYS + 2);
    loose_close();
}

static enum world_verdict hold_first(struct world *of, const struct world_message *message)
{
    (void)of;
    if (held != NULL || message->from != 2 ||
        memmem(message->body, message->size, "doomed", 6) == NULL) {
        return WORLD_PASS;
    }
    held = heap_alloc_raw(sizeof *message + message->size);
    memcpy(held, message, sizeof *message + message->size);
    return WORLD_DROP;
}

TEST(a_late_message_revives_no_purged_key)
{
    open_with_origin_cut_off(3);
    strand(OP_SET, "k", "doomed");
    world.judge = hold_first;
    root_run_for(&world, 3500);
    REQUIRE(held != NULL && loose_holds(3, LEVEL_ONE, "k", "doomed"));
    REQUIRE(loose_run(3, OP_DEL, LEVEL_ONE, "k", NULL)->kind == REPLY_INTEGER);
    EXPECT(replica_at(3)->machine.meta.expiring_count == 1);
    loose_cut_off(1, false);
    root_run_for(&world, 4000);
    REQUIRE(replica_at(3)->machine.meta.expiring_count == 0);
    world_post(&world, held, world.now_ms + 1);
    root_run_for(&world, 100);
    EXPECT(loose_holds(3, LEVEL_ONE, "k", NULL) && loose_agrees());
    heap_free(held);
    loose_close();
}

TEST(damaged_dependencies_of_a_stranded_write_reach_no_peer)
{
    open_with_origin_cut_off(3);
    strand(OP_SET, "k", "doomed");
    const struct token invalid = {.seen = UINT64_MAX, .exact_count = 1};
    struct machine *machine = &replica_at(2)->machine;
    struct stored_version stored;
    uint8_t room[DEPS_SIZE_MAX];
    REQUIRE(stored_read(machine, bytes_of_text("k"), &stored) == Q_OK);
    struct leaderless_record damaged = stored.record;
    damaged.deps = deps_encode(&invalid, true, room);
    stored_write(machine, &damaged, &stored.record);
    stored_release(machine, &stored);
    REQUIRE(machine_commit(machine) == Q_OK);
    world.places[2].may_fail = true;
    held = NULL;
    world.judge = hold_first;
    const struct node_context *ctx = loose_node(2)->ctx;
    for (int i = 0; i < 3500 && ctx->failure == Q_OK; i++) {
        root_step(&world);
    }
    EXPECT(ctx->failure == Q_ECORRUPT && held == NULL);
    heap_free(held);
    loose_close();
}
