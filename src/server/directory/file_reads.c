#include "server/directory/file_reads.h"

#include "base/min_max.h"

#define EVICTION_MEMORY_MS 30000
/* A large level 0 makes seeks dearer and writes cheaper. One seek loses about the CPU time that
 * this many bytes of writes save. */
#define SEEK_COST_BYTES ((uint64_t)32 * 1024)
/* The same for a miss. A cache misses without evicting until it is full, as after a start. */
#define MISS_COST_BYTES ((uint64_t)1024)
/* Reads count as frequent from when `read_debt` reaches this value until it is back at 0, so that
 * short bursts of them change nothing. */
#define READ_DEBT_MAX ((uint64_t)256 * 1024 * 1024)

static bool rows_fit(struct file_reads *reads, struct write_cache_stats stats, uint64_t now_ms)
{
    if (stats.evictions != reads->evictions) {
        reads->evictions = stats.evictions;
        reads->fits_from_ms = now_ms + EVICTION_MEMORY_MS;
    }
    return now_ms >= reads->fits_from_ms;
}

bool file_reads_are_rare(struct file_reads *reads, struct write_cache_stats stats, uint64_t now_ms)
{
    const uint64_t debt = reads->read_debt + (stats.seeks - reads->seeks) * SEEK_COST_BYTES +
                          (stats.misses - reads->misses) * MISS_COST_BYTES;
    reads->read_debt = min_u64(minus_u64(debt, stats.written - reads->written), READ_DEBT_MAX);
    reads->seeks = stats.seeks;
    reads->misses = stats.misses;
    reads->written = stats.written;
    reads->are_frequent =
        reads->read_debt == READ_DEBT_MAX || (reads->are_frequent && reads->read_debt > 0);
    return rows_fit(reads, stats, now_ms) && !reads->are_frequent;
}
