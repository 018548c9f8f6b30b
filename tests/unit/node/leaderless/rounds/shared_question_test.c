/* Quorum overwrites share a question, and are still stamped above every acknowledged version. */
#include "base/err.h"
#include "core/leaderless/rounds/query_phase.h"
#include "db/machine/versions.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_store.h"

#include <stdio.h>

#define WRITES         20
#define OPERATIONS_MAX 512
#define SKEW_MS        400

static uint16_t program;
static uint64_t log_memory_max;
static size_t questions;   /* Of node 1 to node 2. */
static hlc_time told_time; /* In node 2's last shared answer. */

static enum world_verdict judge(struct world *of, const struct world_message *sent)
{
    static struct origin_operation operations[OPERATIONS_MAX];
    (void)of;
    if (world_message_type(sent) != PEER_LEADERLESS) {
        return WORLD_PASS;
    }
    struct reader r = reader_of(bytes_of(sent->body, sent->size));
    (void)read_bytes(&r, PEER_HEADER_SIZE + 8);
    while (reader_left(&r) > 0) {
        const size_t size = read_u32(&r);
        (void)read_u32(&r);
        struct leaderless_message message;
        REQUIRE(leaderless_message_decode(read_bytes(&r, size), &message, operations,
                                          OPERATIONS_MAX) == Q_OK);
        REQUIRE(!message.is_shared || program >= CLUSTER_VERSION_8);
        questions += message.kind == LEADERLESS_MSG_ASK && sent->from == 1 && sent->to == 2;
        if (message.is_shared && message.record.size > 0 && sent->from == 2) {
            told_time = leaderless_record_dot(message.record).hlc;
        }
    }
    return WORLD_PASS;
}

static void choose_program(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->version_max = program;
    options->log_memory_max = log_memory_max > 0 ? log_memory_max : options->log_memory_max;
}

static struct leaderless_replica *replica_at(node_id at)
{
    return groups_leaderless(loose_node(at)->groups, loose_shard());
}

static void open_cluster(uint16_t version)
{
    program = version;
    told_time = 0;
    loose_open_tweaked(3, 3, choose_program);
    loose_set(1, LEVEL_ALL, "first", "the clocks are set");
    loose_settle();
    world.judge = judge;
}

static void begin_set(struct answer *of, const char *key)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("new")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_ALL, .keyspace = loose, .args = args, .arg_count = 2};
    answer_ask(&world, 1, of, request, 3000);
}

static void end_set(struct answer *of)
{
    answer_wait(&world, of);
    REQUIRE(of->item.kind == REPLY_STATUS);
    answer_deinit(of);
    *of = (struct answer){0};
}

/* Sets WRITES keys at node 1 in one turn, of which "k" is the last. Returns the questions to node 2
 * that this took. */
static size_t set_batch(void)
{
    static struct answer answers[WRITES];
    questions = 0;
    for (int i = 0; i < WRITES; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        begin_set(&answers[i], i == WRITES - 1 ? "k" : key);
    }
    for (int i = 0; i < WRITES; i++) {
        end_set(&answers[i]);
    }
    return questions;
}

/* Gives node 2 alone a version of "k" from a clock that is ahead, as a read repair does. Returns
 * its time. */
static hlc_time repair_from_fast_clock(uint64_t ahead_ms)
{
    struct node *node = loose_node(2);
    const hlc_time time = hlc_from_ms(leaderless_clock_peek_ms(node->leaderless) + ahead_ms);
    const struct leaderless_record record = {
        .version.dot = {time, 3}, .key = bytes_of_text("k"), .value = bytes_of_text("old")};
    leaderless_log_append(replica_at(2), LEADERLESS_ENTRY_REPAIR,
                          payload_copy_of(leaderless_scratch_record(node->ctx, &record)), NULL);
    root_run_for(&world, 5);
    return time;
}

/* Counts the members of "k", also those that a string hides. */
static size_t members_at(node_id at)
{
    struct stored_version stored;
    struct crdt_view view;
    REQUIRE(stored_read(&replica_at(at)->machine, bytes_of_text("k"), &stored) == Q_OK);
    crdt_store_view(&stored.record, 0, &view);
    stored_release(&replica_at(at)->machine, &stored);
    return view.member_count;
}

static void empty_log(node_id at)
{
    struct engine *engine = world.places[at].engine;
    REQUIRE(engine->ops->flush(engine, true) == Q_OK);
    leaderless_log_release(replica_at(at), replica_at(at)->last);
    root_run_for(&world, 5);
}

static void empty_log_and_restart(node_id at)
{
    empty_log(at);
    world_crash(&world, at, 0);
    root_start(&world, at);
    root_run_for(&world, 100);
    REQUIRE(replica_at(at)->released == replica_at(at)->last);
}

TEST(the_overwrites_of_a_turn_share_one_question_from_version_8)
{
    for (uint16_t version = CLUSTER_VERSION_MIN; version <= CLUSTER_VERSION_MAX; version++) {
        open_cluster(version);
        EXPECT(set_batch() == (version >= CLUSTER_VERSION_8 ? 1 : WRITES));
        EXPECT(leaderless_state_of(replica_at(1)).knows_newest == (version >= CLUSTER_VERSION_8));
        loose_close();
    }
}

