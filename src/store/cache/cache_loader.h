/* Loads stored rows into the write-back cache, and knows how much of the data the cache lacks
 * (docs/decisions/0181-preloading.md). node/background/preload.h decides when it runs.
 *
 * A *pass* reads a range of keys in slices. Another thread reads each slice from a snapshot, and
 * the cache's owner then inserts its rows:
 *
 *     cache_loader_begin, snapshot ──> cache_loader_read ──> cache_loader_end
 *
 * Clients write meanwhile, so a row of the slice may be outdated. From `begin` to `end` the loader
 * therefore holds every layer that is flushed. Each write since the snapshot is then still visible,
 * as a row in the hash or as a deleted range of a layer, and the loader leaves those keys alone.
 *
 * The loader never evicts. A pass that finds no room pauses, and later resumes at the same key.
 */
#ifndef Q_STORE_CACHE_CACHE_LOADER_H
#define Q_STORE_CACHE_CACHE_LOADER_H

#include "store/cache/row.h"
#include "store/engine.h"

struct cache_loader;
struct memtable;

/* Sums the keys and values of the engine below, from any thread. True if the result is an upper
 * bound, false if it is an estimate. */
typedef bool (*row_measure_fn)(struct engine *below, struct row_total *out_total);

/* How much of the data is in memory. Rows that only scans read do not belong there. */
struct residency {
    struct row_total resident;
    /* An upper bound, unless it comes from an estimate. Exact after a pass without evictions. */
    struct row_total missing;
    bool is_known;          /* False from a start or an ingestion until the next measurement. */
    bool wants_pass;        /* A pass is under way, or might find rows to load. */
    bool has_room;          /* For all missing rows, or for enough of them to be worth a pass. */
    uint64_t memory_max;    /* The cache's present limit. */
    uint64_t memory_needed; /* An estimate of the limit that would hold all rows. */
    uint64_t evicted_count; /* Rows with a value, since the start. */
    uint64_t loaded_count;
};

/* What one slice is to do. */
struct load_order {
    bool measures;    /* Calls the row_measure_fn. */
    size_t size_max;  /* Bytes of rows to read; 0 = none. */
    size_t count_max; /* Likewise, in rows. */
};

/* `cache` is a write-back cache, which owns the result. */
struct cache_loader *cache_loader_new(struct engine *cache, row_measure_fn measure);
struct residency cache_loader_residency(const struct cache_loader *loader);
/* The same as that field of the residency, and cheap. */
bool cache_loader_wants_pass(const struct cache_loader *loader);
/* The share of the keys' and values' bytes that is in memory; 0 while it is not known. */
double residency_ratio(const struct residency *residency);
/* The same, rounded down: 100 only if nothing is missing. */
unsigned residency_percent(const struct residency *residency);

/* Call it right before taking the slice's snapshot of the cache. */
void cache_loader_begin(struct cache_loader *loader, struct load_order order);
/* In any thread. `view` shows that snapshot to iterators. Returns the error of a read. */
int cache_loader_read(struct cache_loader *loader, struct engine *view);
/* Inserts the slice's rows if `is_read`; otherwise the next slice repeats it. Returns false if the
 * cache had no room for a row. */
bool cache_loader_end(struct cache_loader *loader, bool is_read);

/* ---- for the write-back cache; `loader` may be NULL ---- */

void cache_loader_free(struct cache_loader *loader);
/* The layer has been flushed, and the cache is about to release it. */
void cache_loader_note_flush(struct cache_loader *loader, struct memtable *layer);
/* The engine below may have been given keys in [from, to) directly. An empty `to` = it was not. */
void cache_loader_note_ingestion(struct cache_loader *loader, struct bytes from, struct bytes to);

#endif
