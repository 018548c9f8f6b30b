/* server/memory/file_room: when the rows leave room for the data files. */
#include "harness/test.h"
#include "server/memory/file_room.h"

#define MIB ((uint64_t)1024 * 1024)

static const struct file_room_sample CROWDED = {.files = 260 * MIB,
                                                .shared = 440 * MIB,
                                                .rows_min = 90 * MIB,
                                                .rows_max = 340 * MIB,
                                                .rows_needed = 1000 * MIB};

/* The limit after 2,000 more reads. */
static uint64_t after_reads(struct file_room *room, struct file_room_sample sample, uint64_t misses)
{
    sample.reads = room->reads + 2000;
    sample.misses = room->misses + misses;
    return file_room_update(room, sample);
}

TEST(room_is_left_for_the_files_once_reads_miss_and_until_the_rows_fit)
{
    struct file_room room = {0};
    EXPECT(file_room_update(&room, CROWDED) == UINT64_MAX);
    EXPECT(after_reads(&room, CROWDED, 20) == UINT64_MAX); /* The hot rows fit. */
    EXPECT(after_reads(&room, CROWDED, 1300) == (440 - 260 - 32) * MIB);
    EXPECT(after_reads(&room, CROWDED, 0) == (440 - 260 - 32) * MIB);
    struct file_room_sample smaller = CROWDED;
    smaller.rows_needed = smaller.rows_max;
    EXPECT(after_reads(&room, smaller, 1300) == UINT64_MAX);
}

TEST(no_room_is_left_for_the_files_if_it_would_not_help)
{
    struct file_room_sample samples[] = {CROWDED, CROWDED, CROWDED};
    samples[0].files = 351 * MIB;       /* The files do not fit either. */
    samples[1].shared = 640 * MIB;      /* The files fit beside all allowed rows. */
    samples[2].rows_needed = 350 * MIB; /* Nearly all rows fit. */
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        struct file_room room = {0};
        EXPECT(after_reads(&room, samples[i], 2000) == UINT64_MAX);
    }
}

TEST(files_that_grow_keep_their_room_for_a_while_and_the_rows_their_minimum)
{
    struct file_room room = {0};
    struct file_room_sample sample = CROWDED;
    EXPECT(after_reads(&room, sample, 2000) < sample.rows_max);
    sample.files = 430 * MIB;
    EXPECT(after_reads(&room, sample, 2000) == sample.rows_min);
    sample.files = 440 * MIB;
    EXPECT(after_reads(&room, sample, 2000) == UINT64_MAX);
    sample.files = 430 * MIB;
    EXPECT(after_reads(&room, sample, 2000) == UINT64_MAX);
}

TEST(one_burst_of_cold_reads_does_not_keep_the_cache_small)
{
    struct file_room room = {0};
    struct file_room_sample sample = CROWDED;
    EXPECT(after_reads(&room, sample, 2000) < sample.rows_max);
    sample.now_ms = (uint64_t)30 * 60 * 1000;
    EXPECT(after_reads(&room, sample, 2000) == UINT64_MAX);
    sample.now_ms += 29000; /* The hot rows are still being read back. */
    EXPECT(after_reads(&room, sample, 2000) == UINT64_MAX);
    sample.now_ms += 1000;
    EXPECT(after_reads(&room, sample, 20) == UINT64_MAX);
    EXPECT(after_reads(&room, sample, 2000) < sample.rows_max);
    EXPECT(after_reads(&room, sample, 2000) < sample.rows_max);
}
