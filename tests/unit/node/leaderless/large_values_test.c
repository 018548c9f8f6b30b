/* No key stops repair: values that exceed a frame, many siblings, many tombstones. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/repair/transfer.h"
#include "node/links/pieces.h"

#include <stdio.h>

#define LIMIT       1000
#define MEMBER_SIZE 200

static size_t oversized;

/* A network that does not carry frames of more than a few pieces. */
static enum world_verdict drop_large(struct world *of, const struct world_message *message)
{
    (void)of;
    const bool is_large =
        world_message_type(message) == PEER_LEADERLESS && message->size > (size_t)8 * LIMIT;
    oversized += is_large;
    return is_large ? WORLD_DROP : WORLD_PASS;
}

static const char *member(int number)
{
    static char text[MEMBER_SIZE + 1];
    (void)snprintf(text, sizeof text, "%0*d", MEMBER_SIZE, number);
    return text;
}

static void create_keyspace(bool keeps_siblings, uint32_t value_size_max)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(2, CLUSTER_PLACEMENT_SLOTS, 1)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = 3;
    command.keyspace.keeps_siblings = keeps_siblings;
    command.keyspace.value_size_max = value_size_max;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 1000);
    loose = cluster_map_keyspace_by_number(root_map(&world), 2)->id;
    loose_set(1, LEVEL_ALL, "other", "the clocks are set");
}

static void open_with_small_frames(size_t limit)
{
    loose_open(3, 3, 1);
    create_keyspace(false, 100000);
    oversized = 0;
    world.judge = drop_large;
    for (node_id at = 1; at <= 3; at++) {
        pieces_set_limit(loose_node(at)->links, limit);
    }
    loose_cut_off(3, true);
    for (int i = 0; i < 100; i++) {
        REQUIRE(loose_run(1, OP_SADD, LEVEL_QUORUM, "k", member(i))->integer == 1);
    }
}

TEST(a_value_larger_than_a_frame_is_read_and_repaired_over_a_lossy_network)
{
    open_with_small_frames(LIMIT);
    loose_cut_off(3, false);
    world.twice_percent = 20;
    EXPECT(loose_run(3, OP_SCARD, LEVEL_CAUSAL, "k", NULL)->kind == REPLY_INTEGER);
    world.lose_percent = 5;
    transfer_start(groups_leaderless(loose_node(3)->groups, loose_shard()), 2);
    loose_settle();
    world.lose_percent = 0;
    root_run_for(&world, 6000);
    EXPECT(loose_run(3, OP_SCARD, LEVEL_ALL, "k", NULL)->integer == 100);
    EXPECT(groups_leaderless(loose_node(3)->groups, loose_shard())->transfer == NULL);
    EXPECT(oversized == 0);
    loose_close();
}

#define MESSAGE_SIZE 64

/* Any stretch of the message whose byte i is id + i, now and then cut off or beyond its end. */
static void draw_piece(struct prng *prng, uint64_t id, struct buf *out)
{
    const uint64_t offset = 16 * prng_below(prng, 5);
    const uint64_t size = 16 * prng_below(prng, 3);
    buf_clear(out);
    buf_append_uint(out, prng_between(prng, 1, 3), 1);
    buf_append_uint(out, 1, 8);
    buf_append_uint(out, id, 8);
    buf_append_uint(out, offset, 8);
    buf_append_uint(out, loose_node(1)->ctx->identity.incarnation, 8);
    buf_append_uint(out, MESSAGE_SIZE, 8);
    for (uint64_t i = 0; i < size; i++) {
        buf_append_uint(out, (id + offset + i) & 255, 1);
    }
    if (prng_chance(prng, 1, 8)) {
        buf_chop_to(out, prng_below(prng, PIECES_HEAD_SIZE));
    }
}

TEST(whatever_pieces_come_a_message_is_delivered_whole_and_at_most_once)
{
    struct prng prng;
    struct buf piece = {0};
    uint64_t last_id = 0;
    prng_init(&prng, 1);
    loose_open(3, 3, 1);
    for (uint64_t i = 0; i < 20000; i++) {
        const uint64_t id = 2 + i / 200 - prng_chance(&prng, 1, 4);
        struct buf whole;
        draw_piece(&prng, id, &piece);
        if (!pieces_receive(loose_node(1)->links, 2, (struct pieces_path){.is_leaderless = true},
                            buf_bytes(&piece), &whole)) {
            continue;
        }
        EXPECT(id > last_id && buf_size(&whole) == MESSAGE_SIZE);
        for (size_t k = 0; k < MESSAGE_SIZE; k++) {
            EXPECT(buf_bytes(&whole).data[k] == (uint8_t)(id + k));
        }
        last_id = id;
        buf_deinit(&whole);
    }
    EXPECT(last_id > 50);
    buf_deinit(&piece);
    loose_close();
}

