/* A write covers its client's past, also at a replica that has not received it. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#include <stdio.h>

#define WORDS_MAX 4

struct command {
    enum op op;
    const char *words[WORDS_MAX]; /* Behind the key. */
    int64_t by;
};

/* The client writes `first` at node 1 and `second` at node 3; then `read` gives `result`. */
struct sequence {
    struct command first;
    struct command second;
    const char *reply; /* To `second`, when node 3 can reach a replica that has `first`. */
    struct command read;
    const char *result;
};

static const struct sequence SEQUENCES[] = {
    {{OP_SADD, {"m"}, 0}, {OP_SREM, {"m"}, 0}, "1", {OP_SCARD, {NULL}, 0}, "0"},
    {{OP_SADD, {"m"}, 0}, {OP_DEL, {NULL}, 0}, "1", {OP_EXISTS, {NULL}, 0}, "0"},
    {{OP_SADD, {"m"}, 0}, {OP_SADD, {"m"}, 0}, "0", {OP_SCARD, {NULL}, 0}, "1"},
    {{OP_HSET, {"f", "v"}, 0}, {OP_DEL, {NULL}, 0}, "1", {OP_EXISTS, {NULL}, 0}, "0"},
    {{OP_HSET, {"f", "v"}, 0}, {OP_HDEL, {"f"}, 0}, "1", {OP_EXISTS, {NULL}, 0}, "0"},
    {{OP_INCRBY, {NULL}, 5}, {OP_SET, {"0"}, 0}, "OK", {OP_GET, {NULL}, 0}, "0"},
    {{OP_INCRBY, {NULL}, 5}, {OP_DEL, {NULL}, 0}, "1", {OP_INCRBY, {NULL}, 1}, "1"},
    {{OP_INCRBY, {NULL}, 5}, {OP_INCRBY, {NULL}, 1}, "6", {OP_GET, {NULL}, 0}, "6"},
    {{OP_SET, {"x"}, 0}, {OP_DEL, {NULL}, 0}, "1", {OP_SADD, {"m"}, 0}, "1"},
    {{OP_SET, {"x"}, 0}, {OP_SADD, {"m"}, 0}, "WRONGTYPE", {OP_GET, {NULL}, 0}, "x"},
};
#define SEQUENCE_COUNT (sizeof SEQUENCES / sizeof SEQUENCES[0])

/* The reply as text; of an error its first word, of an array its length. */
static const char *run(node_id at, enum level level, const char *key, struct command command)
{
    static char text[64];
    struct bytes args[1 + WORDS_MAX] = {bytes_of_text(key)};
    size_t count = 1;
    for (; command.words[count - 1] != NULL; count++) {
        args[count] = bytes_of_text(command.words[count - 1]);
    }
    const struct request request = {.op = command.op,
                                    .level = level,
                                    .keyspace = loose,
                                    .a = command.by,
                                    .args = args,
                                    .arg_count = (uint32_t)count};
    answer_ask(&world, at, &answer, request, 2000);
    answer_wait(&world, &answer);
    const struct reply_item *item = &answer.item;
    if (item->kind == REPLY_INTEGER || item->kind == REPLY_ARRAY) {
        (void)snprintf(text, sizeof text, "%lld", (long long)item->integer);
    } else {
        (void)snprintf(text, sizeof text, "%.*s", (int)item->bytes.size,
                       item->bytes.size > 0 ? (const char *)item->bytes.data : "");
        text[strcspn(text, " ")] = '\0';
    }
    return text;
}

static bool is(const char *got, const char *wanted)
{
    if (strcmp(got, wanted) != 0) {
        printf("# got \"%s\", not \"%s\"\n", got, wanted);
    }
    return strcmp(got, wanted) == 0;
}

/* Node 3 answers questions and is answered, but takes no streams for a while. */
static void hold_streams_back(uint64_t ms)
{
    for (node_id from = 1; from <= 2; from++) {
        links_peer(loose_node(3)->links, from)->leaderless->resumes_at_ms =
            loose_node(3)->ctx->now_ms + ms;
    }
}

static void open_cluster(void)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    loose_settle();
}

