/* A read whose replicas agree sends only digests. Any other read is a full one. */
#include "base/err.h"
#include "base/os/heap.h"
#include "core/leaderless/rounds/read_round.h"
#include "db/machine/versions.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/leaderless/private.h"

#define READS          20
#define OPERATIONS_MAX 512

static uint16_t program;
static size_t sent[LEADERLESS_MSG_VERDICTS + 1]; /* Messages, by kind. */
static enum world_verdict fate_of_verdicts[4];   /* By sender. */

static enum world_verdict judge(struct world *of, const struct world_message *frame)
{
    static struct origin_operation operations[OPERATIONS_MAX];
    (void)of;
    enum world_verdict fate = WORLD_PASS;
    if (world_message_type(frame) != PEER_LEADERLESS) {
        return fate;
    }
    struct reader r = reader_of(bytes_of(frame->body, frame->size));
    (void)read_bytes(&r, PEER_HEADER_SIZE + 8);
    while (reader_left(&r) > 0) {
        const size_t size = read_u32(&r);
        (void)read_u32(&r);
        struct leaderless_message message;
        REQUIRE(leaderless_message_decode(read_bytes(&r, size), &message, operations,
                                          OPERATIONS_MAX) == Q_OK);
        sent[message.kind]++;
        fate = message.kind == LEADERLESS_MSG_VERDICTS ? fate_of_verdicts[frame->from] : fate;
    }
    return fate;
}

static void choose_program(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->version_max = program;
}

static void open_cluster(uint16_t version)
{
    program = version;
    memset(fate_of_verdicts, 0, sizeof fate_of_verdicts);
    loose_open_tweaked(3, 3, choose_program);
    loose_set(1, LEVEL_ALL, "k", "old");
    loose_settle();
    world.judge = judge;
    memset(sent, 0, sizeof sent);
}

static void begin_get(struct answer *of, enum level level, const char *name, uint32_t timeout_ms)
{
    const struct bytes key = bytes_of_text(name);
    const struct request request = {
        .op = OP_GET, .level = level, .keyspace = loose, .args = &key, .arg_count = 1};
    answer_ask(&world, 1, of, request, timeout_ms);
}

/* Gives one replica a newer version of the key, which no stream carries to the others. */
static void give_only(node_id at, const char *key, const char *value)
{
    struct node *node = loose_node(at);
    const hlc_time time = hlc_from_ms(leaderless_clock_peek_ms(node->leaderless) + 300);
    const struct leaderless_record record = {
        .version.dot = {time, 3}, .key = bytes_of_text(key), .value = bytes_of_text(value)};
    leaderless_log_append(groups_leaderless(node->groups, loose_shard()), LEADERLESS_ENTRY_REPAIR,
                          payload_copy_of(leaderless_scratch_record(node->ctx, &record)), NULL);
    root_run_for(&world, 5);
}

/* Reads a key that exists and one that does not, READS times in one turn. */
static void read_batch(enum level level)
{
    static struct answer answers[READS];
    memset(sent, 0, sizeof sent);
    for (size_t i = 0; i < READS; i++) {
        begin_get(&answers[i], level, i % 2 == 0 ? "k" : "absent", 3000);
    }
    for (size_t i = 0; i < READS; i++) {
        answer_wait(&world, &answers[i]);
        REQUIRE(i % 2 == 0 ? bytes_equal(answers[i].item.bytes, bytes_of_text("old"))
                           : answers[i].item.kind == REPLY_NIL);
        answer_deinit(&answers[i]);
        answers[i] = (struct answer){0};
    }
}

TEST(the_reads_of_a_turn_send_one_message_to_each_peer_that_their_level_needs)
{
    static const enum level levels[] = {LEVEL_CAUSAL, LEVEL_QUORUM, LEVEL_ALL};
    for (uint16_t version = CLUSTER_VERSION_MIN; version <= CLUSTER_VERSION_MAX; version++) {
        const bool has_digests = version >= CLUSTER_VERSION_8;
        open_cluster(version);
        for (size_t peers = 0; peers < 3; peers++) {
            read_batch(levels[peers]);
            EXPECT(sent[LEADERLESS_MSG_DIGESTS] == (has_digests ? peers : 0));
            EXPECT(sent[LEADERLESS_MSG_ASK] == (has_digests ? 0 : peers * READS));
        }
        loose_close();
    }
}

