/* Decides whether a cell reads its table files so seldom that level 0 may collect many of them
 * (docs/decisions/0179-deferred-merges.md). Misses of the write-back cache and scans read them. */
#ifndef Q_SERVER_DIRECTORY_FILE_READS_H
#define Q_SERVER_DIRECTORY_FILE_READS_H

#include "store/cache/write_cache.h"

/* Zeroed at the start of the cache. */
struct file_reads {
    uint64_t evictions; /* These three are the cache's totals at the last sample. */
    uint64_t seeks;
    uint64_t written;
    uint64_t fits_from_ms; /* The rows count as fitting in memory from this time on. */
    uint64_t scan_debt;    /* Bytes of writes whose savings would make up for the recent seeks. */
    bool is_scanning;
};

/* Call it about once a second, with the cache's running totals. True if reads are rare. */
bool file_reads_are_rare(struct file_reads *reads, struct write_cache_stats stats, uint64_t now_ms);

#endif
