/* More replacements than a version vector has entries, while the stable time stands still.
 *
 * Three simulated machines hold one leaderless shard. A machine that restarts on an empty disk
 * rejoins as a new node, and so as a new origin.
 */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/reply.h"
#include "harness/node_inside.h"
#include "harness/test.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/operator/session.h"

#include <stdio.h>
#include <stdlib.h>

#define MACHINES     3
#define REPLACEMENTS (VECTOR_MAX + 8)
#define PATIENCE_MS  60000

static struct violation violation;
static struct session *session;
static struct fleet *fleet;
static keyspace_id keyspace;
static group_id group;
static bool is_stable_time_held;

static struct leaderless_replica *replica_at(node_id place)
{
    const struct node *node = testnet_node(&fleet->testnet, place);
    return node != NULL ? groups_leaderless(node->groups, group) : NULL;
}

static const struct cluster_shard *shard_now(void)
{
    return cluster_map_shard(fleet->map, group);
}

/* No report counts for the stable time, as when a replica of another shard is down. */
static void hold_stable_time(void)
{
    for (node_id place = 1; place <= MACHINES; place++) {
        struct node *node = testnet_node(&fleet->testnet, place);
        if (node != NULL) {
            node->leaderless->stable.since = UINT64_MAX;
        }
    }
}

static void release_stable_time(void)
{
    is_stable_time_held = false;
    for (node_id place = 1; place <= MACHINES; place++) {
        leaderless_shards_follow_map(replica_at(place)->shards);
        testnet_touch(&fleet->testnet, place);
    }
}

static void step(void)
{
    if (is_stable_time_held) {
        hold_stable_time();
    }
    fleet_step(fleet);
    if (violation.found) {
        test_failed(violation.reason, __FILE__, __LINE__);
    }
}

static void run_for(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        step();
    }
}

static void wait_until(bool (*condition)(void))
{
    for (int i = 0; i < PATIENCE_MS && !condition(); i++) {
        step();
    }
    if (!condition()) {
        struct buf text = {0};
        fleet_describe(fleet, &text);
        print_message("# %.*s\n", (int)buf_size(&text), (const char *)buf_bytes(&text).data);
        buf_deinit(&text);
    }
    REQUIRE(condition());
}

static bool is_whole(void)
{
    return fleet->map->node_count == MACHINES && runbook_is_whole(session);
}

static void open_cluster(void)
{
    const bool is_traced = getenv("DEPARTED_TRACE") != NULL;
    log_configure(is_traced ? LOG_INFO : LOG_OFF, false);
    violation = (struct violation){0};
    session = heap_alloc(sizeof *session);
    fleet = &session->fleet;
    is_stable_time_held = false;
    fleet_prepare(fleet, 1, is_traced, &violation);
    fleet->founder_count = MACHINES;
    fleet->options = testnet_default_options();
    fleet->options.rejoin = true;
    fleet->options.replication = MACHINES;
    fleet->options.shard_count = 1;
    fleet->options.dead_after_ms = 2000;
    fleet->options.removed_wait_ms = 86400000;
    fleet->options.log_keep_bytes = UINT64_C(64) * 1024 * 1024;
    fleet->options.wal_segment_size = UINT64_C(4) * 1024 * 1024;
    fleet_found(fleet);
    wait_until(is_whole);
    struct cluster_command command;
    keyspace = fleet->map->next_keyspace;
    keyspace_draw_create(&fleet->prng, fleet->map, CLUSTER_ENGINE_LEADERLESS, 1, &command);
    command.keyspace.replication = MACHINES;
    REQUIRE(command_send(session, 1, &command));
    run_for(3000);
    group = node_group_of_key(testnet_node(&fleet->testnet, 1)->ctx, keyspace, bytes_of_text("k"));
    is_stable_time_held = true;
}

static void close_cluster(void)
{
    fleet_deinit(fleet);
    heap_free(session);
}

/* ---- clients ---- */

static struct {
    bool has_come;
    enum reply_kind kind;
    char text[32];
} reply;

static void answered(struct node_request *request, struct bytes bytes)
{
    (void)request;
    struct reader r = reader_of(bytes);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* What is malformed counts as an error. */
    reply.has_come = true;
    reply.kind = item.kind;
    (void)snprintf(reply.text, sizeof reply.text, "%.*s", (int)item.bytes.size,
                   item.bytes.size > 0 ? (const char *)item.bytes.data : "");
}

static bool has_reply(void)
{
    return reply.has_come;
}

