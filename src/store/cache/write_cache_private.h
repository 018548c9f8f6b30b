/* The state of the write-back cache (store/cache/write_cache.h), shared by its source files. */
#ifndef Q_STORE_CACHE_WRITE_CACHE_PRIVATE_H
#define Q_STORE_CACHE_WRITE_CACHE_PRIVATE_H

#include "store/cache/cache_loader.h"
#include "store/cache/write_cache.h"
#include "store/cache/write_cache_reader.h"

#include <stdatomic.h>

/* The cache counts as full until it has lost 1/FULL_PART of the keys that it had at its last
 * eviction. */
#define FULL_PART 8
/* A value is large from this size on. For the estimate of freed bytes (`stats.freed`), overwriting
 * a large value with one below a quarter of this size counts like a deletion. */
#define LARGE_SIZE 1024

/* A flushed layer whose deleted ranges may still hide cached rows. A sweep (write_cache_sweep.c)
 * goes over the hash table and removes those rows. */
struct layer_sweep {
    struct memtable *layer; /* Kept alive by memtable_hold; also listed in `pinned`. */
    uint64_t end_position;  /* The row cache's sweep_position at which no such row is left. */
    /* Owned: the range that the layer deleted for write_cache_vacate; `to` is empty otherwise.
     * Cached rows there that are not newer than the layer are *replaced*: the engine below may have
     * other rows for their keys, so they count as not cached. */
    struct buf vacated_from;
    struct buf vacated_to;
};

struct write_cache {
    struct engine engine; /* First, so that a struct engine is a struct write_cache. */
    struct engine *below;
    struct write_cache_options options;
    struct memtable
        /* The unflushed layers (memtable.h), newest first. The first is the active layer, which
         * takes the writes; the others are sealed (read-only). */
        *layers[WRITE_CACHE_LAYERS_MAX];
    struct row_cache cache;
    size_t sealed_count;       /* Sealed layers in `layers`; below SHARES (write_cache.c). */
    struct memtable *flushing; /* The oldest sealed layer, while it is being flushed. */
    /* Owned array of the *pinned* layers, which are flushed but cannot be freed yet. Either a
     * snapshot, a sweep or the loader still uses the layer, or its rows have yet to be copied into
     * the row cache's slabs (row_slabs.h). */
    struct memtable **pinned;
    size_t pinned_count;
    size_t pinned_size;         /* Bytes of the pinned layers. */
    struct list snapshots;      /* The open ones, also those of readers and iterators. */
    struct layer_sweep *sweeps; /* Owned array, oldest first. */
    size_t sweep_count;
    size_t vacated_count; /* Sweeps with a vacated range. */
    /* When stats.written reaches this, a write runs the next step of the sweep. */
    uint64_t sweep_due_at;
    struct buf vacant_from; /* Owned: start of the range of write_cache_vacate. */
    struct buf vacant_to;   /* Owned: end of that range; empty = no range. */
    /* The layer that deleted that range; NULL once it is flushed. */
    const struct memtable *vacating;
    bool wants_flush; /* Flush the active layer as soon as the flusher is free. */
    bool is_stalled;
    bool has_ranges;     /* False only if no layer in `layers` or `sweeps` has a range deletion. */
    bool has_read_large; /* A large value was read since the last write. */
    int failure;
    unsigned known_allocation_failures; /* The last value read of that counter in `options`. */
    size_t full_key_count; /* The number of keys at the last eviction; 0 = there was none. */
    size_t grace_size;
    uint64_t grace_until; /* Writes do not wait while stats.written is below this. */
    _Atomic uint64_t below_version;
    struct write_cache_stats stats;
    struct write_cache_scans scans;
    struct layer_lock lock;
    struct cache_loader *loader; /* Owned; may be NULL. */
};

static inline struct write_cache *write_cache_of(struct engine *engine)
{
    return (struct write_cache *)(void *)engine;
}

/* ---- write_cache.c ---- */

/* Returns the size at which a layer is sealed. Memory that the hash table and the pinned layers
 * take makes this size smaller, but never less than a quarter of what it would be without them. */
size_t write_cache_share(const struct write_cache *write_cache);
/* Returns the layer that has the row, or NULL. A row in no layer has the same value as the engine
 * below. */
struct memtable *write_cache_owner_of(const struct write_cache *write_cache, const struct row *row);
/* Collects a finished flush (with `wait`, blocks until it finishes), seals the active layer if that
 * is due and possible, and starts the next flush. Returns the error of any flush so far. */
int write_cache_advance(struct write_cache *write_cache, bool wait);

/* ---- write_cache_memory.c ---- */

/* Evicts rows that no layer has, until the memory is within its limit. `more` is the number of rows
 * that the caller is about to add. */
void write_cache_evict(struct write_cache *write_cache, size_t more);
/* Bytes of the rows, the hash table and the layers. */
size_t write_cache_memory(const struct write_cache *write_cache);

/* ---- write_cache_sweep.c ---- */

/* Queues a layer with deleted ranges that has just been flushed. */
void write_cache_begin_sweep(struct write_cache *write_cache, struct memtable *layer);
/* Makes one step, if a layer is queued. */
void write_cache_sweep(struct write_cache *write_cache);
/* Removes the key's row if it is replaced (struct layer_sweep), and returns whether it was. */
bool write_cache_drop_replaced(struct write_cache *write_cache, uint64_t hash, struct bytes key);
/* Releases the queued layers, when the cache is closed. */
void write_cache_end_sweeps(struct write_cache *write_cache);

/* ---- write_cache_get.c ---- */

/* These are operations of struct engine_ops. */
int write_cache_get(struct engine *engine, struct bytes key, struct engine_value *out_value);
int write_cache_get_at(struct engine *engine,
                       struct engine_snapshot *snapshot,
                       struct bytes key,
                       struct engine_value *out_value);
int write_cache_get_persisted(struct engine *engine,
                              struct bytes key,
                              struct engine_value *out_value);
void write_cache_prefetch(struct engine *engine, const struct bytes *keys, size_t count);
void write_cache_value_release(struct engine_value *value);

/* Caches what the engine below has for a key without a row. Evicts nothing. */
struct row *write_cache_add_row(struct write_cache *write_cache,
                                uint64_t hash,
                                struct bytes key,
                                enum row_kind kind,
                                struct bytes value);

/* The slow path of write_cache_hides. */
bool write_cache_ranges_hide(const struct write_cache *write_cache,
                             struct bytes key,
                             const struct row *row);

/* Whether a deleted range hides the key. `row` is the key's newest row, or NULL. */
static inline bool write_cache_hides(const struct write_cache *write_cache,
                                     struct bytes key,
                                     const struct row *row)
{
    return write_cache->has_ranges && write_cache_ranges_hide(write_cache, key, row);
}

static inline bool write_cache_has_value(const struct write_cache *write_cache,
                                         const struct row *row)
{
    return (row->kind == ROW_VALUE || row->kind == ROW_CACHED) &&
           !write_cache_hides(write_cache, row_key(row), row);
}

static inline bool write_cache_is_vacant(const struct write_cache *write_cache, struct bytes key)
{
    return buf_size(&write_cache->vacant_to) > 0 &&
           bytes_compare(key, buf_bytes(&write_cache->vacant_to)) < 0 &&
           bytes_compare(key, buf_bytes(&write_cache->vacant_from)) >= 0;
}

#endif