static uint64_t stalled_ms(node_id at)
{
    struct leaderless_summary summary;
    node_leaderless_summary(loose_node(at)->leaderless, &summary);
    return summary.stalled_ms;
}

TEST(a_transfer_that_gets_no_further_is_reported_across_its_attempts)
{
    open_with_small_frames(SIZE_MAX);
    loose_cut_off(3, false);
    root_run_for(&world, 100);
    transfer_start(groups_leaderless(loose_node(3)->groups, loose_shard()), 2);
    root_run_for(&world, 12000);
    EXPECT(oversized > 0 && stalled_ms(3) > 10000 && stalled_ms(1) == 0);
    world.judge = NULL;
    root_run_for(&world, 2000);
    EXPECT(stalled_ms(3) == 0);
    loose_close();
}

/* Node 3 hears nothing of node 2's pages, and an endless other message of it. */
TEST(pieces_of_another_message_do_not_hide_a_stalled_transfer)
{
    struct buf frame = {0};
    open_with_small_frames(SIZE_MAX);
    loose_cut_off(3, false);
    root_run_for(&world, 100);
    transfer_start(groups_leaderless(loose_node(3)->groups, loose_shard()), 2);
    for (uint64_t offset = 0; offset < 30; offset++) {
        buf_clear(&frame);
        buf_append_uint(&frame, leaderless_clock_announce(loose_node(2)->leaderless), 8);
        buf_append_uint(&frame, PIECES_HEAD_SIZE + 1, 4);
        buf_append_uint(&frame, PIECES_GROUP, 4);
        buf_append_uint(&frame, 1, 1);
        const uint64_t head[] = {1, 1, offset, loose_node(3)->ctx->identity.incarnation, 1000};
        buf_append(&frame, bytes_of(head, sizeof head));
        buf_append_uint(&frame, PEER_HINTS, 1);
        struct reader r = reader_of(buf_bytes(&frame));
        leaderless_shards_receive(loose_node(3)->leaderless, 2, &r);
        root_run_for(&world, 100);
    }
    EXPECT(pieces_incoming(loose_node(3)->links, 2).size == 30 && stalled_ms(3) >= 3000);
    buf_deinit(&frame);
    loose_close();
}

TEST(a_page_that_arrives_slowly_in_pieces_is_progress)
{
    open_with_small_frames(LIMIT);
    loose_cut_off(3, false);
    root_run_for(&world, 1);
    world.delay_max_ms = 100;
    struct leaderless_replica *replica = groups_leaderless(loose_node(3)->groups, loose_shard());
    transfer_start(replica, 2);
    int took_ms = 0;
    for (; took_ms < 20000 && replica->transfer != NULL; took_ms++) {
        REQUIRE(stalled_ms(3) < 1000);
        root_step(&world);
    }
    EXPECT(took_ms > 1000 && replica->transfer == NULL);
    loose_close();
}

TEST(tombstones_do_not_count_against_the_size_of_a_set)
{
    loose_open(3, 3, 1);
    create_keyspace(false, 1024);
    loose_cut_off(3, true);
    for (int i = 0; i < 30; i++) {
        EXPECT(loose_run(1, OP_SADD, LEVEL_ONE, "k", member(i))->kind == REPLY_INTEGER);
        EXPECT(loose_run(1, OP_SREM, LEVEL_ONE, "k", member(i))->integer == 1);
    }
    struct leaderless_summary summary;
    node_leaderless_summary(loose_node(1)->leaderless, &summary);
    EXPECT(summary.tombstone_bytes == (uint64_t)30 * (MEMBER_SIZE + 17));
    for (int i = 0; i < 4; i++) {
        EXPECT(loose_run(1, OP_SADD, LEVEL_ONE, "k", member(100 + i))->kind == REPLY_INTEGER);
    }
    EXPECT(loose_is_refused(loose_run(1, OP_SADD, LEVEL_ONE, "k", member(200)), "TOOBIG"));
    loose_cut_off(3, false);
    root_run_for(&world, 4000);
    node_leaderless_summary(loose_node(1)->leaderless, &summary);
    EXPECT(summary.tombstone_bytes == 0);
    loose_close();
}