static void ask(node_id place, enum op op, enum level level, const char *prefix, size_t number)
{
    static struct node_request request;
    char key[32];
    (void)snprintf(key, sizeof key, "%s%zu", prefix, number);
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("value")};
    request = (struct node_request){.request = {.op = op,
                                                .level = level,
                                                .keyspace = keyspace,
                                                .a = op == OP_INCRBY,
                                                .args = args,
                                                .arg_count = op == OP_SET ? 2 : 1},
                                    .done = answered};
    reply.has_come = false;
    router_submit(testnet_node(&fleet->testnet, place)->router, &request);
    testnet_touch(&fleet->testnet, place);
    wait_until(has_reply);
    if (reply.kind == REPLY_ERROR) {
        test_failed(reply.text, __FILE__, __LINE__);
    }
}

/* Each round adds a key that stays, and deletes a key that the round before has written. */
static void write_round(node_id place, size_t round)
{
    ask(place, OP_SET, LEVEL_QUORUM, "kept", round);
    ask(place, OP_SET, LEVEL_QUORUM, "deleted", round + 1);
    ask(place, OP_DEL, LEVEL_QUORUM, "deleted", round);
    ask(place, OP_INCRBY, LEVEL_QUORUM, "counter", 0);
}

static bool has_rounds(node_id place, size_t rounds)
{
    bool has = true;
    for (size_t round = 0; round < rounds; round++) {
        ask(place, OP_GET, LEVEL_ONE, "kept", round);
        has = has && reply.kind == REPLY_BULK;
        ask(place, OP_GET, LEVEL_ONE, "deleted", round);
        has = has && reply.kind == REPLY_NIL;
    }
    ask(place, OP_GET, LEVEL_ONE, "counter", 0);
    int64_t count = 0;
    return has && bytes_to_int64(bytes_of_text(reply.text), &count) && count == (int64_t)rounds;
}

static bool all_have_rounds(size_t rounds)
{
    run_for(3000);
    return has_rounds(1, rounds) && has_rounds(2, rounds) && has_rounds(3, rounds);
}

static bool has_only_replicas_in_vectors(void)
{
    bool has = true;
    for (node_id place = 1; place <= MACHINES; place++) {
        has = has && replica_at(place)->core.applied.count == MACHINES;
    }
    return has;
}

/* Checks every replica before and after the stable time moves on and tombstones are purged. */
static bool all_keep_rounds(size_t rounds)
{
    const bool had = all_have_rounds(rounds);
    release_stable_time();
    wait_until(has_only_replicas_in_vectors);
    return had && all_have_rounds(rounds);
}

/* ---- replacements ---- */

static node_id newcomer;

static void restart_empty(node_id place)
{
    newcomer = fleet->map->next_node;
    fleet_wipe(fleet, place);
    fleet_start(fleet, place);
}

static bool is_newcomer_in_target(void)
{
    return cluster_members_have(&shard_now()->target, newcomer);
}

static bool is_newcomer_a_replica(void)
{
    return cluster_members_have(&shard_now()->replicas, newcomer);
}

static void replace(node_id place)
{
    restart_empty(place);
    wait_until(is_whole);
}

static void restart(node_id place)
{
    fleet_stop(fleet, place);
    fleet_start(fleet, place);
    wait_until(is_whole);
    run_for(3000);
}

TEST(moves_end_when_the_departed_origins_have_written)
{
    open_cluster();
    for (size_t round = 0; round < REPLACEMENTS; round++) {
        const node_id place = (node_id)(1 + round % MACHINES);
        replace(place);
        write_round(place, round);
        /* The rest is kept for moves that drop a replica which may return. */
        EXPECT(departed_count(shard_now(), &replica_at(place)->core.applied) <= DEPARTED_MAX / 2);
    }
    EXPECT(all_keep_rounds(REPLACEMENTS));
    close_cluster();
}

TEST(moves_end_when_the_departed_origins_have_only_sent_heartbeats)
{
    open_cluster();
    write_round(1, 0);
    for (size_t round = 0; round < REPLACEMENTS; round++) {
        replace((node_id)(1 + round % MACHINES));
    }
    write_round(1, 1);
    EXPECT(all_keep_rounds(2));
    close_cluster();
}

/* Such a newcomer has sent no heartbeat, so its time in V stays at the floor. */
TEST(moves_end_when_a_newcomer_dies_in_each_of_them)
{
    open_cluster();
    for (size_t round = 0; round < REPLACEMENTS; round++) {
        restart_empty(3);
        wait_until(round % 2 == 0 ? is_newcomer_in_target : is_newcomer_a_replica);
        replace(3);
        write_round(3, round);
    }
    EXPECT(all_keep_rounds(REPLACEMENTS));
    close_cluster();
}

/* More than the map can list as abandoned. They die while they are filled, or just after. */
TEST(moves_end_after_many_newcomers_in_a_row_have_died_in_them)
{
    open_cluster();
    for (size_t round = 0; round < 2; round++) {
        for (int i = 0; i < 2 * CLUSTER_REPLICAS_MAX; i++) {
            restart_empty(3);
            wait_until(round == 0 ? is_newcomer_in_target : is_newcomer_a_replica);
        }
        replace(3);
        write_round(3, round);
    }
    EXPECT(all_keep_rounds(2));
    close_cluster();
}