TEST(a_version_that_one_replica_has_is_returned_and_repaired)
{
    for (node_id at = 1; at <= 3; at++) {
        open_cluster(CLUSTER_VERSION_MAX);
        give_only(at, "k", "newer");
        give_only(at, "absent", "present");
        EXPECT(loose_holds(1, LEVEL_ALL, "k", "newer"));
        EXPECT(loose_holds(1, LEVEL_ALL, "absent", "present"));
        for (node_id other = 1; other <= 3; other++) {
            EXPECT(loose_holds(other, LEVEL_ONE, "k", "newer"));
        }
        loose_close();
    }
}

TEST(sets_with_the_same_newest_write_are_the_same_only_with_the_same_older_ones)
{
    open_cluster(CLUSTER_VERSION_MAX);
    loose_cut_off(2, true);
    REQUIRE(loose_run(2, OP_SADD, LEVEL_ONE, "set", "older")->integer == 1);
    root_run_for(&world, 10);
    REQUIRE(loose_run(1, OP_SADD, LEVEL_ONE, "set", "newer")->integer == 1);
    struct leaderless_replica *first = groups_leaderless(loose_node(1)->groups, loose_shard());
    struct leaderless_replica *second = groups_leaderless(loose_node(2)->groups, loose_shard());
    struct stored_version own;
    struct stored_version merged;
    REQUIRE(stored_read(&first->machine, bytes_of_text("set"), &own) == Q_OK);
    leaderless_log_append(second, LEADERLESS_ENTRY_REPAIR,
                          payload_copy_of(leaderless_scratch_record(first->ctx, &own.record)),
                          NULL);
    stored_release(&first->machine, &own);
    root_run_for(&world, 5);
    REQUIRE(stored_read(&first->machine, bytes_of_text("set"), &own) == Q_OK);
    REQUIRE(stored_read(&second->machine, bytes_of_text("set"), &merged) == Q_OK);
    struct leaderless_digest digest = {.dot = own.record.version.dot,
                                       .head = leaderless_record_head(&own.record)};
    EXPECT(dot_compare(digest.dot, merged.record.version.dot) == 0);
    EXPECT(leaderless_digest_matches(&digest, &own.record));
    EXPECT(!leaderless_digest_matches(&digest, &merged.record));
    digest.head = leaderless_record_head(&merged.record);
    EXPECT(!leaderless_digest_matches(&digest, &own.record));
    stored_release(&first->machine, &own);
    stored_release(&second->machine, &merged);
    loose_cut_off(2, false);
    loose_settle();
    memset(sent, 0, sizeof sent);
    EXPECT(loose_run(1, OP_SCARD, LEVEL_ALL, "set", NULL)->integer == 2);
    EXPECT(sent[LEADERLESS_MSG_ASK] == 0);
    loose_close();
}

TEST(a_repeated_verdict_does_not_stand_for_a_lost_one)
{
    open_cluster(CLUSTER_VERSION_MAX);
    give_only(3, "k", "newer");
    fate_of_verdicts[2] = WORLD_TWICE;
    fate_of_verdicts[3] = WORLD_DROP;
    EXPECT(loose_holds(1, LEVEL_ALL, "k", "newer"));
    loose_close();
}

static struct world_message *copies[64];
static size_t copy_count;

/* Keeps the frames that answer reads. */
static enum world_verdict copy_answers(struct world *of, const struct world_message *frame)
{
    memset(sent, 0, sizeof sent);
    const enum world_verdict fate = judge(of, frame);
    if (sent[LEADERLESS_MSG_VERDICTS] + sent[LEADERLESS_MSG_ANSWER] > 0) {
        REQUIRE(copy_count < sizeof copies / sizeof copies[0]);
        copies[copy_count] = heap_alloc_raw(sizeof *frame + frame->size);
        memcpy(copies[copy_count++], frame, sizeof *frame + frame->size);
    }
    return fate;
}

static void restart_reader(void)
{
    world_crash(&world, 1, 0);
    root_start(&world, 1);
    root_run_for(&world, 4000);
}

