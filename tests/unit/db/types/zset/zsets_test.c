/* db/types/zset*: what the comparison with Redis cannot show: deep trees, stale entries of the
 * index, cursors, random picks and limits. */
#include "base/prng.h"
#include "db/types/zset/zset.h"
#include "unit/db/line.h"

#include <stdarg.h>
#include <stdio.h>

#define MEMBER_COUNT 300

static void open_with_small_pages(struct bench *bench)
{
    bench_open(bench);
    bench->machine.purge_max = 2;
    bench_use_trees(bench);
}

/* The reader stands behind the first item of the reply. */
static struct reply_item __attribute__((format(printf, 3, 4)))
run(struct bench *bench, struct reader *out_rest, const char *format, ...)
{
    char text[128];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)line_run(bench, text);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    if (out_rest != NULL) {
        *out_rest = r;
    }
    return item;
}

static int next_number(struct reader *r)
{
    struct reply_item item = {0};
    int64_t number = 0;
    REQUIRE(reply_read(r, &item) && bytes_to_int64(item.bytes, &number));
    return (int)number;
}

/* Member n has score n. */
static void fill(struct bench *bench, int count)
{
    for (int i = 0; i < count; i++) {
        REQUIRE(run(bench, NULL, "ZADD z %d %d", i, i).integer == 1);
    }
}

static uint64_t index_size(struct bench *bench)
{
    struct zset zset;
    REQUIRE(zset_open(&zset, &bench->machine, T("z"), &bench->reply));
    const uint64_t count = tree_count(&zset.collection.trees[1]);
    REQUIRE(zset_close(&zset) == Q_OK);
    return count;
}

/* A score of -1: no member. All scores differ. */
static int count_between(const int *scores, int min, int max)
{
    int count = 0;
    for (int i = 0; i < MEMBER_COUNT; i++) {
        count += scores[i] >= min && scores[i] <= max;
    }
    return count;
}

TEST(random_commands_agree_with_an_array)
{
    struct bench bench;
    struct prng prng;
    int scores[MEMBER_COUNT];
    open_with_small_pages(&bench);
    prng_init(&prng, 1);
    memset(scores, -1, sizeof scores);
    for (int step = 0; step < 3000; step++) {
        const int member = (int)prng_below(&prng, MEMBER_COUNT);
        const int score = (int)prng_below(&prng, 100) * MEMBER_COUNT + member;
        const uint64_t choice = prng_below(&prng, 100);
        if (choice < 60) {
            EXPECT(run(&bench, NULL, "ZADD z %d %d", score, member).integer ==
                   (scores[member] < 0));
            scores[member] = score;
        } else if (choice < 68) {
            EXPECT(run(&bench, NULL, "ZREM z %d", member).integer == (scores[member] >= 0));
            scores[member] = -1;
        } else if (choice < 70) {
            const int max = score + 20 * MEMBER_COUNT;
            EXPECT(run(&bench, NULL, "ZREMRANGEBYSCORE z %d %d", score, max).integer ==
                   count_between(scores, score, max));
            for (int i = 0; i < MEMBER_COUNT; i++) {
                scores[i] = scores[i] >= score && scores[i] <= max ? -1 : scores[i];
            }
        } else {
            const struct reply_item rank = run(&bench, NULL, "ZRANK z %d", member);
            EXPECT((rank.kind == REPLY_NIL) == (scores[member] < 0));
            EXPECT(rank.integer == count_between(scores, 0, scores[member] - 1));
        }
    }
    EXPECT(run(&bench, NULL, "ZCARD z").integer == count_between(scores, 0, INT32_MAX));
    bench_close(&bench);
}

TEST(a_long_range_is_removed_at_once_and_swept_from_the_index_later)
{
    struct bench bench;
    open_with_small_pages(&bench);
    fill(&bench, 200);
    EXPECT(run(&bench, NULL, "ZREMRANGEBYRANK z 0 159").integer == 160);
    EXPECT(index_size(&bench) > 150);
    for (int i = 0; i < 200; i++) {
        EXPECT((run(&bench, NULL, "ZSCORE z %d", i).kind == REPLY_NIL) == (i < 160));
    }
    for (int i = 0; i < 15; i++) {
        (void)run(&bench, NULL, "ZINCRBY z 1 199");
    }
    EXPECT(index_size(&bench) <= 50);
    EXPECT(run(&bench, NULL, "ZREMRANGEBYRANK z 1 -1").integer == 39 && index_size(&bench) == 1);
    EXPECT(line_says(&bench, RESP3, "ZPOPMAX z 5", "*1 *2 $3 160 ,160"));
    EXPECT(line_says(&bench, RESP2, "EXISTS z", ":0"));
    bench_close(&bench);
}

TEST(a_scan_finds_each_lasting_member_once_while_scores_change)
{
    struct bench bench;
    int seen[MEMBER_COUNT] = {0};
    open_with_small_pages(&bench);
    fill(&bench, MEMBER_COUNT);
    EXPECT(run(&bench, NULL, "ZREMRANGEBYSCORE z 0 49").integer == 50);
    int64_t cursor = 0;
    int pages = 0;
    do {
        struct reader r;
        struct reply_item item;
        (void)run(&bench, &r, "ZSCAN z %lld COUNT 20", (long long)cursor);
        EXPECT(reply_read(&r, &item) && bytes_to_int64(item.bytes, &cursor) &&
               reply_read(&r, &item));
        for (int64_t i = 0; i < item.integer; i += 2) {
            seen[next_number(&r)]++;
            (void)next_number(&r);
        }
        (void)run(&bench, NULL, "ZINCRBY z -1000 %d", 100 + pages);
    } while (cursor != 0 && ++pages < 100);
    EXPECT(pages > 10 && cursor == 0);
    for (int i = 0; i < MEMBER_COUNT; i++) {
        EXPECT(seen[i] == (i >= 50));
    }
    bench_close(&bench);
}

