/* Removes the cached rows that flushed range deletions have made obsolete.
 *
 * The hash table has no order, so finding those rows takes a pass over all of it. That pass runs in
 * steps, and serves all layers that wait for it. Until a layer's pass is complete, the layer stays
 * in memory, and reads check its ranges.
 */
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/cache/write_cache_private.h"

/* Writes advance the sweep by this many steps while they fill one layer. */
#define STEPS_PER_LAYER 256
/* The sweep speeds up with the number of waiting layers, up to this many segments in a step. */
#define SEGMENTS_PER_STEP_MAX 8

static bool is_obsolete(const struct write_cache *write_cache, const struct row *row)
{
    for (size_t i = 0; i < write_cache->sweep_count; i++) {
        const struct memtable *layer = write_cache->sweeps[i].layer;
        if (memtable_hides(layer, row) ||
            (layer == write_cache->vacating && write_cache_is_vacant(write_cache, row_key(row)))) {
            return true;
        }
    }
    return false;
}

/* Disposes of an obsolete row, and returns true so that it is removed from the hash table. A row of
 * a layer may still be read by a snapshot, so it is freed only with that layer. */
static bool take_obsolete_row(void *context, struct row *row)
{
    struct write_cache *write_cache = context;
    if (!is_obsolete(write_cache, row)) {
        return false;
    }
    struct memtable *owner = write_cache_owner_of(write_cache, row);
    if (owner != NULL) {
        memtable_retire(owner, row);
    } else {
        row_cache_free(&write_cache->cache, row);
    }
    return true;
}

static void end_oldest_sweep(struct write_cache *write_cache)
{
    struct memtable *layer = write_cache->sweeps[0].layer;
    write_cache->vacating = write_cache->vacating == layer ? NULL : write_cache->vacating;
    memtable_release(layer);
    write_cache->sweep_count--;
    memmove(write_cache->sweeps, write_cache->sweeps + 1,
            write_cache->sweep_count * sizeof *write_cache->sweeps);
    write_cache->has_ranges = write_cache->sweep_count > 0;
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        write_cache->has_ranges |= memtable_has_ranges(write_cache->layers[i]);
    }
}

void write_cache_begin_sweep(struct write_cache *write_cache, struct memtable *layer)
{
    (void)memtable_hold(layer);
    write_cache->sweeps = heap_realloc(write_cache->sweeps, (write_cache->sweep_count + 1) *
                                                                sizeof *write_cache->sweeps);
    write_cache->sweeps[write_cache->sweep_count++] =
        (struct layer_sweep){layer, write_cache->cache.sweep_position + ROW_SWEEP_CYCLE};
    write_cache->sweep_due_at = 0;
}

void write_cache_sweep(struct write_cache *write_cache)
{
    const size_t segments = min_u64(write_cache->sweep_count, SEGMENTS_PER_STEP_MAX);
    for (size_t i = 0; i < segments && write_cache->sweep_count > 0; i++) {
        row_cache_sweep(&write_cache->cache, take_obsolete_row, write_cache);
        while (write_cache->sweep_count > 0 &&
               write_cache->cache.sweep_position >= write_cache->sweeps[0].end_position) {
            end_oldest_sweep(write_cache);
        }
    }
    write_cache->sweep_due_at =
        write_cache->stats.written + write_cache_share(write_cache) / STEPS_PER_LAYER;
}

void write_cache_end_sweeps(struct write_cache *write_cache)
{
    while (write_cache->sweep_count > 0) {
        end_oldest_sweep(write_cache);
    }
    heap_free(write_cache->sweeps);
}