/* As read repair delivers it: the replica has the write, and its vector does not say so. */
static void repair(node_id place, struct version version, size_t round)
{
    char key[32];
    (void)snprintf(key, sizeof key, "repaired%zu", round);
    const struct leaderless_record record = {
        .version = version,
        .key = bytes_of_text(key),
        .value = bytes_of_text(version.is_tombstone ? "" : "value"),
    };
    uint8_t bytes[512];
    struct writer w = writer_of(bytes, sizeof bytes);
    leaderless_record_encode(&record, &w);
    REQUIRE(!w.failed &&
            leaderless_replica_repair(replica_at(place), bytes_of(bytes, writer_size(&w)), NULL));
    testnet_touch(&fleet->testnet, place);
}

static void repair_write_of_newcomer(node_id place, size_t round)
{
    const hlc_time time = vector_time(&replica_at(place)->core.applied, newcomer) + 1;
    repair(place, (struct version){.dot = {time, newcomer}}, round);
}

static void delay_transfers(node_id place, int ms)
{
    for (int i = 0; i < ms; i++) {
        step();
        transfer_stop(replica_at(place));
    }
}

/* Machine 3 has missed the origin altogether, and its state transfer is slow. */
TEST(the_tombstone_of_a_departed_origin_stays_until_every_replica_has_it)
{
    open_cluster();
    is_stable_time_held = false;
    ask(1, OP_SET, LEVEL_ALL, "repaired", 0);
    const hlc_time unreported = replica_at(1)->shards->newest + hlc_from_ms(200);
    const struct dot deletion = {unreported, fleet->map->next_node};
    for (node_id place = 1; place <= 2; place++) {
        repair(place, (struct version){.dot = deletion, .is_tombstone = true}, 0);
        leaderless_log_jump(replica_at(place), &(struct vector){.count = 1, .entries = {deletion}});
    }
    delay_transfers(3, 3000);
    run_for(5000);
    ask(3, OP_GET, LEVEL_ONE, "repaired", 0);
    EXPECT(reply.kind == REPLY_NIL);
    EXPECT(has_only_replicas_in_vectors());
    close_cluster();
}

/* A move has raised the floor without machine 3, so no vector names the origin any more. */
TEST(a_tombstone_below_a_raised_floor_stays_until_every_replica_has_it)
{
    open_cluster();
    ask(1, OP_SET, LEVEL_ALL, "repaired", 0);
    const struct dot deletion = {replica_at(1)->shards->newest + 1, fleet->map->next_node};
    run_for(500);
    for (node_id place = 1; place <= 2; place++) {
        repair(place, (struct version){.dot = deletion, .is_tombstone = true}, 0);
        leaderless_log_jump(replica_at(place), &(struct vector){.floor = deletion.hlc});
    }
    delay_transfers(3, 500);
    release_stable_time();
    delay_transfers(3, 3000);
    run_for(5000);
    ask(3, OP_GET, LEVEL_ONE, "repaired", 0);
    EXPECT(reply.kind == REPLY_NIL);
    EXPECT(replica_at(3)->shards->stable.time > deletion.hlc);
    close_cluster();
}

TEST(the_floor_does_not_hide_a_write_that_a_lost_origin_left_on_one_replica)
{
    open_cluster();
    for (size_t round = 0; round < REPLACEMENTS; round++) {
        restart_empty(3);
        wait_until(is_newcomer_a_replica);
        repair_write_of_newcomer(1, 2 * round);
        repair_write_of_newcomer(2, 2 * round + 1);
        replace(3);
    }
    run_for(3000);
    for (node_id place = 1; place <= MACHINES; place++) {
        for (size_t i = 0; i < 2 * REPLACEMENTS; i++) {
            ask(place, OP_GET, LEVEL_ONE, "repaired", i);
            EXPECT(reply.kind == REPLY_BULK);
        }
    }
    close_cluster();
}

TEST(a_restart_replays_a_log_with_more_origins_than_a_vector_holds)
{
    open_cluster();
    write_round(1, 0); /* It never becomes stable, so the log keeps all that follows. */
    for (size_t round = 1; round < REPLACEMENTS; round++) {
        const node_id place = (node_id)(2 + round % 2);
        replace(place);
        write_round(place, round);
        run_for(100);
        const struct vector before = replica_at(1)->core.applied;
        restart(1);
        EXPECT(vector_dominates(&replica_at(1)->core.applied, &before));
    }
    REQUIRE(replica_at(1)->first == 1);
    EXPECT(all_keep_rounds(REPLACEMENTS));
    close_cluster();
}
