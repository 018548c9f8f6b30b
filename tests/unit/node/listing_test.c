/* SCAN returns every key that exists throughout: across reshards, from nodes with an old map, and
 * from leaderless replicas that lag. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/router/scan/scan_cursor.h"
#include "node/router/scan/scan_page.h"

#include <stdio.h>

#define KEYS        90
#define PATIENCE_MS 60000

struct listing {
    enum level level;
    uint64_t cursor;
    int seen[KEYS];
    char last[16]; /* Empty = none yet. */
    bool is_in_order;
};

static const struct cluster_keyspace *keyspace(void)
{
    return cluster_map_keyspace(root_map(&world), loose);
}

static bool is_known_everywhere(void)
{
    bool is_known = keyspace()->next_count == 0;
    for (node_id at = 1; at <= world.count; at++) {
        is_known = is_known && node_map(loose_node(at)->ctx)->version == root_map(&world)->version;
    }
    return is_known;
}

static void settle(void)
{
    for (int i = 0; i < PATIENCE_MS && !is_known_everywhere(); i++) {
        root_step(&world);
    }
    REQUIRE(is_known_everywhere());
}

static const char *key_text(int i)
{
    static char text[16];
    (void)snprintf(text, sizeof text, "%d", i);
    return text;
}

/* Four nodes, and KEYS keys in three replicas. */
static void open_keyspace(enum cluster_engine engine,
                          enum cluster_placement placement,
                          uint16_t shards)
{
    const bool is_raft = engine == CLUSTER_ENGINE_RAFT;
    answer = (struct answer){0};
    world_prepare(&world, 4);
    world.options.shard_count = 1;
    world.delay_max_ms = 3;
    root_open(&world);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, placement, shards)};
    command.keyspace.engine = engine;
    command.keyspace.level = is_raft ? CLUSTER_LEVEL_LINEARIZABLE : CLUSTER_LEVEL_QUORUM;
    command.keyspace.floor = is_raft ? CLUSTER_LEVEL_LOCAL : CLUSTER_LEVEL_ONE;
    command.keyspace.replication = 3;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    root_run_for(&world, 1000);
    loose = cluster_map_keyspace_by_number(root_map(&world), 1)->id;
    settle();
    for (int i = 0; i < KEYS; i++) {
        loose_set(1, LEVEL_DEFAULT, key_text(i), "value");
    }
}

static void reshard(uint16_t shards)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = shards;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
}

/* False when the page was refused. */
static bool read_page(struct listing *listing, node_id at, int64_t count)
{
    const struct request request = {.op = OP_SCAN,
                                    .keyspace = loose,
                                    .level = listing->level,
                                    .a = (int64_t)listing->cursor,
                                    .b = count};
    loose_node(at)->ctx->args[0] =
        (struct bytes){0}; /* As in a node that has decoded no request yet. */
    answer_ask(&world, at, &answer, request, 5000);
    answer_wait(&world, &answer);
    size_t found = 0;
    struct bytes keys;
    if (!scan_reply_read(buf_bytes(&answer.reply), &listing->cursor, &found, &keys)) {
        return false;
    }
    struct reader r = reader_of(keys);
    struct reply_item item;
    while (reply_read(&r, &item)) {
        int64_t number = 0;
        REQUIRE(bytes_to_int64(item.bytes, &number) && number < KEYS);
        listing->seen[number]++;
        listing->is_in_order =
            listing->last[0] == '\0' ||
            (listing->is_in_order && scan_is_behind(item.bytes, bytes_of_text(listing->last)));
        (void)snprintf(listing->last, sizeof listing->last, "%d", (int)number);
    }
    return true;
}

static void read_rest(struct listing *listing, node_id at, int64_t count)
{
    do {
        REQUIRE(read_page(listing, at, count));
    } while (listing->cursor != 0);
}

static int count_seen(const struct listing *listing, int times)
{
    int count = 0;
    for (int i = 0; i < KEYS; i++) {
        count += listing->seen[i] == times;
    }
    return count;
}

/* Whole listings, one after the other and from node to node, until the reshard is over. */
static void list_during_reshard(uint16_t shards, struct prng *prng)
{
    struct listing spanning = {0};
    REQUIRE(read_page(&spanning, 1, 30));
    reshard(shards);
    for (int i = 0; i < 2000 && !is_known_everywhere(); i++) {
        struct listing listing = {0};
        const int64_t count = prng_chance(prng, 1, 2) ? 1000 : 40;
        do {
            REQUIRE(read_page(&listing, (node_id)prng_between(prng, 1, 4), count));
        } while (listing.cursor != 0);
        REQUIRE(count_seen(&listing, 1) == KEYS && listing.is_in_order);
    }
    settle();
    read_rest(&spanning, 4, 7);
    REQUIRE(count_seen(&spanning, 1) == KEYS && spanning.is_in_order);
}