static bool holds_when_lagging(const struct sequence *sequence, enum level level, bool has_token)
{
    struct token token = {0};
    open_cluster();
    answer.request.token = has_token ? &token : NULL;
    hold_streams_back(300);
    (void)run(1, has_token ? LEVEL_CAUSAL : LEVEL_QUORUM, "key", sequence->first);
    const bool holds = is(run(3, level, "key", sequence->second), sequence->reply) &&
                       is(run(2, level, "key", sequence->read), sequence->result);
    loose_settle();
    loose_close();
    return holds;
}

TEST(a_causal_write_at_a_lagging_replica_fetches_its_clients_past)
{
    for (size_t i = 0; i < SEQUENCE_COUNT; i++) {
        EXPECT(holds_when_lagging(&SEQUENCES[i], LEVEL_CAUSAL, true));
    }
}

TEST(a_quorum_write_covers_what_a_quorum_acknowledged_to_other_clients)
{
    for (size_t i = 0; i < SEQUENCE_COUNT; i++) {
        EXPECT(holds_when_lagging(&SEQUENCES[i], i % 2 == 0 ? LEVEL_ALL : LEVEL_QUORUM, false));
    }
}

/* Node 3 gets the second removal, which finds nothing left to remove, before the first. */
TEST(a_client_reads_its_removal_of_what_another_has_just_removed)
{
    static const struct command additions[] = {{OP_SADD, {"m"}, 0}, {OP_HSET, {"f", "v"}, 0}};
    const struct command deletion = {OP_DEL, {NULL}, 0};
    for (size_t i = 0; i < 2; i++) {
        struct token token = {0};
        open_cluster();
        answer.request.token = &token;
        (void)run(1, LEVEL_ALL, "key", additions[i]);
        answer.request.token = NULL;
        world_cut(&world, 1, 3, true);
        REQUIRE(is(run(1, LEVEL_QUORUM, "key", deletion), "1"));
        answer.request.token = &token;
        REQUIRE(is(run(2, LEVEL_CAUSAL, "key", deletion), "0"));
        root_run_for(&world, 10);
        EXPECT(is(run(3, LEVEL_CAUSAL, "key", (struct command){OP_EXISTS, {NULL}, 0}), "0"));
        loose_close();
    }
}

/* Only nodes 1 and 2 of five have the first removal, and they are cut off after the second. */
TEST(a_quorum_removal_spreads_the_removal_that_it_finds)
{
    static const struct command pairs[][2] = {
        {{OP_SADD, {"m"}, 0}, {OP_DEL, {NULL}, 0}},
        {{OP_SADD, {"m"}, 0}, {OP_SREM, {"m"}, 0}},
        {{OP_HSET, {"f", "v"}, 0}, {OP_DEL, {NULL}, 0}},
        {{OP_HSET, {"f", "v"}, 0}, {OP_HDEL, {"f"}, 0}},
        {{OP_INCRBY, {NULL}, 5}, {OP_DEL, {NULL}, 0}},
        {{OP_SET, {"x"}, 0}, {OP_DEL, {NULL}, 0}},
    };
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        loose_open(5, 5, 1);
        loose_set(1, LEVEL_ALL, "k", "the clocks are set");
        loose_settle();
        (void)run(1, LEVEL_ALL, "key", pairs[i][0]);
        for (node_id node = 3; node <= 5; node++) {
            world_cut(&world, 1, node, true);
        }
        REQUIRE(is(run(1, LEVEL_CAUSAL, "key", pairs[i][1]), "1"));
        root_run_for(&world, 10);
        REQUIRE(is(run(2, LEVEL_QUORUM, "key", pairs[i][1]), "0"));
        loose_cut_off(2, true);
        EXPECT(is(run(3, LEVEL_QUORUM, "key", (struct command){OP_EXISTS, {NULL}, 0}), "0"));
        loose_close();
    }
}

