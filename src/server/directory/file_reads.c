#include "server/directory/file_reads.h"

#include "base/min_max.h"

#define EVICTION_MEMORY_MS 30000
/* A large level 0 makes seeks dearer and writes cheaper. One seek loses about the CPU time that
 * this many bytes of writes save. */
#define SEEK_COST_BYTES ((uint64_t)32 * 1024)
/* The cell counts as scanning from when `scan_debt` reaches this value until it is back at 0, so
 * that short bursts of scans change nothing. */
#define SCAN_DEBT_MAX ((uint64_t)256 * 1024 * 1024)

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
    const uint64_t debt = reads->scan_debt + (stats.seeks - reads->seeks) * SEEK_COST_BYTES;
    reads->scan_debt = min_u64(minus_u64(debt, stats.written - reads->written), SCAN_DEBT_MAX);
    reads->seeks = stats.seeks;
    reads->written = stats.written;
    reads->is_scanning =
        reads->scan_debt == SCAN_DEBT_MAX || (reads->is_scanning && reads->scan_debt > 0);
    return rows_fit(reads, stats, now_ms) && !reads->is_scanning;
}