/* Before cluster version 8 they are ANSWERs, and from then on VERDICTS. */
TEST(answers_to_a_read_from_before_a_restart_do_not_count_for_another)
{
    for (uint16_t version = CLUSTER_VERSION_MIN; version <= CLUSTER_VERSION_MAX; version++) {
        open_cluster(version);
        restart_reader();
        world.judge = copy_answers;
        REQUIRE(loose_holds(1, LEVEL_ALL, "absent", NULL) && copy_count >= 2);
        world.judge = NULL;
        restart_reader();
        give_only(2, "k", "newer");
        give_only(3, "k", "newer");
        struct answer read = {0};
        begin_get(&read, LEVEL_ALL, "k", 3000);
        for (; copy_count > 0; copy_count--) {
            world_post(&world, copies[copy_count - 1], world.now_ms);
            heap_free(copies[copy_count - 1]);
        }
        answer_wait(&world, &read);
        EXPECT(bytes_equal(read.item.bytes, bytes_of_text("newer")));
        answer_deinit(&read);
        loose_close();
    }
}

TEST(a_read_whose_verdicts_are_lost_asks_all_replicas_or_ends_at_its_deadline)
{
    open_cluster(CLUSTER_VERSION_MAX);
    fate_of_verdicts[2] = fate_of_verdicts[3] = WORLD_DROP;
    EXPECT(loose_holds(1, LEVEL_QUORUM, "k", "old"));
    EXPECT(sent[LEADERLESS_MSG_ASK] == 2);
    struct answer hasty = {0};
    begin_get(&hasty, LEVEL_QUORUM, "k", READ_ROUND_RETRY_MS / 5);
    answer_wait(&world, &hasty);
    EXPECT(loose_is_refused(&hasty.item, "NOREPLICAS"));
    answer_deinit(&hasty);
    loose_close();
}

TEST(a_replica_with_a_cut_log_confirms_no_digest)
{
    open_cluster(CLUSTER_VERSION_MAX);
    give_only(3, "k", "newer");
    groups_leaderless(loose_node(2)->groups, loose_shard())->life.is_cut = true;
    EXPECT(loose_holds(1, LEVEL_QUORUM, "k", "newer"));
    loose_close();
}

TEST(a_read_whose_digest_differs_goes_on_although_the_reads_behind_it_hold_the_memory)
{
    static char large[64 * 1024];
    static struct answer answers[READS];
    struct pipeline pipeline = {0};
    struct token token = {0};
    memset(large, 'v', sizeof large - 1);
    open_cluster(CLUSTER_VERSION_MAX);
    loose_set(1, LEVEL_ALL, "large", large);
    loose_settle();
    give_only(2, "k", "newer");
    loose_node(1)->ctx->shared.memory.limit = sizeof large * 8 * (READS / 2);
    for (size_t i = 0; i < READS; i++) {
        answers[i].request.pipeline = &pipeline;
        answers[i].request.token = &token;
        begin_get(&answers[i], LEVEL_ALL, i == 0 ? "k" : "large", 3000);
    }
    for (size_t i = 0; i < READS; i++) {
        answer_wait(&world, &answers[i]);
        EXPECT(bytes_equal(answers[i].item.bytes, bytes_of_text(i == 0 ? "newer" : large)));
        answer_deinit(&answers[i]);
    }
    pipeline_deinit(&pipeline);
    loose_close();
}

/* Records whether the replica had the key "late" when its snapshot was taken. */
static void on_opened(struct backup_opening *opening)
{
    struct leaderless_replica *replica = groups_leaderless(loose_node(1)->groups, loose_shard());
    struct stored_version stored;
    REQUIRE(stored_read(&replica->machine, bytes_of_text("late"), &stored) == Q_OK);
    *(bool *)opening->owner = version_exists(&stored.record.version);
    stored_release(&replica->machine, &stored);
}

TEST(a_backup_from_a_replica_that_lags_has_the_acknowledged_writes)
{
    open_cluster(CLUSTER_VERSION_MAX);
    loose_cut_off(1, true);
    loose_set(2, LEVEL_QUORUM, "late", "acknowledged");
    root_run_for(&world, 10);
    loose_cut_off(1, false);
    bool has_key = false;
    struct backup_opening opening = {.group = loose_shard(), .done = on_opened, .owner = &has_key};
    node_backup_open(loose_node(1)->control, &opening);
    root_run_for(&world, 5000);
    REQUIRE(opening.control == NULL && opening.result == Q_OK);
    EXPECT(has_key);
    loose_close();
}
