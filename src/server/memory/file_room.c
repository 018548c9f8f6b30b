/* Decides whether the write-back cache leaves room for the data files in the page cache. */
#include "server/memory/file_room.h"

#include "base/min_max.h"

/* The page cache also holds the program and the end of the log. */
#define OTHER_FILES_SIZE ((uint64_t)32 * 1024 * 1024)
/* Room is left when more than this share of JUDGED_READS reads would reach the disk. It is taken
 * back when half as many would. */
#define DISK_SHARE_MAX (1.0 / 32)
#define JUDGED_READS   1024
/* Files that had room keep it until they exceed it by 1/EXCESS_PART, as a compaction may. */
#define EXCESS_PART 4
/* A small cache cannot show that a large one would hold the hot rows. So the rows get their memory
 * back this often, and have TRIAL_MS to warm up before reads are judged again. */
#define TRIAL_EVERY_MS ((uint64_t)30 * 60 * 1000)
#define TRIAL_MS       30000

/* The share of `size` that does not fit into `room`. */
static double excess_share(uint64_t size, uint64_t room)
{
    return size > room ? (double)(size - room) / (double)size : 0;
}

uint64_t file_room_update(struct file_room *room, struct file_room_sample sample)
{
    const uint64_t room_max = minus_u64(sample.shared, sample.rows_min);
    const bool files_fit = sample.files <= room_max + (room->is_left ? room_max / EXCESS_PART : 0);
    /* With the rows at `rows_max`, these are the shares of the misses and of uniform reads that
     * would reach the disk. */
    const double of_misses =
        excess_share(sample.files, minus_u64(sample.shared, sample.rows_max + OTHER_FILES_SIZE));
    const double of_reads = of_misses * excess_share(sample.rows_needed, sample.rows_max);
    if (!room->is_left) {
        room->trial_at_ms = sample.now_ms + TRIAL_EVERY_MS;
    } else if (sample.now_ms >= room->trial_at_ms) {
        room->is_left = false;
        room->trial_ends_ms = sample.now_ms + TRIAL_MS;
    }
    const uint64_t reads = sample.reads - room->reads;
    if (reads >= JUDGED_READS) {
        const double seen = of_misses * (double)(sample.misses - room->misses) / (double)reads;
        room->is_left |= files_fit && of_reads > DISK_SHARE_MAX && seen > DISK_SHARE_MAX &&
                         sample.now_ms >= room->trial_ends_ms;
        room->reads = sample.reads;
        room->misses = sample.misses;
    }
    room->is_left &= files_fit && of_reads > DISK_SHARE_MAX / 2;
    if (!room->is_left) {
        return UINT64_MAX;
    }
    return max_u64(minus_u64(sample.shared, sample.files + OTHER_FILES_SIZE), sample.rows_min);
}
