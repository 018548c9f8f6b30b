/* Fields that expire: when they are hidden, and how they are removed. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "unit/db/collection/rows.h"
#include "unit/db/rows.h"

#define FIELD_COUNT 150
#define NEVER       UINT64_MAX

static void tick(struct bench *bench)
{
    (void)write_one(bench, (struct request){.op = OP_TICK});
}

static bool holds_nothing(struct bench *bench)
{
    (void)maintain_fully(bench);
    const struct shard_meta *meta = &bench->machine.meta;
    return rows_of_space(bench, SPACE_KEY) == 0 && rows_of_space(bench, SPACE_PAGE) == 0 &&
           rows_of_space(bench, SPACE_ELEMENT) == 0 && rows_of_space(bench, SPACE_EXPIRY) == 0 &&
           meta->expiring_count == 0 && meta->layout.field_expiry_rows == 0;
}

TEST(a_hash_goes_with_its_last_field_and_keeps_a_time_of_its_own)
{
    static const char *const rows[][2] = {
        {"HSETEX h PX 100 FIELDS 1 a 1", ":1"},  {"PTTL h", ":-1"},     {"PEXPIRE h 500 NX", ":1"},
        {"HSETEX h PX 200 FIELDS 1 b 2", ":1"},  {"RENAME h k", "+OK"}, {"PTTL k", ":500"},
        {"HPTTL k FIELDS 2 a b", "*2 :100 :200"}};
    struct bench bench;
    uint64_t keys = 0;
    uint64_t expiring = 0;
    bench_open(&bench);
    bench_use_trees(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench.ms += 199;
    tick(&bench);
    EXPECT(line_says(&bench, RESP2, "HGETALL k", "*2 $1 b $1 2"));
    EXPECT(machine_count_keys(&bench.machine, &keys, &expiring) && keys == 1 && expiring == 1);
    bench.ms++;
    tick(&bench);
    EXPECT(holds_nothing(&bench));
    bench_close(&bench);
}

TEST(a_read_waits_for_a_field_that_only_the_leaders_clock_has_passed)
{
    struct bench bench;
    struct line line;
    uint64_t due_ms = 0;
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "HSET h a 1 b 2", ":2"));
    EXPECT(line_says(&bench, RESP2, "HPEXPIRE h 100 FIELDS 1 a", "*1 :1"));
    EXPECT(line_parse(&bench, "HLEN h", &line));
    for (uint64_t ms = 99; ms <= 101; ms++) {
        EXPECT(machine_read_at(&bench.machine, &line.request, MS0 + ms, &bench.reply, &due_ms) ==
               Q_OK);
        EXPECT(due_ms == (ms < 100 ? 0 : MS0 + 100));
    }
    bench_close(&bench);
}

TEST(a_hash_of_release_0_1_becomes_a_tree_when_a_field_gets_a_time)
{
    static const char *const rows[][2] = {{"HSET h a 1 b 2 c 3", ":3"},
                                          {"PEXPIRE h 900", ":1"},
                                          {"HGETDEL h FIELDS 1 c", "*1 $1 3"},
                                          {"HTTL h FIELDS 1 a", "*1 :-1"},
                                          {"HPEXPIRE h 100 FIELDS 1 a", "*1 :1"},
                                          {"HPTTL h FIELDS 3 a b c", "*3 :100 :-1 :-2"},
                                          {"PTTL h", ":900"}};
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    EXPECT(rows_of_space(&bench, SPACE_ELEMENT) == 0 && bench.machine.meta.list_count == 0);
    bench.ms += 900;
    tick(&bench);
    EXPECT(holds_nothing(&bench));
    bench_close(&bench);
}

TEST(one_entry_removes_a_bounded_number_of_fields_and_the_rest_are_hidden)
{
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    bench.machine.purge_max = 1;
    EXPECT(line_says(&bench, RESP2, "HSET h stays 1", ":1"));
    for (int i = 0; i < 10 * PURGE_FIELDS_PER_KEY; i++) {
        (void)line_format(&bench, "HSETEX h PX 5 FIELDS 1 f%d v", i);
    }
    bench.ms += 5;
    for (int i = 0; i < 10; i++) {
        EXPECT(rows_of_space(&bench, SPACE_EXPIRY) == 1);
        tick(&bench);
        EXPECT(line_says(&bench, RESP2, "HGETALL h", "*2 $5 stays $1 1"));
        EXPECT(line_says(&bench, RESP2, "HSCAN h 0", "*2 $1 0 *2 $5 stays $1 1"));
    }
    EXPECT(rows_of_space(&bench, SPACE_EXPIRY) == 0);
    bench_close(&bench);
}

/* ---- against a model, while removal lags behind ---- */

