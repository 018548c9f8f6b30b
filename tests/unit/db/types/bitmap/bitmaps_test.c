/* Bitmaps, bit fields and LCS. */
#include "base/prng.h"
#include "unit/db/rows.h"

#define TOO_BIG "-TOOBIG the value would exceed 16777216 bytes (the largest value-size-max)"

TEST(bits_are_set_counted_found_and_combined)
{
    static const char *const rows[][2] = {
        {"SETBIT b 1 1", ":0"},
        {"SETBIT b 1 1", ":1"},
        {"GET b", "$1 @"},
        {"GETBIT b 4294967295", ":0"},
        {"SETBIT b 23 0", ":0"},
        {"STRLEN b", ":3"},
        {"SET s foobar PXAT 4000000000000", "+OK"},
        {"BITCOUNT s", ":26"},
        {"BITCOUNT s 1 1", ":6"},
        {"BITCOUNT s 5 30 BIT", ":17"},
        {"BITCOUNT s -7 -8", ":0"},
        {"BITPOS s 1 2", ":17"},
        {"BITPOS s 0 1 2 BIT", ":-1"},
        {"BITPOS none 0", ":0"},
        {"BITFIELD ones SET i16 0 -1", "*1 :0"},
        {"BITPOS ones 0", ":16"},
        {"BITPOS ones 0 0 -1", ":-1"},
        {"SETBIT s 7 1", ":0"},
        {"PEXPIRETIME s", ":4000000000000"},
        {"BITOP AND s s ones", ":6"},
        {"PEXPIRETIME s", ":-1"},
        {"GETRANGE s 0 1", "$2 go"},
        {"BITCOUNT s 2 -1", ":0"},
        {"BITOP XOR s none none", ":0"},
        {"EXISTS s", ":0"},
        {"RPUSH l x", ":1"},
        {"SETBIT l 0 1", WRONG_TYPE},
        {"BITOP OR b ones l", WRONG_TYPE},
        {"BITOP NOT l ones", ":2"},
        {"BITCOUNT l", ":0"},
    };
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    EXPECT(line_is_refused(&bench, "SETBIT b 0 2", "-ERR bit is not an integer or out of range"));
    EXPECT(line_is_refused(&bench, "BITCOUNT b 0", "-ERR syntax error"));
    bench_close(&bench);
}

TEST(fields_wrap_saturate_or_fail)
{
    static const char *const rows[][2] = {
        {"BITFIELD f SET u8 #1 65 GET u16 0", "*2 :0 :65"},
        {"BITFIELD f INCRBY u8 8 200 OVERFLOW SAT INCRBY u8 8 250", "*2 :9 :255"},
        {"BITFIELD f OVERFLOW FAIL INCRBY u8 8 1 INCRBY i8 8 1", "*2 $-1 :0"},
        {"BITFIELD f OVERFLOW FAIL SET i4 100 8", "*1 $-1"},
        {"STRLEN f", ":13"},
        {"BITFIELD f OVERFLOW SAT SET u4 3 -1 GET u4 3", "*2 :0 :15"},
        {"BITFIELD g SET i64 7 9223372036854775807 INCRBY i64 7 1", "*2 :0 :-9223372036854775808"},
        {"BITFIELD g OVERFLOW SAT INCRBY i64 7 -1", "*1 :-9223372036854775808"},
        {"BITFIELD_RO g GET u8 0", "*1 :1"},
        {"BITFIELD none GET u8 0", "*1 :0"},
        {"EXISTS none", ":0"},
    };
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    EXPECT(line_is_refused(&bench, "BITFIELD_RO f SET u1 0 1",
                           "-ERR BITFIELD_RO only supports the GET subcommand"));
    bench_close(&bench);
}

TEST(sizes_and_work_are_limited)
{
    static const char *const rows[][2] = {
        {"SETBIT b 134217728 1", TOO_BIG},
        {"BITFIELD b SET u2 134217727 1", TOO_BIG},
        {"SETBIT b 134217727 1", ":0"},
        {"BITPOS b 1 16000000", ":134217727"},
        {"SET one x", "+OK"},
        {"BITOP OR d b b b b one", "-TOOBIG the sources of BITOP exceed 64 MiB in sum"},
        {"EXISTS d", ":0"},
        {"SETRANGE x 7935 x", ":7936"},
        {"SETRANGE y 16319 x", ":16320"},
        {"LCS x y LEN", ":7936"},
        {"APPEND y x", ":16321"},
        {"LCS x y LEN",
         "-TOOBIG the strings are too long for LCS: (7936 + 256) x (16321 + 64) exceeds 134217728"},
    };
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench_close(&bench);
}

TEST(searches_count_toward_the_work_limit_of_a_transaction)
{
    static const char *const lines[] = {"BITCOUNT s", "BITPOS s 1", "BITOP NOT d s", "LCS s s"};
    struct bench bench;
    bench_open(&bench);
    (void)line_format(&bench, "SETBIT s 12799 1");
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        const uint64_t before = bench.machine.work_steps;
        (void)line_run(&bench, lines[i]);
        EXPECT(bench.machine.work_steps - before >= 100);
    }
    bench_close(&bench);
}

TEST(lcs_lists_its_matches_from_the_end)
{
    static const char *const rows[][2] = {
        {"MSET a ohmytext b mynewtext", "+OK"},
        {"LCS a b", "$6 mytext"},
        {"LCS a none", "$0 "},
        {"LCS a b IDX", "%2 $7 matches *2 *2 *2 :4 :7 *2 :5 :8 *2 *2 :2 :3 *2 :0 :1 $3 len :6"},
        {"LCS a b IDX MINMATCHLEN 4 WITHMATCHLEN",
         "%2 $7 matches *1 *3 *2 :4 :7 *2 :5 :8 :4 $3 len :6"},
        {"RPUSH l x", ":1"},
        {"LCS a l", "-ERR The specified keys must contain string values"},
    };
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP3, rows));
    bench_close(&bench);
}

#define TEXT_SIZE_MAX 200

static int64_t length_by_table(const char *a, const char *b)
{
    int64_t row[TEXT_SIZE_MAX + 1] = {0};
    for (; *a != '\0'; a++) {
        int64_t diagonal = 0;
        for (size_t j = 0; b[j] != '\0'; j++) {
            const int64_t above = row[j + 1];
            row[j + 1] = *a == b[j] ? diagonal + 1 : above > row[j] ? above : row[j];
            diagonal = above;
        }
    }
    return row[strlen(b)];
}

TEST(lcs_is_as_long_as_the_textbook_table_says)
{
    struct bench bench;
    bench_open(&bench);
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        char texts[2][TEXT_SIZE_MAX + 1] = {{0}};
        const uint64_t letters = prng_between(&prng, 1, 26);
        for (size_t i = 0; i < 2; i++) {
            for (size_t j = prng_between(&prng, 1, TEXT_SIZE_MAX); j > 0; j--) {
                texts[i][j - 1] = (char)('a' + prng_below(&prng, letters));
            }
        }
        (void)line_format(&bench, "MSET a %s b %s", texts[0], texts[1]);
        EXPECT(line_format(&bench, "LCS a b LEN").integer == length_by_table(texts[0], texts[1]));
    }
    bench_close(&bench);
}