/* Only nodes 1 and 2 of five have the `causal` write, and they are cut off after the next one. */
TEST(a_quorum_write_spreads_the_writes_that_it_builds_on)
{
    static const struct sequence built[] = {
        {{OP_INCRBY, {NULL}, 5}, {OP_INCRBY, {NULL}, 1}, "16", {OP_GET, {NULL}, 0}, "16"},
        {{OP_SET, {"20"}, 0}, {OP_INCRBY, {NULL}, 1}, "21", {OP_GET, {NULL}, 0}, "21"},
        {{OP_DEL, {NULL}, 0}, {OP_SADD, {"m"}, 0}, "1", {OP_SCARD, {NULL}, 0}, "1"},
        {{OP_DEL, {NULL}, 0}, {OP_HSET, {"f", "v"}, 0}, "1", {OP_HLEN, {NULL}, 0}, "1"},
    };
    for (size_t i = 0; i < sizeof built / sizeof built[0]; i++) {
        loose_open(5, 5, 1);
        loose_set(1, LEVEL_ALL, "key", "10");
        loose_settle();
        for (node_id node = 3; node <= 5; node++) {
            world_cut(&world, 1, node, true);
        }
        (void)run(1, LEVEL_CAUSAL, "key", built[i].first);
        root_run_for(&world, 10);
        REQUIRE(is(run(2, LEVEL_QUORUM, "key", built[i].second), built[i].reply));
        loose_cut_off(2, true);
        EXPECT(is(run(3, LEVEL_QUORUM, "key", built[i].read), built[i].result));
        loose_close();
    }
}

static void heal(void)
{
    loose_cut_off(3, false);
    root_run_for(&world, 3000);
    loose_settle();
}

TEST(a_removal_in_a_partition_takes_effect_when_the_past_arrives)
{
    for (size_t i = 0; i < 2 * SEQUENCE_COUNT; i++) {
        const struct sequence *sequence = &SEQUENCES[i % SEQUENCE_COUNT];
        struct token token = {0};
        if (sequence->second.op == OP_SADD) {
            continue;
        }
        open_cluster();
        answer.request.token = &token;
        loose_cut_off(3, true);
        (void)run(1, LEVEL_CAUSAL, "key", sequence->first);
        (void)run(3, i < SEQUENCE_COUNT ? LEVEL_CAUSAL : LEVEL_ONE, "key", sequence->second);
        EXPECT(answer.item.kind != REPLY_ERROR);
        heal();
        EXPECT(is(run(2, LEVEL_CAUSAL, "key", sequence->read), sequence->result));
        loose_close();
    }
}

TEST(what_others_add_meanwhile_survives_a_removal_in_a_partition)
{
    const struct command increment = {OP_INCRBY, {NULL}, 1};
    const struct command deletion = {OP_DEL, {NULL}, 0};
    struct token token = {0};
    open_cluster();
    loose_cut_off(3, true);
    root_run_for(&world, 2000);
    answer.request.token = &token;
    (void)run(1, LEVEL_CAUSAL, "set", (struct command){OP_SADD, {"seen"}, 0});
    for (int i = 0; i < 40; i++) {
        (void)run(1, LEVEL_CAUSAL, "counter", increment);
    }
    answer.request.token = NULL;
    (void)run(1, LEVEL_CAUSAL, "set", (struct command){OP_SADD, {"unseen"}, 0});
    for (int i = 0; i < 70; i++) {
        (void)run(1, LEVEL_CAUSAL, "counter", increment);
    }
    answer.request.token = &token;
    (void)run(3, LEVEL_CAUSAL, "set", deletion);
    (void)run(3, LEVEL_CAUSAL, "counter", deletion);
    heal();
    world_crash(&world, 2, 0);
    root_run_for(&world, 1000);
    root_start(&world, 2);
    loose_settle();
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(loose_holds(at, LEVEL_ONE, "counter", "70"));
        EXPECT(is(run(at, LEVEL_ONE, "set", (struct command){OP_SCARD, {NULL}, 0}), "1"));
        EXPECT(is(run(at, LEVEL_ONE, "set", (struct command){OP_SISMEMBER, {"unseen"}, 0}), "1"));
    }
    EXPECT(is(run(1, LEVEL_CAUSAL, "counter", increment), "71"));
    loose_close();
}

TEST(a_set_of_a_client_that_only_used_strings_asks_nobody)
{
    struct token token = {0};
    open_cluster();
    answer.request.token = &token;
    loose_cut_off(3, true);
    loose_set(1, LEVEL_CAUSAL, "key", "first");
    const uint64_t asked_ms = loose_node(3)->ctx->now_ms;
    loose_set(3, LEVEL_CAUSAL, "key", "second");
    EXPECT(loose_node(3)->ctx->now_ms - asked_ms < 50);
    EXPECT(groups_leaderless(loose_node(3)->groups, loose_shard())->machine.meta.list_count == 0);
    loose_close();
}