static const struct reply_item *replace(node_id at, const char *context, const char *value)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text(context), bytes_of_text(value)};
    const struct request request = {
        .op = OP_REPLACE, .level = LEVEL_ONE, .keyspace = loose, .args = args, .arg_count = 3};
    answer_ask(&world, at, &answer, request, 1000);
    answer_wait(&world, &answer);
    return &answer.item;
}

/* The string at that place of the reply to Q.SIBLINGS; the context is at 0. */
static bool siblings_have(node_id at, size_t place, const char *value)
{
    struct reply_item item;
    (void)loose_run(at, OP_SIBLINGS, LEVEL_ONE, "k", NULL);
    struct reader r = reader_of(buf_bytes(&answer.reply));
    for (size_t i = 0; i < place + 2; i++) {
        REQUIRE(reply_read(&r, &item));
    }
    return bytes_equal(item.bytes, bytes_of_text(value));
}

TEST(the_limit_counts_living_siblings_and_more_from_a_merge_can_be_read_and_deleted)
{
    loose_open(3, 3, 1);
    create_keyspace(true, 1024);
    loose_cut_off(3, true);
    for (size_t i = 0; i < CRDT_SIBLINGS_MAX; i++) {
        EXPECT(replace(1, "1.1", "left")->kind == REPLY_STATUS);
        EXPECT(replace(3, "", "right")->kind == REPLY_STATUS);
    }
    EXPECT(loose_is_refused(replace(1, "1.1", "one too many"), "ERR"));
    loose_cut_off(3, false);
    loose_settle();
    loose_set(2, LEVEL_ONE, "k", "newest");
    EXPECT(siblings_have(2, 1, "newest") && loose_holds(2, LEVEL_ONE, "k", "newest"));
    EXPECT(loose_run(2, OP_DEL, LEVEL_ALL, "k", NULL)->integer == 1);
    EXPECT(loose_holds(1, LEVEL_ALL, "k", NULL));
    loose_close();
}

TEST(the_newest_sibling_is_shown_with_what_was_counted_on_it)
{
    loose_open(3, 3, 1);
    create_keyspace(true, 1024);
    const struct bytes key = bytes_of_text("k");
    const struct request increment = {
        .op = OP_INCRBY, .keyspace = loose, .a = 1, .args = &key, .arg_count = 1};
    answer_ask(&world, 1, &answer, increment, 1000);
    answer_wait(&world, &answer);
    EXPECT(siblings_have(1, 0, "") && siblings_have(1, 1, "1"));
    loose_set(1, LEVEL_ONE, "k", "10");
    answer_ask(&world, 1, &answer, increment, 1000);
    answer_wait(&world, &answer);
    EXPECT(siblings_have(1, 1, "11"));
    loose_close();
}

static uint64_t link_free_at_ms;

static enum world_verdict delay_large(struct world *of, const struct world_message *message)
{
    return world_message_type(message) == PEER_LEADERLESS && message->size > 1000000 &&
                   of->now_ms < link_free_at_ms
               ? WORLD_DROP
               : WORLD_PASS;
}

static void allow_large(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->value_size_max = VALUE_SIZE_MAX;
    options->log_keep_bytes = 4 * VALUE_SIZE_MAX;
    options->request_timeout_ms = 1000;
}

TEST(a_large_write_gets_time_for_its_size_unless_it_has_its_own_timeout)
{
    static uint8_t value[4 << 20];
    loose_open_tweaked(4, 3, allow_large);
    create_keyspace(false, sizeof value);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of(value, sizeof value)};
    const struct request set = {
        .op = OP_SET, .level = LEVEL_QUORUM, .keyspace = loose, .args = args, .arg_count = 2};
    world.judge = delay_large;
    /* One of the four nodes forwards. The fifth write has a timeout. */
    for (node_id i = 0; i < 5; i++) {
        link_free_at_ms = world.now_ms + 1500;
        answer_ask(&world, 1 + i % 4, &answer, set, i < 4 ? 0 : 1000);
        root_run_for(&world, 3100);
        REQUIRE(answer.count == 1);
        EXPECT(i < 4 ? answer.item.kind == REPLY_STATUS
                     : loose_is_refused(&answer.item, "OUTCOMEUNKNOWN"));
    }
    loose_close();
}
