/* Requests on keys of several groups: what comes back, when all goes well and when not. */
#include "base/err.h"
#include "base/os/heap.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define GROUPS 5

struct bench {
    struct world world;
    struct answer answer;
    keyspace_id keyspace;
};

static bool has_leaders(const struct world *world)
{
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        bool found = false;
        for (node_id id = 1; id <= world->count; id++) {
            const struct node *node = world->places[id].node;
            const struct raft *raft = node != NULL ? node_raft(node->groups, group) : NULL;
            found = found || (raft != NULL && raft->role == RAFT_LEADER &&
                              raft->applied_index >= raft->term_start_index);
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

/* Its keyspace keeps the slot rule, from which requests that could be split are exempt. */
static void bench_open(struct bench *bench, size_t nodes)
{
    *bench = (struct bench){0};
    world_prepare(&bench->world, nodes);
    bench->world.options.shard_count = GROUPS;
    for (node_id id = 1; id <= nodes; id++) {
        world_start(&bench->world, id);
    }
    for (int i = 0; i < 20000 && !has_leaders(&bench->world); i++) {
        world_step(&bench->world);
    }
    REQUIRE(has_leaders(&bench->world));
    const struct cluster_keyspace *keyspace = &root_map(&bench->world)->keyspaces[0];
    struct cluster_command alter = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    alter.keyspace.refuses_cross_shard = true;
    REQUIRE(root_change(&bench->world, 1, &alter) == Q_OK);
    world_run_for(&bench->world, 200); /* All know them. */
}

static void bench_close(struct bench *bench)
{
    answer_deinit(&bench->answer);
    world_close(&bench->world);
}

/* Submits an operation with these arguments, which are words separated by blanks. */
static void ask(
    struct bench *bench, struct answer *answer, node_id at, enum op op, const char *text)
{
    struct bytes args[64];
    size_t count = 0;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        args[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    /* A causal read is split, and so is a write in a leaderless keyspace. */
    const struct request request = {.op = op,
                                    .level = op_writes(op) || op == OP_VERSIONS ? LEVEL_DEFAULT
                                                                                : LEVEL_CAUSAL,
                                    .keyspace = bench->keyspace,
                                    .args = args,
                                    .arg_count = count};
    answer_ask(&bench->world, at, answer, request, 0);
}

static const struct reply_item *run(struct bench *bench, node_id at, enum op op, const char *text)
{
    ask(bench, &bench->answer, at, op, text);
    answer_wait(&bench->world, &bench->answer);
    return &bench->answer.item;
}

/* The items of the last answer, an array of bulks and nils, joined by blanks. */
static const char *items_of(const struct bench *bench, char *out, size_t size)
{
    struct reader r = reader_of(buf_bytes(&bench->answer.reply));
    struct reply_item item;
    size_t used = 0;
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    out[0] = '\0';
    while (reply_read(&r, &item)) {
        used += (size_t)snprintf(out + used, size - used, "%s%.*s", used > 0 ? " " : "",
                                 item.kind == REPLY_NIL ? 3 : (int)item.bytes.size,
                                 item.kind == REPLY_NIL ? "nil" : (const char *)item.bytes.data);
    }
    return out;
}

#define LETTERS "a 1 b 2 c 3 d 4 e 5 f 6 g 7 h 8 i 9"

TEST(the_letters_are_in_several_groups)
{
    struct bench bench;
    bench_open(&bench, 1);
    bool seen[GROUPS] = {false};
    size_t count = 0;
    for (int letter = 'a'; letter <= 'i'; letter++) {
        const char c = (char)letter;
        const group_id group =
            node_group_of_key(bench.world.places[1].node->ctx, KEYSPACE_NONE, bytes_of(&c, 1));
        count += !seen[group - GROUP_FIRST];
        seen[group - GROUP_FIRST] = true;
    }
    EXPECT(count >= 3); /* Or what follows would prove little. */
    bench_close(&bench);
}

TEST(values_come_back_in_the_order_of_the_keys)
{
    struct bench bench;
    char text[256];
    bench_open(&bench, 3);
    EXPECT(run(&bench, 1, OP_MSET, LETTERS)->kind == REPLY_STATUS);
    EXPECT(answer_starts(&bench.answer, "OK"));
    for (node_id at = 1; at <= 3; at++) {
        (void)run(&bench, at, OP_MGET, "i a nothing c c b h g nothing f e d");
        EXPECT(strcmp(items_of(&bench, text, sizeof text), "9 1 nil 3 3 2 8 7 nil 6 5 4") == 0);
    }
    bench_close(&bench);
}

TEST(later_values_of_a_repeated_key_win)
{
    struct bench bench;
    char text[256];
    bench_open(&bench, 1);
    (void)run(&bench, 1, OP_MSET, "a 1 b 1 c 1 a 2 d 1 b 3");
    (void)run(&bench, 1, OP_MGET, "a b c d");
    EXPECT(strcmp(items_of(&bench, text, sizeof text), "2 3 1 1") == 0);
    bench_close(&bench);
}

TEST(counts_are_sums_over_the_groups)
{
    struct bench bench;
    bench_open(&bench, 3);
    (void)run(&bench, 2, OP_MSET, LETTERS);
    EXPECT(run(&bench, 1, OP_DBSIZE, "")->integer == 9);
    EXPECT(run(&bench, 2, OP_EXISTS, "a b z a i")->integer == 4);
    EXPECT(run(&bench, 3, OP_DEL, "a b c z")->integer == 3);
    EXPECT(run(&bench, 3, OP_DBSIZE, "")->integer == 6);
    EXPECT(run(&bench, 1, OP_NOTHING, "")->kind == REPLY_STATUS);
    bench_close(&bench);
}

/* One SCAN; adds the keys to `seen` by their number and returns the cursor. */
static int64_t scan_once(struct bench *bench, int64_t cursor, int64_t count, int *seen)
{
    const struct request request = {.op = OP_SCAN, .a = cursor, .b = count};
    struct reply_item item;
    answer_ask(&bench->world, 1, &bench->answer, request, 0);
    answer_wait(&bench->world, &bench->answer);
    struct reader r = reader_of(buf_bytes(&bench->answer.reply));
    int64_t next = 0;
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY && item.integer == 2);
    REQUIRE(reply_read(&r, &item) && bytes_to_int64(item.bytes, &next));
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    while (reply_read(&r, &item)) {
        int64_t number = 0;
        REQUIRE(bytes_to_int64(item.bytes, &number));
        seen[number]++;
    }
    return next;
}

TEST(a_scan_meets_every_key_of_every_group_once)
{
    static const int64_t COUNTS[] = {1, 7, 1000};
    struct bench bench;
    bench_open(&bench, 3);
    for (int i = 0; i < 200; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "%d value", i);
        (void)run(&bench, 1, OP_SET, text);
    }
    for (size_t c = 0; c < 3; c++) {
        int seen[200] = {0};
        int64_t cursor = 0;
        int calls = 0;
        do {
            cursor = scan_once(&bench, cursor, COUNTS[c], seen);
            calls++;
        } while (cursor != 0 && calls < 1000);
        EXPECT(cursor == 0);
        for (int i = 0; i < 200; i++) {
            EXPECT(seen[i] == 1);
        }
        EXPECT(COUNTS[c] < 1000 || calls == 1);
    }
    bench_close(&bench);
}

TEST(a_scan_walks_through_groups_without_keys_in_one_call)
{
    struct bench bench;
    int seen[10] = {0};
    bench_open(&bench, 3);
    EXPECT(scan_once(&bench, 0, 10, seen) == 0);
    EXPECT(scan_once(&bench, 0, 10000, seen) == 0);
    /* Unless together they could have more than one call may look at. */
    EXPECT(scan_once(&bench, 0, 40000, seen) != 0);
    (void)run(&bench, 1, OP_SET, "7 value");
    int64_t cursor = scan_once(&bench, 0, 10, seen);
    EXPECT(seen[7] == 1);
    EXPECT(cursor == 0 || scan_once(&bench, cursor, 10, seen) == 0);
    EXPECT(seen[7] == 1);
    const struct request bad = {.op = OP_SCAN, .a = -1, .b = 10};
    answer_ask(&bench.world, 1, &bench.answer, bad, 0);
    answer_wait(&bench.world, &bench.answer);
    EXPECT(answer_starts(&bench.answer, "ERR invalid cursor"));
    bench_close(&bench);
}

TEST(a_second_try_with_an_id_does_no_part_twice)
{
    struct bench bench;
    bench_open(&bench, 3);
    (void)run(&bench, 1, OP_MSET, LETTERS);
    char id[40];
    (void)snprintf(id, sizeof id, "%llu-x", (unsigned long long)world_wall(&bench.world.places[1]));
    struct bytes args[9];
    const char *const keys = "abcdefghi";
    for (size_t i = 0; i < 9; i++) {
        args[i] = bytes_of(keys + i, 1);
    }
    const struct request request = {
        .op = OP_DEL, .args = args, .arg_count = 9, .request_id = bytes_of_text(id)};
    for (int i = 0; i < 2; i++) {
        answer_ask(&bench.world, 1, &bench.answer, request, 0);
        answer_wait(&bench.world, &bench.answer);
        EXPECT(bench.answer.item.integer == 9);
    }
    EXPECT(run(&bench, 1, OP_DBSIZE, "")->integer == 0);
    bench_close(&bench);
}

/* One group has evicted request ids up to the present, so to it the id is an old one. */
TEST(a_write_that_one_shard_refuses_is_done_in_none)
{
    struct bench bench;
    bench_open(&bench, 1);
    (void)run(&bench, 1, OP_MSET, LETTERS);
    const struct node *node = bench.world.places[1].node;
    const group_id group = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text("a"));
    shard_time_note_evicted(&groups_replica(node->groups, group)->machine,
                            (struct id_range){0, world_wall(&bench.world.places[1]) + 1000});
    char id[40];
    (void)snprintf(id, sizeof id, "%llu-x", (unsigned long long)world_wall(&bench.world.places[1]));
    const struct bytes keys[] = {bytes_of_text("a"), bytes_of_text("b"), bytes_of_text("c")};
    const struct request request = {
        .op = OP_DEL, .args = keys, .arg_count = 3, .request_id = bytes_of_text(id)};
    answer_ask(&bench.world, 1, &bench.answer, request, 0);
    answer_wait(&bench.world, &bench.answer);
    EXPECT(answer_starts(&bench.answer, "REQIDEXPIRED "));
    EXPECT(run(&bench, 1, OP_EXISTS, "a b c")->integer == 3);
    bench_close(&bench);
}