/* When each field of the two hashes expires; what is absent has expired. */
struct model {
    uint64_t ends[2][FIELD_COUNT];
    struct prng prng;
};

static void write_randomly(struct bench *bench, struct model *model, int key)
{
    const int field = (int)prng_below(&model->prng, FIELD_COUNT);
    const uint64_t time = bench->ms / 40 * 40 + 40 * prng_between(&model->prng, 1, 2);
    uint64_t *end = &model->ends[key][field];
    const bool exists = *end > bench->ms;
    const uint64_t kind = prng_below(&model->prng, 100);
    if (kind == 0) {
        if (line_format(bench, "COPY h%d h%d REPLACE", key, 1 - key).integer == 1) {
            memcpy(model->ends[1 - key], model->ends[key], sizeof model->ends[key]);
        }
    } else if (kind < 5) {
        REQUIRE(line_format(bench, "HSET h%d %d 1", key, field).integer == !exists);
        *end = NEVER;
    } else if (kind < 8) {
        REQUIRE(line_format(bench, "HINCRBY h%d %d 1", key, field).integer > (exists ? 1 : 0));
        *end = exists ? *end : NEVER;
    } else if (kind < 25) {
        REQUIRE(line_format(bench, "HDEL h%d %d", key, field).integer == exists);
        *end = 0;
    } else {
        (void)line_format(bench, "HSETEX h%d PXAT %llu FIELDS 1 %d 1", key,
                          (unsigned long long)time, field);
        *end = time;
    }
}

/* The command must list each live field once. */
static void expect_listed(struct bench *bench, const uint64_t *ends, const char *command, int key)
{
    bool is_listed[FIELD_COUNT] = {0};
    struct reply_item item;
    (void)line_format(bench, "%s h%d%s", command, key, command[1] == 'R' ? " 1000" : "");
    struct reader r = reader_of(buf_bytes(&bench->reply));
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    for (int64_t field = 0; reply_read(&r, &item); is_listed[field] = true) {
        REQUIRE(bytes_to_int64(item.bytes, &field) && !is_listed[field]);
    }
    bool has_any = false;
    for (int field = 0; field < FIELD_COUNT; field++) {
        REQUIRE(is_listed[field] == (ends[field] > bench->ms));
        has_any |= is_listed[field];
    }
    REQUIRE(line_format(bench, "EXISTS h%d", key).integer == has_any);
}

TEST(expired_fields_are_never_seen_and_leave_no_rows)
{
    const struct seeds seeds = seeds_of("FIELDS", seeds_count(3, 200));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct bench bench;
        struct model model = {0};
        seeds_announce(seed);
        prng_init(&model.prng, seed);
        bench_open(&bench);
        bench_use_trees(&bench);
        bench.machine.purge_max = 1;
        for (int step = 0; step < 1500; step++) {
            const int key = (int)prng_below(&model.prng, 2);
            bench.ms += step % 150 == 149 ? 40 : 0;
            write_randomly(&bench, &model, key);
            if (step % 150 > 148 || step % 150 < 12) {
                expect_listed(&bench, model.ends[key], step % 2 ? "HKEYS" : "HRANDFIELD", key);
            }
        }
        (void)line_format(&bench, "DEL h0 h1");
        EXPECT(holds_nothing(&bench));
        bench_close(&bench);
    }
}
