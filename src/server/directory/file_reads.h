/* Decides whether a cell reads RocksDB's files so seldom that it may let many flushed files pile up
 * in level 0 before compacting them. That saves writes, but slows reads
 * (docs/decisions/0179-deferred-merges.md). The files are read by scans, and by misses of the
 * write-back cache. */
#ifndef Q_SERVER_DIRECTORY_FILE_READS_H
#define Q_SERVER_DIRECTORY_FILE_READS_H

#include "store/cache/write_cache.h"

/* Zeroed at the start of the cache. */
struct file_reads {
    uint64_t evictions; /* These four are the cache's totals at the last sample. */
    uint64_t seeks;
    uint64_t misses;
    uint64_t written;
    uint64_t fits_from_ms; /* The rows count as fitting in memory from this time on. */
    uint64_t read_debt;    /* Cost of recent reads that writes have not made up for, in bytes. */
    bool are_frequent;
};

/* Call it about once a second, with the cache's running totals. True if reads are rare. */
bool file_reads_are_rare(struct file_reads *reads, struct write_cache_stats stats, uint64_t now_ms);

#endif