/* Nodes that lead nothing cannot reach anybody: every part waits for its leader. */
TEST(when_no_part_can_be_done_nothing_is_done_and_the_answer_says_so)
{
    struct bench bench;
    bench_open(&bench, 3);
    for (node_id a = 1; a <= 3; a++) {
        world_cut(&bench.world, a, 1 + a % 3, true);
        for (node_id b = 1; b <= 3; b++) {
            node_peer_changed(bench.world.places[a].node, b == a ? 1 + a % 3 : b, false);
        }
    }
    world_run_for(&bench.world, 3000); /* Leaders step down. */
    ask(&bench, &bench.answer, 1, OP_MSET, LETTERS);
    answer_wait(&bench.world, &bench.answer);
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN"));
    EXPECT(bench.answer.request.refused);
    ask(&bench, &bench.answer, 1, OP_VERSIONS, "a b c");
    answer_wait(&bench.world, &bench.answer);
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN no leader confirmed"));
    bench_close(&bench);
}

TEST(a_leaderless_write_that_is_done_in_part_names_the_other_keys)
{
    struct bench bench;
    bench_open(&bench, 3);
    struct cluster_command create = {.kind = CLUSTER_COMMAND_CREATE,
                                     .made_for = root_map(&bench.world)->version,
                                     .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 3)};
    create.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    create.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    create.keyspace.floor = CLUSTER_LEVEL_ONE;
    REQUIRE(root_change(&bench.world, 1, &create) == Q_OK);
    world_run_for(&bench.world, 500);
    bench.keyspace = cluster_map_keyspace_by_number(root_map(&bench.world), 1)->id;
    world_crash(&bench.world, 3, 0); /* It has the only replica of one shard. */
    world_run_for(&bench.world, 3000);
    const struct bytes said = run(&bench, 1, OP_MSET, LETTERS)->bytes;
    EXPECT(answer_starts(&bench.answer,
                         "OUTCOMEUNKNOWN - the write of several keys is not whole: it was not done "
                         "for '"));
    char text[512];
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size, (const char *)said.data);
    EXPECT(strstr(text, "done for the others") != NULL);
    EXPECT(!bench.answer.request.refused);
    bench_close(&bench);
}

