/* LPOS. */
#include "base/prng.h"
#include "unit/db/line.h"

#include <stdio.h>

#define LONG_COUNT 3500 /* More than one window of the largest size. */

TEST(options_choose_among_the_occurrences)
{
    static const char *const rows[][2] = {
        {"RPUSH l a b c 1 2 3 c c", ":8"},
        {"LPOS l c", ":2"},
        {"LPOS l x", "$-1"},
        {"LPOS l c RANK 2", ":6"},
        {"LPOS l c RANK 4", "$-1"},
        {"LPOS l c RANK -1", ":7"},
        {"LPOS l c RANK -9223372036854775808", "$-1"},
        {"LPOS l c COUNT 0", "*3 :2 :6 :7"},
        {"LPOS l c count 2 rank -2", "*2 :6 :2"},
        {"LPOS l c COUNT 0 MAXLEN 7", "*2 :2 :6"},
        {"LPOS l a RANK -1 MAXLEN 7", "$-1"},
        {"LPOS l c COUNT 9 COUNT 1", "*1 :2"},
        {"LPOS none c", "$-1"},
        {"LPOS none c COUNT 1", "*0"},
        {"SET s v", "+OK"},
        {"LPOS s v", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
    };
    struct bench bench;
    bench_open(&bench);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        EXPECT(line_says(&bench, RESP2, rows[i][0], rows[i][1]));
    }
    bench_close(&bench);
}

TEST(bad_options_are_refused_before_they_are_sent)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_is_refused(&bench, "LPOS l a RANK", "-ERR syntax error"));
    EXPECT(line_is_refused(&bench, "LPOS l a LEVEL local", "-ERR syntax error"));
    EXPECT(
        line_is_refused(&bench, "LPOS l a RANK x", "-ERR value is not an integer or out of range"));
    EXPECT(line_is_refused(&bench, "LPOS l a COUNT -1", "-ERR COUNT can't be negative"));
    EXPECT(line_is_refused(&bench, "LPOS l a MAXLEN x", "-ERR MAXLEN can't be negative"));
    bench_close(&bench);
}

TEST(a_long_list_is_searched_as_an_array_would_be)
{
    static struct bytes args[1 + LONG_COUNT];
    struct bench bench;
    struct prng prng;
    prng_init(&prng, 1);
    bench_open(&bench);
    args[0] = T("l");
    for (size_t i = 1; i <= LONG_COUNT; i++) {
        args[i] = T(prng_below(&prng, 3) == 0 ? "x" : "other");
    }
    (void)write_one(&bench,
                    (struct request){.op = OP_RPUSH, .args = args, .arg_count = 1 + LONG_COUNT});
    for (int round = 0; round < 40; round++) {
        const int rank = 1 + (int)prng_below(&prng, 600);
        const int count = round % 4 < 2 ? 0 : 1 + (int)prng_below(&prng, 600);
        const int length = round % 8 < 4 ? LONG_COUNT : 1 + (int)prng_below(&prng, LONG_COUNT);
        const bool is_backwards = round % 2 == 1;
        char text[80];
        (void)snprintf(text, sizeof text, "LPOS l x RANK %d COUNT %d MAXLEN %d",
                       is_backwards ? -rank : rank, count, length);
        (void)line_run(&bench, text);
        struct reader r = reader_of(buf_bytes(&bench.reply));
        struct reply_item head;
        struct reply_item item;
        int matches = 0;
        int found = 0;
        REQUIRE(reply_read(&r, &head));
        for (int i = 0; i < length && (count == 0 || found < count); i++) {
            const int index = is_backwards ? LONG_COUNT - 1 - i : i;
            const bool is_wanted = args[1 + index].size == 1 && ++matches >= rank;
            EXPECT(!is_wanted || (reply_read(&r, &item) && item.integer == index));
            found += is_wanted;
        }
        EXPECT(head.kind == REPLY_ARRAY && head.integer == found && reader_is_done(&r));
    }
    bench_close(&bench);
}