TEST(a_shared_answer_is_above_a_version_that_only_the_peer_has)
{
    open_cluster(CLUSTER_VERSION_MAX);
    (void)repair_from_fast_clock(SKEW_MS);
    EXPECT(set_batch() == 1);
    EXPECT(loose_holds(2, LEVEL_ALL, "k", "new"));
    loose_close();
}

TEST(a_restart_keeps_the_time_of_a_repair_that_has_left_the_log)
{
    open_cluster(CLUSTER_VERSION_MAX);
    root_run_for(&world, 10000); /* The clocks' reservations run out. */
    const hlc_time time = repair_from_fast_clock(SKEW_MS);
    empty_log_and_restart(2);
    (void)set_batch();
    EXPECT(told_time == time && loose_holds(2, LEVEL_ALL, "k", "new"));
    loose_close();
}

TEST(a_start_that_compacts_the_log_keeps_the_time)
{
    open_cluster(CLUSTER_VERSION_MAX);
    for (int i = 0; i < 20; i++) {
        (void)set_batch();
    }
    const hlc_time time = repair_from_fast_clock(SKEW_MS);
    const raft_index released = replica_at(2)->released;
    world_crash(&world, 2, 0);
    log_memory_max = 32768;
    root_start(&world, 2);
    log_memory_max = 0;
    REQUIRE(replica_at(2)->first > released + 1);
    EXPECT(replica_at(2)->knows_newest && replica_at(2)->newest == time);
    loose_close();
}

TEST(a_write_does_not_share_a_question_that_has_been_sent)
{
    static struct answer early;
    static struct answer late;
    open_cluster(CLUSTER_VERSION_MAX);
    world.cut[3][1] = true; /* The early write keeps waiting for an answer. */
    questions = 0;
    begin_set(&early, "other");
    root_run_for(&world, 5);
    begin_set(&late, "k");
    root_run_for(&world, 5);
    EXPECT(questions == 2);
    world.cut[3][1] = false;
    end_set(&early);
    end_set(&late);
    loose_close();
}

TEST(writes_ask_for_their_keys_at_once_if_only_the_peer_has_a_crdt)
{
    open_cluster(CLUSTER_VERSION_MAX);
    world.cut[2][1] = true;
    REQUIRE(loose_run(2, OP_SADD, LEVEL_ONE, "k", "member")->kind == REPLY_INTEGER);
    root_run_for(&world, 10);
    world.cut[2][1] = false;
    const uint64_t began_ms = world.now_ms;
    EXPECT(set_batch() >= WRITES);
    EXPECT(world.now_ms - began_ms < QUERY_PHASE_RETRY_MS);
    EXPECT(loose_holds(2, LEVEL_ALL, "k", "new") && members_at(2) == 0);
    loose_close();
}

TEST(a_version_from_the_far_future_holds_up_no_other_key)
{
    open_cluster(CLUSTER_VERSION_MAX);
    (void)repair_from_fast_clock(3600000);
    for (node_id at = 1; at <= 2; at++) {
        EXPECT(loose_run(at, OP_SET, LEVEL_ALL, "other", "v")->kind == REPLY_STATUS);
    }
    loose_close();
}

TEST(a_replica_that_has_not_saved_the_time_learns_it_by_comparing)
{
    open_cluster(CLUSTER_VERSION_MAX);
    const hlc_time time = repair_from_fast_clock(SKEW_MS);
    replica_at(2)->knows_newest = false;
    empty_log_and_restart(2);
    EXPECT(!replica_at(2)->knows_newest);
    loose_node(2)->ctx->options.checksum_every_ms = 100;
    scrub_schedule(replica_at(2));
    root_run_for(&world, 3000);
    EXPECT(set_batch() == 1 && told_time == time);
    loose_close();
}

TEST(strings_beside_a_set_stay_plain_and_share_a_question_once_the_set_is_stable)
{
    open_cluster(CLUSTER_VERSION_MAX);
    REQUIRE(loose_run(2, OP_SADD, LEVEL_ALL, "set", "member")->kind == REPLY_INTEGER);
    root_run_for(&world, 1000);
    for (int batch = 0; batch < 2; batch++) {
        EXPECT(set_batch() == 1);
    }
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(replica_at(at)->machine.meta.list_count == 1);
    }
    loose_close();
}

TEST(a_write_that_shares_a_question_removes_the_members_of_a_stable_set)
{
    open_cluster(CLUSTER_VERSION_MAX);
    REQUIRE(loose_run(2, OP_SADD, LEVEL_ALL, "k", "member")->kind == REPLY_INTEGER);
    root_run_for(&world, 1000);
    EXPECT(set_batch() == 1);
    EXPECT(members_at(2) == 0);
    loose_close();
}

TEST(a_restart_does_not_hide_a_set_that_a_replica_lacks)
{
    open_cluster(CLUSTER_VERSION_MAX);
    loose_cut_off(3, true);
    REQUIRE(loose_run(1, OP_SADD, LEVEL_ONE, "k", "member")->kind == REPLY_INTEGER);
    root_run_for(&world, 100);
    empty_log(2);
    world_crash(&world, 2, 0);
    root_start(&world, 2);
    REQUIRE(replica_at(2)->first > replica_at(2)->last);
    root_run_for(&world, 3000);
    EXPECT(!leaderless_answers_for_all_keys(replica_at(2)));
    loose_cut_off(3, false);
    root_run_for(&world, 5000);
    EXPECT(set_batch() == 1);
    loose_close();
}