TEST(a_cancelled_request_is_not_answered_and_nothing_is_left_of_it)
{
    struct bench bench;
    bench_open(&bench, 3);
    struct answer answers[3] = {0};
    struct node_load load;
    struct node *node = bench.world.places[2].node;
    ask(&bench, &answers[0], 2, OP_MSET, LETTERS);
    ask(&bench, &answers[1], 2, OP_VERSIONS, "a b c d e f g h i");
    answer_ask(&bench.world, 2, &answers[2], (struct request){.op = OP_SCAN, .b = 5}, 0);
    node_load(node, &load);
    EXPECT(load.requests > 3);
    for (size_t i = 0; i < 3; i++) {
        EXPECT(answers[i].count == 0);
        router_cancel(node->router, &answers[i].request);
        router_cancel(node->router, &answers[i].request);
    }
    node_load(node, &load);
    EXPECT(load.requests == 0 && load.request_bytes == 0);
    world_run_for(&bench.world, 500);
    EXPECT(answers[0].count == 0 && answers[1].count == 0 && answers[2].count == 0);
    bench_close(&bench);
}

TEST(where_there_is_no_room_for_all_parts_none_is_begun)
{
    struct bench bench;
    char text[64];
    bench_open(&bench, 1);
    struct answer first = {0};
    bench.world.places[1].node->ctx->options.parked_max = 2;
    ask(&bench, &first, 1, OP_SET, "x y");
    ask(&bench, &bench.answer, 1, OP_MGET, "a b c d e f g h i");
    EXPECT(answer_starts(&bench.answer, "BUSY too many requests"));
    EXPECT(bench.answer.request.refused);
    answer_wait(&bench.world, &first);
    EXPECT(answer_starts(&first, "OK"));
    answer_deinit(&first);
    /* A lone one is never too large, and one to all groups asks a few at a time. */
    (void)run(&bench, 1, OP_MGET, "a b c d e f");
    EXPECT(strcmp(items_of(&bench, text, sizeof text), "nil nil nil nil nil nil") == 0);
    EXPECT(run(&bench, 1, OP_DBSIZE, "")->integer == 1);
    bench_close(&bench);
}