TEST(every_key_comes_once_and_in_order_across_reshards)
{
    static const enum cluster_placement PLACEMENTS[] = {
        CLUSTER_PLACEMENT_SLOTS, CLUSTER_PLACEMENT_RING, CLUSTER_PLACEMENT_MOD};
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < 6; i++) {
        open_keyspace(i < 3 ? CLUSTER_ENGINE_RAFT : CLUSTER_ENGINE_LEADERLESS, PLACEMENTS[i % 3],
                      5);
        list_during_reshard(2, &prng);
        list_during_reshard(3, &prng);
        EXPECT(keyspace()->shard_count == 3);
        loose_close();
    }
}

TEST(a_node_with_the_map_from_before_a_reshard_misses_no_key)
{
    open_keyspace(CLUSTER_ENGINE_RAFT, CLUSTER_PLACEMENT_MOD, 1);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    node_id stale = 1;
    while (cluster_members_have(&shard->replicas, stale)) {
        stale++;
    }
    struct listing listing = {0};
    loose_cut_off(stale, true);
    root_run_for(&world, 15000);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace()->changed, .keyspace = *keyspace()};
    command.keyspace.shard_count = 3;
    REQUIRE(root_change(&world, shard->replicas.nodes[0], &command) == Q_OK);
    root_run_for(&world, 5000);
    REQUIRE(keyspace()->shard_count == 3);
    struct node *node = loose_node(stale);
    REQUIRE(node_keyspace(node->ctx, loose)->shard_count == 1);
    node->control->metadata->exchange.ask_at_ms = node->ctx->now_ms + 2000;
    node->control->metadata->exchange.probe_at_ms = node->ctx->now_ms + 2000;
    loose_cut_off(stale, false);
    read_rest(&listing, stale, 1000);
    EXPECT(count_seen(&listing, 1) == KEYS);
    loose_close();
}

TEST(a_cursor_of_another_order_starts_a_merged_scan_over)
{
    open_keyspace(CLUSTER_ENGINE_RAFT, CLUSTER_PLACEMENT_RING, 5);
    struct listing listing = {.cursor = KEY_PLACE_END / 2};
    read_rest(&listing, 3, 10);
    EXPECT(count_seen(&listing, 1) == KEYS);
    loose_close();
}

/* The replica gets no stream for a while, but answers. */
static node_id make_replica_lag(struct token *token)
{
    open_keyspace(CLUSTER_ENGINE_LEADERLESS, CLUSTER_PLACEMENT_SLOTS, 1);
    const struct cluster_members replicas =
        cluster_map_shard(root_map(&world), loose_shard())->replicas;
    const node_id lagging = replicas.nodes[0];
    for (int i = 0; i < KEYS / 2; i++) {
        REQUIRE(loose_run(lagging, OP_DEL, LEVEL_ALL, key_text(i), NULL)->integer == 1);
    }
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.watch_ms = 100;
        loose_node(at)->ctx->options.resume_delay_ms = 20000;
    }
    loose_cut_off(lagging, true);
    root_run_for(&world, 3000);
    answer.request.token = token;
    for (int i = 0; i < KEYS; i++) {
        const enum op op = i < KEYS / 2 ? OP_SET : OP_DEL;
        const char *value = op == OP_SET ? "new" : NULL;
        REQUIRE(loose_run(replicas.nodes[1], op, LEVEL_QUORUM, key_text(i), value)->kind !=
                REPLY_ERROR);
    }
    loose_cut_off(lagging, false);
    root_run_for(&world, 1000);
    return lagging;
}

static bool lists_first_half(node_id at, enum level level, int64_t count)
{
    struct listing listing = {.level = level};
    read_rest(&listing, at, count);
    bool is_right = listing.is_in_order;
    for (int i = 0; i < KEYS; i++) {
        is_right = is_right && listing.seen[i] == (i < KEYS / 2 ? 1 : 0);
    }
    return is_right;
}

TEST(a_leaderless_replica_that_lags_lists_what_a_read_would_find)
{
    static const enum level LEVELS[] = {LEVEL_CAUSAL, LEVEL_QUORUM, LEVEL_ALL};
    for (size_t i = 0; i < 3; i++) {
        struct token token = {0};
        const node_id lagging = make_replica_lag(&token);
        answer.request.token = LEVELS[i] == LEVEL_CAUSAL ? &token : NULL;
        EXPECT(!lists_first_half(lagging, LEVEL_ONE, 1000));
        EXPECT(lists_first_half(lagging, LEVELS[i], i == 1 ? 1000 : 7));
        for (node_id at = 1; at <= 4; at++) {
            EXPECT(lists_first_half(at, LEVELS[i], 1000));
        }
        loose_close();
    }
}

TEST(a_leaderless_listing_that_cannot_be_complete_is_refused)
{
    struct token token = {0};
    const node_id lagging = make_replica_lag(&token);
    loose_cut_off(lagging, true);
    struct listing listing = {.level = LEVEL_CAUSAL};
    EXPECT(!read_page(&listing, lagging, 1000) && loose_is_refused(&answer.item, "CAUSAL"));
    listing.level = LEVEL_QUORUM;
    EXPECT(!read_page(&listing, lagging, 1000) && loose_is_refused(&answer.item, "NOREPLICAS"));
    loose_close();
}
