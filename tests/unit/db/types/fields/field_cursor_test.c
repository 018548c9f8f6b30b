/* The cursors of HSCAN, SSCAN and ZSCAN, and the order of small collections. */
#include "db/types/fields/field_cursor.h"
#include "db/types/fields/fields.h"
#include "unit/db/line.h"

#include <stdio.h>

#define COUNT 600

/* Their hashes agree in all the bits of a short cursor. */
static const char *const TWINS[] = {"m849872", "m1524621"};

static const struct kind {
    const char *add; /* With the member's name. */
    const char *scan;
    size_t width;
} KINDS[] = {{"HSET k %s v", "HSCAN", 2}, {"SADD k %s", "SSCAN", 1}, {"ZADD k 1 %s", "ZSCAN", 2}};

static void open_filled(struct bench *bench, const struct kind *kind)
{
    bench_open(bench);
    bench_use_trees(bench);
    const char *hole = strstr(kind->add, "%s");
    for (int i = 0; i < COUNT; i++) {
        char name[16];
        char line[64];
        (void)snprintf(name, sizeof name, "m%d", i);
        (void)snprintf(line, sizeof line, "%.*s%s%s", (int)(hole - kind->add), kind->add,
                       i < 2 ? TWINS[i] : name, hole + 2);
        REQUIRE(line_says(bench, RESP2, line, ":1"));
    }
}

/* Reads one page, and returns its number of members. */
static size_t read_page(struct bench *bench, const struct kind *kind, int64_t *cursor)
{
    char line[64];
    (void)snprintf(line, sizeof line, "%s k %lld COUNT 1", kind->scan, (long long)*cursor);
    (void)line_run(bench, line);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item) && bytes_to_int64(item.bytes, cursor));
    REQUIRE(reply_read(&r, &item));
    return (size_t)item.integer / kind->width;
}

TEST(a_scan_has_short_cursors_from_the_page_on_that_follows_version_3)
{
    REQUIRE((field_hash(T(TWINS[0])) ^ field_hash(T(TWINS[1]))) >> FIELD_CURSOR_SHIFT == 0);
    for (size_t i = 0; i < 2 * sizeof KINDS / sizeof KINDS[0]; i++) {
        struct bench bench;
        open_filled(&bench, &KINDS[i / 2]);
        const size_t old_pages = i % 2 * 100;
        size_t found = 0;
        int64_t cursor = 0;
        for (size_t page = 0; page == 0 || (cursor != 0 && page <= COUNT); page++) {
            bench.follows_version_3 = page >= old_pages;
            found += read_page(&bench, &KINDS[i / 2], &cursor);
            EXPECT(bench.follows_version_3 == (cursor < (INT64_C(1) << 41)));
        }
        EXPECT(cursor == 0 && found == COUNT);
        bench_close(&bench);
    }
}

TEST(a_scan_of_an_earlier_version_goes_on_with_cursors_of_31_bits)
{
    for (size_t i = 0; i < 2 * sizeof KINDS / sizeof KINDS[0]; i++) {
        struct bench bench;
        open_filled(&bench, &KINDS[i / 2]);
        size_t found = 0;
        int64_t cursor = 0;
        for (size_t page = 0; page == 0 || (cursor != 0 && page <= COUNT); page++) {
            bench.follows_version_4 = page >= 20;
            bench.follows_version_3 = bench.follows_version_4 || i % 2 == 0;
            found += read_page(&bench, &KINDS[i / 2], &cursor);
            EXPECT(bench.follows_version_4 == (cursor <= INT32_MAX));
        }
        EXPECT(cursor == 0 && found == COUNT);
        bench_close(&bench);
    }
}

TEST(small_collections_are_listed_and_scanned_as_in_redis)
{
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    bench.follows_version_3 = true;
    EXPECT(line_says(&bench, RESP2, "HSET h c 1 a 2 b 3", ":3"));
    EXPECT(
        line_says(&bench, RESP2, "HSCAN h 0 COUNT 1", "*2 $1 0 *6 $1 c $1 1 $1 a $1 2 $1 b $1 3"));
    EXPECT(line_says(&bench, RESP2, "SADD n 10 -3 9", ":3"));
    EXPECT(line_says(&bench, RESP2, "SMEMBERS n", "*3 $2 -3 $1 9 $2 10"));
    EXPECT(line_says(&bench, RESP2, "SUNION n n", "*3 $2 -3 $1 9 $2 10"));
    EXPECT(line_says(&bench, RESP2, "SSCAN n 0 COUNT 1", "*2 $1 0 *3 $2 -3 $1 9 $2 10"));
    EXPECT(line_says(&bench, RESP2, "SADD s d 01 a c b", ":5"));
    EXPECT(line_says(&bench, RESP2, "SREM s a", ":1"));
    EXPECT(line_says(&bench, RESP2, "SSCAN s 0 COUNT 1", "*2 $1 0 *4 $1 d $2 01 $1 c $1 b"));
    EXPECT(line_says(&bench, RESP2, "SADD t c u v w x y z", ":7"));
    EXPECT(line_says(&bench, RESP2, "SDIFF s t", "*3 $1 d $2 01 $1 b"));
    bench.follows_version_3 = false; /* From a node that learns of the finalization late. */
    EXPECT(line_says(&bench, RESP2, "SADD s a", ":1"));
    EXPECT(line_says(&bench, RESP2, "SMEMBERS s", "*5 $1 d $2 01 $1 c $1 b $1 a"));
    bench_close(&bench);
}
