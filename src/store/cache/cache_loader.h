/* Loads stored rows into the write-back cache, and tracks how much of the data the cache lacks
 * (docs/decisions/0181). node/background/preload.h decides when the loader runs.
 *
 * A *pass* reads a range of keys in slices. Another thread reads each slice from a snapshot, and
 * the cache's own thread then inserts the slice's rows:
 *
 *     cache_loader_begin, snapshot --> cache_loader_read --> cache_loader_end
 *
 * Clients write meanwhile, so a row of the slice may be outdated. The cache collects writes in
 * *layers* (store/cache/memtable.h), and from `begin` to `end` the loader keeps every layer that is
 * flushed in memory. Each write since the snapshot is then still visible, as a cached row or as a
 * deleted range of a layer, and the loader skips those keys.
 *
 * The loader never evicts. A pass that finds no room pauses, and later resumes at the same key. It
 * skips the keys that cannot be read, until cache_loader_retry.
 */
#ifndef Q_STORE_CACHE_CACHE_LOADER_H
#define Q_STORE_CACHE_CACHE_LOADER_H

#include "store/cache/row.h"
#include "store/engine.h"

struct cache_loader;
struct memtable;

/* Sums the rows of `below`, the engine under the cache, and the bytes of their keys and values. May
 * run in any thread. Returns true if the result is an upper bound, false if it is an estimate. */
typedef bool (*row_measure_fn)(struct engine *below, struct row_total *out_total);

/* How much of the data is in memory. Rows that only scans read are not meant to be cached, and do
 * not count as resident. */
struct residency {
    struct row_total resident;
    /* Rows that are only on disk. This is an upper bound, unless the row_measure_fn gave an
     * estimate. It is exact after a pass during which nothing was evicted. */
    struct row_total missing;
    /* Whether `missing` is valid. False after startup or cache_loader_note_ingestion, until
     * `missing` is measured again. */
    bool is_known;
    bool wants_pass;        /* A pass is under way, or might find rows to load. */
    bool has_room;          /* Free memory holds all missing rows, or enough to be worth a pass. */
    uint64_t memory_max;    /* The cache's present limit. */
    uint64_t memory_needed; /* An estimate of the limit that would hold all rows. */
    uint64_t evicted_count; /* Rows with a value that were evicted since the start. */
    uint64_t loaded_count;
    double swapped_share; /* Of the resident rows; see cache_loader_note_swap. */
};

/* What one slice is to do. */
struct load_order {
    bool measures;    /* Calls the row_measure_fn. */
    size_t size_max;  /* Bytes of rows to read; 0 = none. */
    size_t count_max; /* Most rows to read. */
};

/* Creates the loader of the write-back cache `cache`. The cache owns the result. */
struct cache_loader *cache_loader_new(struct engine *cache, row_measure_fn measure);
struct residency cache_loader_residency(const struct cache_loader *loader);
/* The share of the keys' and values' bytes that is in memory; 0 while it is not known. */
double residency_ratio(const struct residency *residency);
/* residency_ratio in percent, rounded down: 100 only if nothing is missing. */
unsigned residency_percent(const struct residency *residency);

/* Notes the share of the cached rows that the kernel has moved to swap. They do not count as in
 * memory. */
void cache_loader_note_swap(struct cache_loader *loader, double share);

/* Begins a slice. Call it right before taking the snapshot of the cache that the slice reads. */
void cache_loader_begin(struct cache_loader *loader, struct load_order order);
/* Reads the slice, in any thread. The iterators of `view` must read the slice's snapshot. Returns
 * the error of a read; the slice then has the rows before the damage, and ends after it. */
int cache_loader_read(struct cache_loader *loader, struct engine *view);
/* Ends the slice, and inserts its rows if `is_read`; otherwise the next slice reads the same keys
 * again. Returns false if the cache had no room for a row. */
bool cache_loader_end(struct cache_loader *loader, bool is_read);

/* Whether a pass has skipped keys that could not be read. */
bool cache_loader_has_skipped(const struct cache_loader *loader);
/* Asks for a pass over those keys. No slice may be open. */
void cache_loader_retry(struct cache_loader *loader);

/* ---- for the write-back cache; `loader` may be NULL ---- */

void cache_loader_free(struct cache_loader *loader);
/* The layer has been flushed, and the cache is about to release it. */
void cache_loader_note_flush(struct cache_loader *loader, struct memtable *layer);
/* Notes that keys in [from, to) may have been ingested into the engine below, bypassing the cache.
 * Does nothing if `to` is empty. */
void cache_loader_note_ingestion(struct cache_loader *loader, struct bytes from, struct bytes to);

#endif
