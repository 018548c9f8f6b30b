/* Random picks from trees are uniform. The seeds are fixed, and the bounds are 5 deviations wide.
 */
#include "db/types/pick.h"
#include "unit/db/line.h"

#include <stdio.h>

#define DRAWS 2000

static void open_digits(struct bench *bench)
{
    bench_open(bench);
    bench->machine.purge_max = 2;
    bench_use_trees(bench);
    REQUIRE(line_says(bench, RESP2, "SADD s 0 1 2 3 4 5 6 7 8 9", ":10"));
}

/* Runs a command with a new seed. Returns how many members it replied; the first ones are put into
 * `digits`. */
static size_t draw(struct bench *bench, const char *text, int digits[3])
{
    bench->ms++;
    (void)line_run(bench, text);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item;
    size_t count = 0;
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_BULK && count++ < 3) {
            digits[count - 1] = item.bytes.data[0] - '0';
        }
    }
    return count;
}

TEST(every_member_comes_first_equally_often)
{
    static const char *const lines[] = {"SRANDMEMBER s", "SRANDMEMBER s 3", "SRANDMEMBER s 10",
                                        "SRANDMEMBER s -3", "SPOP s"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct bench bench;
        open_digits(&bench);
        int hits[10] = {0};
        for (int round = 0; round < DRAWS; round++) {
            int digits[3] = {0};
            char text[16];
            REQUIRE(draw(&bench, lines[i], digits) > 0);
            hits[digits[0]]++;
            (void)snprintf(text, sizeof text, "SADD s %d", digits[0]);
            REQUIRE(lines[i][1] != 'P' || line_says(&bench, RESP2, text, ":1"));
        }
        for (int digit = 0; digit < 10; digit++) {
            EXPECT(hits[digit] > DRAWS / 10 - 68 && hits[digit] < DRAWS / 10 + 68);
        }
        bench_close(&bench);
    }
}

TEST(every_subset_of_three_is_drawn)
{
    struct bench bench;
    open_digits(&bench);
    bool is_seen[1024] = {0};
    int subsets = 0;
    for (int round = 0; round < DRAWS; round++) {
        int digits[3] = {0};
        REQUIRE(draw(&bench, "SRANDMEMBER s 3", digits) == 3);
        const unsigned subset = 1U << digits[0] | 1U << digits[1] | 1U << digits[2];
        EXPECT(__builtin_popcount(subset) == 3);
        subsets += !is_seen[subset];
        is_seen[subset] = true;
    }
    EXPECT(subsets == 120);
    bench_close(&bench);
}

TEST(a_sparse_sample_has_distinct_ranks_from_everywhere)
{
    struct prng prng;
    prng_init(&prng, 1);
    int hits[100] = {0};
    for (int round = 0; round < DRAWS; round++) {
        uint64_t ranks[10];
        pick_ranks(&(struct time_slice){0}, &prng, 100, false, ranks, 10);
        for (size_t i = 0; i < 10; i++) {
            REQUIRE(ranks[i] < 100 && (i == 0 || ranks[i] > ranks[i - 1]));
            hits[ranks[i]]++;
        }
    }
    for (int rank = 0; rank < 100; rank++) {
        EXPECT(hits[rank] > DRAWS / 10 - 68 && hits[rank] < DRAWS / 10 + 68);
    }
}

TEST(a_million_picks_may_repeat_and_no_more)
{
    struct bench bench;
    int digits[3];
    open_digits(&bench);
    EXPECT(draw(&bench, "SRANDMEMBER s -1000000", digits) == PICKS_MAX);
    EXPECT(line_says(&bench, RESP2, "SRANDMEMBER s -1000001",
                     "-ERR at most 1000000 members can be had at a time that may repeat"));
    bench_close(&bench);
}
