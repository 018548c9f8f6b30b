/* Decides whether the write-back cache leaves room for the data files in the kernel's page cache.
 *
 * The files are compressed, so they may fit in memory although the rows do not. A smaller cache
 * then misses more often, but no miss waits for the disk. Room is left only once reads show that it
 * is needed: a workload whose hot rows fit keeps its large cache.
 */
#ifndef Q_SERVER_MEMORY_FILE_ROOM_H
#define Q_SERVER_MEMORY_FILE_ROOM_H

#include <stdbool.h>
#include <stdint.h>

/* One cell's sizes, in bytes, and its running totals of reads. */
struct file_room_sample {
    uint64_t files;
    uint64_t shared;      /* The memory that the rows and the page cache have together. */
    uint64_t rows_min;    /* The rows keep at least this much. */
    uint64_t rows_max;    /* The rows' limit if no room is left for the files. */
    uint64_t rows_needed; /* The limit that would hold all rows. */
    uint64_t reads;
    uint64_t misses; /* Reads that found their row in the files while the cache was full. */
    uint64_t now_ms;
};

/* Zeroed at the start. */
struct file_room {
    bool is_left;
    uint64_t reads; /* The totals when the reads were last judged. */
    uint64_t misses;
    uint64_t trial_at_ms;   /* When the rows next get the room back, to see if they need it. */
    uint64_t trial_ends_ms; /* Reads are not judged before then. */
};

/* Returns the limit of the rows that leaves room for the files, or UINT64_MAX if none is left. */
uint64_t file_room_update(struct file_room *room, struct file_room_sample sample);

#endif
