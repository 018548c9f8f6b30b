/* Keeps the write-back cache within its memory limit, by evicting rows and by draining slabs
 * (store/cache/row_slabs.h). Draining frees a slab by moving its rows to other slabs.
 *
 * Eviction bounds the bytes that are in use. With slabs, it leaves free slots, which new rows of
 * the same size fill. Slabs are drained in two cases: when the free slots take the cache past its
 * limit, because the limit was lowered or the sizes of values have changed; and when much data has
 * been deleted. Rows in a layer (store/cache/memtable.h) are never evicted.
 */
#include "base/inline.h"
#include "base/min_max.h"
#include "store/cache/write_cache_private.h"

/* Eviction would search too long if the evictable rows take less than 1/EVICTABLE_PART of the
 * memory. */
#define EVICTABLE_PART 32
/* A full cache leaves 1/FREE_SLOTS_PART of its memory, at most FREE_SLOTS_MAX bytes, to free slots
 * of slabs, so that it need not drain slabs all the time. The maximum bounds the extra rows that
 * are evicted at once when the limit is lowered to the cache's present size. */
#define FREE_SLOTS_PART 64
#define FREE_SLOTS_MAX  ((size_t)2 * 1024 * 1024)
/* Below its limit, the cache drains slabs only while over 1/SPARSE_PART of their bytes are free. */
#define SPARSE_PART 8
/* Disposable rows, such as those that mark a key as deleted or absent, save reads of the engine
 * below. But they must not fill the memory of a node with little data. So the cache keeps one per
 * DISPOSABLE_PART keys, or one per DISPOSABLE_BYTES of `unflushed_max` if that is more. Keys may be
 * long, so their bytes are limited too: to 1/DISPOSABLE_PART of all rows, or to `unflushed_max`. */
#define DISPOSABLE_PART  16
#define DISPOSABLE_BYTES 512
/* The work of one call of write_cache_maintain. */
#define MAINTAIN_MOVE_BATCHES 128
#define MAINTAIN_SLABS        8
#define MAINTAIN_DEAD_BATCHES 16

/* Totals of the layers, including the flushed ones that cannot be freed yet. */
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

static bool has_evictable_rows(const struct write_cache *write_cache, struct layer_sizes layers)
{
    return write_cache->cache.rows_size >
           layers.rows + write_cache->options.memory_max / EVICTABLE_PART;
}

static void evict_disposable(struct write_cache *write_cache,
                             struct layer_sizes layers,
                             size_t steps)
{
    struct row_cache *cache = &write_cache->cache;
    const size_t unflushed_max = write_cache->options.unflushed_max;
    const size_t count_max = layers.key_count + max_u64(unflushed_max / DISPOSABLE_BYTES,
                                                        cache->key_count / DISPOSABLE_PART);
    const size_t size_max =
        layers.rows + max_u64(unflushed_max, cache->rows_size / DISPOSABLE_PART);
    for (size_t i = 0;
         i < steps && (cache->disposable.count > count_max || cache->disposable.size > size_max);
         i++) {
        row_cache_evict_disposable(cache, is_in_layer, write_cache);
    }
}

/* Moves one batch of rows from a flushed layer into slabs. False if no layer waits for that. */
static bool move_flushed_rows(struct write_cache *write_cache)
{
    for (size_t i = 0; i < write_cache->pinned_count; i++) {
        struct memtable *layer = write_cache->pinned[i];
        if (!memtable_is_shared(layer) && !memtable_is_spent(layer)) {
            memtable_move_rows(layer);
            return true;
        }
    }
    return false;
}

static void stop_growth_after_failure(struct write_cache *write_cache)
{
    struct write_cache_options *options = &write_cache->options;
    if (options->allocation_failures == NULL) {
        return;
    }
    const unsigned failures = atomic_load(options->allocation_failures);
    if (failures != write_cache->known_allocation_failures) {
        write_cache->known_allocation_failures = failures;
        options->memory_max = min_u64(options->memory_max, write_cache_memory(write_cache));
    }
}

Q_NOINLINE void write_cache_evict(struct write_cache *write_cache, size_t more)
{
    stop_growth_after_failure(write_cache);
    struct row_cache *cache = &write_cache->cache;
    const size_t max = write_cache->options.memory_max;
    /* Rows leave the flushed layers at least twice as fast as writes add them to the active one. */
    for (size_t moved = 0; moved < 2 * more && move_flushed_rows(write_cache);
         moved += ROW_MOVE_BATCH) {
    }
    const struct layer_sizes layers = layer_sizes_of(write_cache);
    const size_t rows_max = minus_u64(max, layers.rest);
    const size_t used_max = minus_u64(
        rows_max, cache->options.uses_slabs ? min_u64(max / FREE_SLOTS_PART, FREE_SLOTS_MAX) : 0);
    row_cache_free_dead(cache);
    evict_disposable(write_cache, layers, more);
    while (has_evictable_rows(write_cache, layers) &&
           row_cache_size(cache) - cache->slabs.free_size > used_max) {
        if (cache->dead_size > 0) {
            row_cache_free_dead(cache);
        } else {
            write_cache->full_key_count = cache->key_count;
            write_cache->stats.evictions++;
            row_cache_evict(cache, is_in_layer, write_cache);
        }
    }
    while (row_cache_size(cache) > rows_max && cache->slabs.free_size > 0 &&
           row_cache_free_slab(cache)) {
    }
}

size_t write_cache_memory(const struct write_cache *write_cache)
{
    return row_cache_size(&write_cache->cache) + layer_sizes_of(write_cache).rest;
}

/* Whether enough slots are free to drain slabs. As many free bytes as the layers' rows take do not
 * count, because those rows will move into slabs once they are flushed. */
static bool has_sparse_slabs(const struct write_cache *write_cache)
{
    const struct row_slabs *slabs = &write_cache->cache.slabs;
    return slabs->free_size > slabs->size / SPARSE_PART + layer_sizes_of(write_cache).rows;
}

bool write_cache_maintain(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    struct row_cache *cache = &write_cache->cache;
    write_cache_sweep(write_cache);
    size_t moves = 0;
    while (moves < MAINTAIN_MOVE_BATCHES && move_flushed_rows(write_cache)) {
        moves++;
    }
    write_cache_poll(engine);
    for (size_t i = 0; i < MAINTAIN_DEAD_BATCHES; i++) {
        row_cache_free_dead(cache);
    }
    size_t slabs = 0;
    while (slabs < MAINTAIN_SLABS && has_sparse_slabs(write_cache) && row_cache_free_slab(cache)) {
        slabs++;
    }
    return write_cache->sweep_count > 0 || moves > 0 || cache->dead_size > 0 || slabs > 0;
}

void write_cache_poll(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    (void)write_cache_advance(write_cache, false); /* The next write reports a failure. */
    write_cache_evict(write_cache, 0);
}

void write_cache_resize(struct engine *engine, size_t memory_max)
{
    struct write_cache *write_cache = write_cache_of(engine);
    write_cache->options.memory_max = memory_max;
    write_cache_poll(engine);
    /* The cache is over its limit and has nothing to evict. Release the flushed layers that are
     * kept only to move their rows into slabs, so that those rows become evictable. */
    if (write_cache->pinned_count > 0 && write_cache_memory(write_cache) > memory_max &&
        !has_evictable_rows(write_cache, layer_sizes_of(write_cache))) {
        for (size_t i = 0; i < write_cache->pinned_count; i++) {
            if (!memtable_is_shared(write_cache->pinned[i])) {
                memtable_skip_moves(write_cache->pinned[i]);
            }
        }
        write_cache_poll(engine);
    }
}
