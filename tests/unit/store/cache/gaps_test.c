/* The bounds of store/cache/gaps. write_cache_test.c checks that gaps change no scan's result. */
#include "harness/test.h"
#include "store/cache/gaps.h"

#include <stdio.h>

static void cross(struct gaps *gaps, const char *from, const char *to, uint64_t rows)
{
    struct gap_scan scan = {.gaps = gaps, .version = gaps->version};
    gap_scan_restart(&scan, bytes_of_text(from));
    scan.skipped = rows;
    gap_scan_reach(&scan, bytes_of_text(to));
    buf_deinit(&scan.since);
}

static bool jumps_to(struct gaps *gaps, const char *key, const char *end)
{
    struct gap_scan scan = {.gaps = gaps, .version = gaps->version};
    return bytes_equal(gap_scan_jump(&scan, bytes_of_text(key)), bytes_of_text(end));
}

TEST(only_long_runs_are_kept_and_neighbours_merge)
{
    struct gaps gaps = {0};
    cross(&gaps, "b", "d", GAP_ROWS_MIN - 1);
    EXPECT(gaps.count == 0);
    cross(&gaps, "b", "d", GAP_ROWS_MIN);
    cross(&gaps, "f", "h", GAP_ROWS_MIN);
    EXPECT(jumps_to(&gaps, "a", "") && jumps_to(&gaps, "b", "d") && jumps_to(&gaps, "d", ""));
    cross(&gaps, "d", "f", GAP_ROWS_MIN);
    EXPECT(gaps.count == 1 && jumps_to(&gaps, "b", "h"));
    gaps_clear(&gaps);
}

TEST(puts_leave_the_head_and_the_tail_of_a_gap)
{
    struct gaps gaps = {0};
    cross(&gaps, "", "z", GAP_ROWS_MIN);
    gaps_note_put(&gaps, bytes_of_text("m"));
    gaps_note_put(&gaps, bytes_of_text("d"));
    gaps_note_put(&gaps, bytes_of_text("t"));
    EXPECT(gaps.count == 2 && jumps_to(&gaps, "a", "d") && jumps_to(&gaps, "ta", "z"));
    EXPECT(jumps_to(&gaps, "d", "") && jumps_to(&gaps, "m", "") && jumps_to(&gaps, "t", ""));
    gaps_clear(&gaps);
}

TEST(unused_gaps_make_room_and_expire)
{
    struct gaps gaps = {0};
    cross(&gaps, "a", "b", GAP_ROWS_MIN);
    for (unsigned i = 0; i < 3000; i++) {
        char keys[2][16];
        (void)snprintf(keys[0], sizeof keys[0], "k%04ua", i);
        (void)snprintf(keys[1], sizeof keys[1], "k%04ub", i);
        cross(&gaps, keys[0], keys[1], GAP_ROWS_MIN);
        gaps_age(&gaps, 1);
        REQUIRE(gaps.size <= GAPS_SIZE_MAX && jumps_to(&gaps, "a", "b"));
    }
    EXPECT(jumps_to(&gaps, "k0000a", ""));
    gaps_age(&gaps, (size_t)GAP_WRITES_PER_ROW * GAP_ROWS_MIN);
    EXPECT(gaps.count == 1 && jumps_to(&gaps, "a", "b"));
    gaps_clear(&gaps);
}
