/* Keeps the write-back cache within its memory: by evicting rows, and by draining slabs.
 *
 * Eviction bounds the bytes that are in use. With slabs, it leaves free slots, which new rows of
 * the same size fill. Slabs are drained when those slots take the cache past its limit, because the
 * limit was lowered or the sizes of values have changed, or when much data has been deleted.
 */
#include "base/inline.h"
#include "base/min_max.h"
#include "store/cache/write_cache_private.h"

/* Eviction would search long for rows that take less than this part of the memory. */
#define EVICTABLE_PART 32
/* A full cache leaves this part of its memory to free slots, so that it need not move rows. The
 * maximum bounds the rows that are evicted at once when the limit falls to the cache's size. */
#define FREE_SLOTS_PART 64
#define FREE_SLOTS_MAX  ((size_t)2 * 1024 * 1024)
/* Below its limit, the cache drains slabs only while over this part of them is free. */
#define SPARSE_PART 8
/* Rows of deleted and absent keys save reads of the engine below, but must not make a small store
 * large. The cache keeps one for each DISPOSABLE_PART keys, and at least one for each
 * DISPOSABLE_BYTES of the layers' memory. */
#define DISPOSABLE_PART  16
#define DISPOSABLE_BYTES 512
/* The work of one call of write_cache_maintain. */
#define MAINTAIN_SLABS        8
#define MAINTAIN_DEAD_BATCHES 16

/* Totals of the layers, including the flushed ones that are still held. */
struct layer_sizes {
    size_t rows; /* Bytes of their rows. */
    size_t rest; /* Their other bytes. */
    size_t key_count;
};

static struct layer_sizes layer_sizes_of(const struct write_cache *write_cache)
{
    struct layer_sizes sizes = {0};
    for (size_t i = 0; i <= write_cache->sealed_count + write_cache->pinned_count; i++) {
        const struct memtable *layer = i <= write_cache->sealed_count
                                           ? write_cache->layers[i]
                                           : write_cache->pinned[i - write_cache->sealed_count - 1];
        sizes.rows += memtable_rows_size(layer);
        sizes.rest += memtable_size(layer) - memtable_rows_size(layer);
        sizes.key_count += memtable_key_count(layer);
    }
    return sizes;
}

static bool is_in_layer(void *context, struct row *row)
{
    return write_cache_owner_of(context, row) != NULL;
}

/* The size of the row cache once its draining slabs are gone. */
static size_t size_after_drains(const struct row_cache *cache)
{
    return row_cache_size(cache) - cache->slabs.draining_size;
}

static void evict_disposable(struct write_cache *write_cache, size_t layer_keys, size_t steps)
{
    struct row_cache *cache = &write_cache->cache;
    const size_t kept = max_u64(write_cache->options.unflushed_max / DISPOSABLE_BYTES,
                                cache->key_count / DISPOSABLE_PART);
    for (size_t i = 0; i < steps && cache->disposable_count > layer_keys + kept; i++) {
        row_cache_evict_disposable(cache, is_in_layer, write_cache);
    }
}

/* Makes one attempt on a slab. False if no slab can be drained. */
static bool drain_slab(struct write_cache *write_cache, bool may_begin)
{
    struct row_slabs *slabs = &write_cache->cache.slabs;
    struct row_slab *slab = row_slabs_retry_drain(slabs);
    slab = slab == NULL && may_begin ? row_slabs_begin_drain(slabs) : slab;
    if (slab != NULL) {
        row_cache_drain(&write_cache->cache, slab, is_in_layer, write_cache);
    }
    return slab != NULL;
}

/* `rows_max` is the part of the limit that is left for the row cache. */
static void drain_to_limit(struct write_cache *write_cache, size_t rows_max)
{
    struct row_cache *cache = &write_cache->cache;
    while (size_after_drains(cache) > rows_max) {
        struct row_slab *slab = row_slabs_begin_drain(&cache->slabs);
        if (slab == NULL) {
            break;
        }
        row_cache_drain(cache, slab, is_in_layer, write_cache);
    }
    (void)drain_slab(write_cache, false);
    /* Unflushed rows keep their slabs, so a flush is needed if too many slabs wait. */
    if (cache->slabs.draining_size > write_cache->options.memory_max / FREE_SLOTS_PART &&
        row_cache_size(cache) > rows_max && !row_slabs_can_retry(&cache->slabs) &&
        write_cache->sealed_count + write_cache->pinned_count == 0) {
        write_cache->wants_flush = memtable_is_dirty(write_cache->layers[0]);
    }
}

Q_NOINLINE void write_cache_evict(struct write_cache *write_cache, size_t more)
{
    struct row_cache *cache = &write_cache->cache;
    const size_t max = write_cache->options.memory_max;
    const struct layer_sizes layers = layer_sizes_of(write_cache);
    const size_t rows_max = minus_u64(max, layers.rest);
    const size_t used_max = minus_u64(
        rows_max, cache->options.uses_slabs ? min_u64(max / FREE_SLOTS_PART, FREE_SLOTS_MAX) : 0);
    row_cache_free_dead(cache);
    evict_disposable(write_cache, layers.key_count, more);
    while (cache->rows_size > layers.rows + max / EVICTABLE_PART &&
           size_after_drains(cache) - cache->slabs.free_size > used_max) {
        if (cache->dead_size > 0) {
            row_cache_free_dead(cache);
        } else {
            write_cache->full_key_count = cache->key_count;
            write_cache->stats.evictions++;
            row_cache_evict(cache, is_in_layer, write_cache);
        }
    }
    if (cache->slabs.draining_size > 0 ||
        (row_cache_size(cache) > rows_max && cache->slabs.size > 0)) {
        drain_to_limit(write_cache, rows_max);
    }
}

size_t write_cache_memory(const struct write_cache *write_cache)
{
    return row_cache_size(&write_cache->cache) + layer_sizes_of(write_cache).rest;
}

/* A flush leaves up to a layer of free slots, which the next layer fills again. */
static bool has_sparse_slabs(const struct write_cache *write_cache)
{
    const struct row_slabs *slabs = &write_cache->cache.slabs;
    return slabs->free_size > slabs->size / SPARSE_PART + write_cache_share(write_cache);
}

bool write_cache_maintain(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    struct row_cache *cache = &write_cache->cache;
    write_cache_sweep(write_cache);
    write_cache_poll(engine);
    for (size_t i = 0; i < MAINTAIN_DEAD_BATCHES; i++) {
        row_cache_free_dead(cache);
    }
    size_t drains = 0;
    while (drains < MAINTAIN_SLABS && drain_slab(write_cache, has_sparse_slabs(write_cache))) {
        drains++;
    }
    return write_cache->sweep_count > 0 || cache->dead_size > 0 || drains == MAINTAIN_SLABS;
}

void write_cache_poll(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    (void)write_cache_advance(write_cache, false); /* A failure stays, for the next write. */
    write_cache_evict(write_cache, 0);
}

void write_cache_resize(struct engine *engine, size_t memory_max)
{
    write_cache_of(engine)->options.memory_max = memory_max;
    write_cache_poll(engine);
}