TEST(random_members_are_distinct_and_evenly_drawn)
{
    struct bench bench;
    int seen[10] = {0};
    open_with_small_pages(&bench);
    fill(&bench, 10);
    for (int i = 0; i < 1000; i++) {
        struct reader r;
        bench.ms++;
        EXPECT(run(&bench, &r, "ZRANDMEMBER z 2").integer == 2);
        const int first = next_number(&r);
        EXPECT(next_number(&r) != first);
        seen[first]++;
    }
    for (int i = 0; i < 10; i++) {
        EXPECT(seen[i] > 60 && seen[i] < 140);
    }
    bench_close(&bench);
}

TEST(sets_of_both_layouts_are_inputs)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "SADD old a b c", ":3"));
    EXPECT(line_says(&bench, RESP2, "ZADD z 5 a 7 b 9 x 11 y", ":4"));
    EXPECT(line_says(&bench, RESP2, "SADD new b c", ":2"));
    EXPECT(line_says(&bench, RESP3, "ZINTER 3 z old new WITHSCORES", "*1 *2 $1 b ,9"));
    EXPECT(line_says(&bench, RESP2, "ZDIFFSTORE old 2 old new", ":1"));
    EXPECT(line_says(&bench, RESP2, "ZSCORE old a", "$1 1"));
    bench_close(&bench);
}

TEST(blocking_pops_that_find_nothing_reply_with_a_nil_array)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "BZPOPMIN a b 0", "*-1"));
    EXPECT(line_says(&bench, RESP2, "BZMPOP 0 2 a b MAX", "*-1"));
    EXPECT(line_is_refused(&bench, "BZPOPMAX a -1", "-ERR timeout is negative"));
    EXPECT(line_is_refused(&bench, "ZUNIONSTORE d 3 a b", "-ERR syntax error"));
    bench_close(&bench);
}

TEST(a_limit_ends_the_counting_of_an_intersection_early)
{
    struct bench bench;
    bench_open(&bench);
    fill(&bench, 3000);
    const uint64_t before = bench.machine.rows_read;
    EXPECT(run(&bench, NULL, "ZINTERCARD 2 z z LIMIT 3001").integer == 3000);
    const uint64_t whole = bench.machine.rows_read - before;
    EXPECT(run(&bench, NULL, "ZINTERCARD 2 z z LIMIT 5").integer == 5);
    EXPECT(bench.machine.rows_read - before - whole < whole / 2);
    EXPECT(run(&bench, NULL, "ZINTERCARD 2 z z LIMIT 2500").integer == 2500);
    bench_close(&bench);
}

/* One key named often enough is as much work as a large one. */
TEST(work_past_the_limit_is_refused_and_changes_nothing)
{
    enum { SIZE = 1000, NAMED = WORK_STEPS_VERSION_2 / ZSET_WORK_MEMBER / SIZE + 1 };
    struct bench bench;
    bench_open(&bench);
    fill(&bench, SIZE);
    EXPECT(line_says(&bench, RESP2, "SET d kept", "+OK"));
    static struct bytes args[2 + NAMED];
    uint8_t count[20];
    args[0] = T("d");
    args[1] = bytes_of(count, bytes_from_int64(NAMED, count));
    for (size_t i = 0; i < NAMED; i++) {
        args[2 + i] = T("z");
    }
    (void)write_one(&bench, (struct request){.op = command_rows[CMD_ZUNIONSTORE].op,
                                             .args = args,
                                             .arg_count = 2 + NAMED});
    EXPECT(reply_is_error(buf_bytes(&bench.reply), "TOOBIG"));
    EXPECT(line_says(&bench, RESP2, "GET d", "$4 kept"));
    bench_close(&bench);
}

TEST(a_certain_refusal_comes_before_any_member_is_read)
{
    enum { SIZE = 200000 };
    static const char *const lines[] = {"ZUNIONSTORE d 1 z", "ZRANGESTORE d z 0 -1",
                                        "ZDIFFSTORE d 2 z small", "ZINTERSTORE d 2 z z",
                                        "ZUNIONSTORE d 2 z small"};
    struct bench bench;
    bench_open(&bench);
    fill(&bench, SIZE);
    EXPECT(line_says(&bench, RESP2, "ZADD small 1 a", ":1"));
    EXPECT(line_says(&bench, RESP2, "SET d kept", "+OK"));
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        const uint64_t rows = bench.machine.rows_read;
        const uint64_t steps = bench.machine.work_steps;
        (void)line_run(&bench, lines[i]);
        EXPECT(reply_is_error(buf_bytes(&bench.reply), "TOOBIG"));
        /* As after a late refusal, so that an enclosing transaction is undone. */
        EXPECT(bench.machine.work_steps - steps > WORK_STEPS_VERSION_2);
        /* The size of an intersection is not known beforehand. */
        EXPECT((bench.machine.rows_read - rows < 20) == (strstr(lines[i], "ZINTER") == NULL));
    }
    EXPECT(line_says(&bench, RESP2, "GET d", "$4 kept"));
    /* Just within the limit. */
    EXPECT(run(&bench, NULL, "ZRANGESTORE d z 0 184999").integer == 185000);
    EXPECT(run(&bench, NULL, "ZRANGESTORE d z 0 134999").integer == 135000);
    EXPECT(run(&bench, NULL, "ZUNIONSTORE e 2 d small").integer == 135001);
    EXPECT(run(&bench, NULL, "ZDIFFSTORE e 2 z z").kind == REPLY_INTEGER);
    bench_close(&bench);
}
