/* The write-back cache: an in-memory engine in front of a slower one (the engine "below"), so that
 * requests do not wait for the disk (docs/decisions/0181).
 *
 * One hash table has the newest row of each key (store/cache/row_cache.h). Rows that are not
 * flushed yet also belong to a *layer* (store/cache/memtable.h). From newest to oldest, the data is
 * in:
 *
 *     the active layer | sealed layers, the oldest being flushed | the engine below
 *
 * Writes go to the active layer. That layer is sealed when it has a quarter of the memory for
 * unflushed rows (five eighths if its rows keep being overwritten), or when a flush is asked for.
 * The flusher then writes it below as one sorted batch, so a key that was written a thousand times
 * is written below once. A layer is sealed only between two write batches, so the persistent state
 * always consists of all batches up to some point. Flushed rows stay in the hash table, beside the
 * rows that reads have found below, until they are evicted one by one.
 *
 * A snapshot (store/cache/write_cache_view.h) reads the hash table for each key that provably has
 * not changed since it was taken. Every row has an epoch after which its key was not written, and
 * the row cache has one such epoch for all keys without a row.
 *
 * When the layers have `unflushed_max` bytes, or all memory, a write waits for the flusher. After a
 * flush has failed, every later write and flush returns its error.
 */
#ifndef Q_STORE_CACHE_WRITE_CACHE_H
#define Q_STORE_CACHE_WRITE_CACHE_H

#include "store/engine.h"

#include <stdatomic.h>

enum flusher_need {
    FLUSHER_ANY_TIME,
    FLUSHER_SOON, /* More jobs wait behind this one. */
    FLUSHER_NOW   /* The caller waits. */
};

/* Runs one job at a time outside the thread of the cache's owner: in a thread, or at a time that
 * the simulator chooses. */
struct flusher {
    void *context;
    void (*start)(void *context, int (*job)(void *argument), void *argument);
    /* Returns true once, with the job's result, when the job has ended. */
    bool (*finish)(void *context, enum flusher_need need, int *out_result);
};

struct write_cache_options {
    /* Limit of the bytes of all rows, the hash table and the layers. One write batch may exceed it.
     * Flushed layers that snapshots still need count too. New layers are made smaller to
     * compensate, but for no more than three quarters of the limit. */
    size_t memory_max;
    size_t unflushed_max; /* Limit of the bytes of all unflushed layers; 0 = none. */
    uint64_t hash_seed;   /* Secret, so that no client can choose keys that collide. */
    /* Allocate rows from slabs (store/cache/row_slabs.h), so that eviction frees whole pages. Slabs
     * take a few MiB however few rows there are. */
    bool uses_slabs;
    /* Whether a key is read only by scans, so that its flushed row is not worth keeping. May be
     * NULL. */
    bool (*is_scan_only)(struct bytes key);
    /* Borrowed; may be NULL. Any thread increments it when the kernel refuses an allocation. The
     * cache then stops growing at once, until the next write_cache_resize. */
    const atomic_uint *allocation_failures;
    struct flusher flusher;
    uint64_t gap_rows_min; /* For tests: replaces GAP_ROWS_MIN (store/cache/gaps.h) unless 0. */
};

struct write_cache_stats {
    size_t memory;   /* Bytes. */
    uint64_t hits;   /* Reads that the cache answered. */
    uint64_t misses; /* Reads that went to the engine below. */
    /* Misses that got Q_EAGAIN, to be repeated once another thread has read the row from disk. */
    uint64_t put_off;
    uint64_t capacity_misses; /* Misses that found a row while the memory was full. */
    uint64_t written;         /* Bytes of the keys and values of all writes. */
    uint64_t evictions;       /* Times that rows were freed because the memory was full. */
    uint64_t flushes;         /* Layers that were flushed. */
    uint64_t stalls;          /* Times that writes had to wait for the flusher. */
    uint64_t deleted_ranges;  /* Range deletions. What they delete is not counted in `freed`. */
    uint64_t seeks;           /* Seeks by scans. */
    uint64_t rows;            /* Live rows of scans, and gets that bypassed the hash table. */
    uint64_t skipped;         /* Deleted rows that scans have stepped over. */
    size_t unflushed;         /* Bytes of keys and values. */
    size_t dirty_layers;      /* Layers still to be flushed; 0 after a failed flush. */
    size_t freed; /* A guess of the bytes that the writes to the active layer make obsolete. */
};

/* A row that was read directly from the engine below, bypassing the cache. */
struct write_cache_offer {
    uint64_t version; /* From write_cache_below_version, before that read. */
    struct bytes key;
    struct bytes value;
};

/* `below` is borrowed; the flusher calls its write and flush while the owner reads. Closing the
 * cache waits for the running job, and drops unflushed rows. Keys must be shorter than 64 KiB. */
struct engine *write_cache_new(struct engine *below, const struct write_cache_options *options);
struct write_cache_stats write_cache_stats(const struct engine *engine);
/* A counter that changes when the cache learns of a change to the engine below. Any thread may call
 * this. */
uint64_t write_cache_below_version(struct engine *engine);
/* Caches a copy of the row, unless its key may have changed since it was read. */
void write_cache_offer(struct engine *engine, struct write_cache_offer row);
/* Collects a flush that has ended and starts the next, as a write would. Does not wait. */
void write_cache_poll(struct engine *engine);
/* Makes one short step of the background work: removing the cached rows of deleted ranges, moving
 * flushed rows into slabs, and freeing sparse slabs. True if more is left. */
bool write_cache_maintain(struct engine *engine);
/* Changes `memory_max`. Frees flushed rows above the new limit at once, and does not wait for
 * unflushed ones. */
void write_cache_resize(struct engine *engine, size_t memory_max);
/* Returns true if a write would wait for the flusher, and then hurries the flusher. After a result
 * of false, the next writes do not wait, until they add up to a sixteenth of the lower of
 * `unflushed_max` and the initial `memory_max`. */
bool write_cache_is_stalled(struct engine *engine);
/* Deletes the keys [from, to), so that new rows can be ingested directly into the engine below.
 * Returns Q_OK once the deletion has reached that engine; the range's cached rows are removed in
 * the background. Until then it returns Q_EAGAIN, or blocks if `wait` is set. The range is *vacant*
 * until write_cache_end_vacancy, and must not be written through the cache. Only one range can be
 * vacant at a time. */
int write_cache_vacate(struct engine *engine, struct bytes from, struct bytes to, bool wait);
/* Ends the vacancy that write_cache_vacate began: reads of the range are cached again. */
void write_cache_end_vacancy(struct engine *engine);
/* Approximate bytes of the keys [from, to) and their values that are not flushed yet. */
size_t write_cache_unflushed_size(struct engine *engine, struct bytes from, struct bytes to);
/* The sum of `size_of` over the ranges whose deletion is not flushed yet. 0 only if there are none.
 */
uint64_t write_cache_deleted_size(struct engine *engine,
                                  uint64_t (*size_of)(void *, struct bytes from, struct bytes to),
                                  void *context);

#endif