TEST(local_reads_of_several_groups_are_answered_at_once)
{
    struct bench bench;
    bench_open(&bench, 3);
    (void)run(&bench, 1, OP_MSET, "a 1 b 2 c 3");
    world_run_for(&bench.world, 300);
    const struct bytes args[] = {bytes_of_text("c"), bytes_of_text("b"), bytes_of_text("a")};
    const struct request request = {
        .op = OP_MGET, .args = args, .arg_count = 3, .level = LEVEL_LOCAL};
    answer_ask(&bench.world, 3, &bench.answer, request, 0);
    EXPECT(bench.answer.count == 1);
    char text[64];
    EXPECT(strcmp(items_of(&bench, text, sizeof text), "3 2 1") == 0);
    answer_ask(&bench.world, 3, &bench.answer,
               (struct request){.op = OP_SCAN, .b = 5, .level = LEVEL_LOCAL}, 0);
    EXPECT(bench.answer.count == 1);
    bench_close(&bench);
}

TEST(before_the_cluster_has_formed_nothing_is_done)
{
    struct bench bench = {0};
    world_prepare(&bench.world, 3);
    bench.world.options.shard_count = GROUPS;
    world_start(&bench.world, 1);
    (void)run(&bench, 1, OP_MSET, LETTERS);
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN"));
    (void)run(&bench, 1, OP_MGET, "a b c");
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN"));
    (void)run(&bench, 1, OP_DBSIZE, "");
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN"));
    const struct request request = {.op = OP_SCAN, .b = 5};
    answer_ask(&bench.world, 1, &bench.answer, request, 0);
    answer_wait(&bench.world, &bench.answer);
    EXPECT(answer_starts(&bench.answer, "CLUSTERDOWN"));
    bench_close(&bench);
}

TEST(a_node_that_stops_answers_what_is_scattered)
{
    struct bench bench;
    bench_open(&bench, 3);
    struct answer answers[2] = {0};
    ask(&bench, &answers[0], 2, OP_MSET, LETTERS);
    ask(&bench, &answers[1], 2, OP_VERSIONS, "a b c d e");
    node_free(bench.world.places[2].node);
    bench.world.places[2].node = NULL;
    EXPECT(answer_starts(&answers[0], "CLUSTERDOWN"));
    EXPECT(answer_starts(&answers[1], "CLUSTERDOWN"));
    answer_deinit(&answers[0]);
    answer_deinit(&answers[1]);
    bench_close(&bench);
}
