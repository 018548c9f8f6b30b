/* Removes the cached rows that flushed range deletions have made obsolete.
 *
 * The hash table has no order, so finding those rows takes a pass over all of it. That pass runs in
 * steps, and serves all layers that wait for it. Until a layer's pass is complete, the layer stays
 * in memory, and reads check its ranges.
 */
#include "base/min_max.h"
#include "base/os/heap_array.h"
#include "store/cache/write_cache_private.h"

/* Writes advance the sweep by this many steps while they fill one layer. */
#define STEPS_PER_LAYER 256
/* The sweep speeds up with the number of waiting layers, up to this many segments in a step. */
#define SEGMENTS_PER_STEP_MAX 8

static bool is_replaced(const struct write_cache *write_cache, const struct row *row)
{
    for (size_t i = 0; i < write_cache->sweep_count; i++) {
        const struct layer_sweep *sweep = &write_cache->sweeps[i];
        if (buf_size(&sweep->vacated_to) > 0 && row_epoch(row) <= memtable_epoch(sweep->layer) &&
            bytes_compare(row_key(row), buf_bytes(&sweep->vacated_to)) < 0 &&
            bytes_compare(row_key(row), buf_bytes(&sweep->vacated_from)) >= 0) {
            return true;
        }
    }
    return false;
}

static bool is_deleted(const struct write_cache *write_cache, const struct row *row)
{
    for (size_t i = 0; i < write_cache->sweep_count; i++) {
        if (memtable_hides(write_cache->sweeps[i].layer, row)) {
            return true;
        }
    }
    return false;
}

/* A row of a layer may still be read by a snapshot, so it is freed only with that layer. */
static void dispose_of(struct write_cache *write_cache, struct row *row)
{
    struct memtable *owner = write_cache_owner_of(write_cache, row);
    if (owner != NULL) {
        memtable_retire(owner, row);
    } else {
        row_cache_free(&write_cache->cache, row);
    }
}

/* A replaced row counted as resident when the missing rows were last measured. So it now counts as
 * missing, which keeps that figure an upper bound. */
static void dispose_of_replaced(struct write_cache *write_cache, struct row *row)
{
    if (row->kind == ROW_VALUE || row->kind == ROW_CACHED) {
        write_cache->cache.missing.count++;
        write_cache->cache.missing.size += (uint64_t)row->key_size + row->value_size;
    }
    dispose_of(write_cache, row);
}

/* Disposes of an obsolete row, and returns true so that it is removed from the hash table. */
static bool take_obsolete_row(void *context, struct row *row)
{
    struct write_cache *write_cache = context;
    if (is_replaced(write_cache, row)) {
        dispose_of_replaced(write_cache, row);
        return true;
    }
    if (!is_deleted(write_cache, row)) {
        return false;
    }
    dispose_of(write_cache, row);
    return true;
}

static void end_oldest_sweep(struct write_cache *write_cache)
{
    struct layer_sweep *oldest = &write_cache->sweeps[0];
    write_cache->vacated_count -= buf_size(&oldest->vacated_to) > 0;
    buf_deinit(&oldest->vacated_from);
    buf_deinit(&oldest->vacated_to);
    memtable_release(oldest->layer);
    ARRAY_REMOVE(write_cache->sweeps, write_cache->sweep_count, 0, 1);
    write_cache->has_ranges = write_cache->sweep_count > 0;
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        write_cache->has_ranges |= memtable_has_ranges(write_cache->layers[i]);
    }
}

void write_cache_begin_sweep(struct write_cache *write_cache, struct memtable *layer)
{
    /* Rows that are cached from now on must count as newer than the layer's ranges. */
    row_cache_forget(&write_cache->cache, memtable_epoch(layer) + 1);
    memtable_hold(layer);
    ARRAY_RESIZE(write_cache->sweeps, write_cache->sweep_count + 1);
    struct layer_sweep *sweep = &write_cache->sweeps[write_cache->sweep_count++];
    *sweep = (struct layer_sweep){
        .layer = layer, .end_position = write_cache->cache.sweep_position + ROW_SWEEP_CYCLE};
    if (layer == write_cache->vacating) {
        buf_append(&sweep->vacated_from, buf_bytes(&write_cache->vacant_from));
        buf_append(&sweep->vacated_to, buf_bytes(&write_cache->vacant_to));
        write_cache->vacated_count++;
        write_cache->vacating = NULL;
    }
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

bool write_cache_drop_replaced(struct write_cache *write_cache, uint64_t hash, struct bytes key)
{
    struct row_slot *slot = row_cache_find(&write_cache->cache, hash, key);
    struct row *row = slot->row;
    if (row == NULL || !is_replaced(write_cache, row)) {
        return false;
    }
    row_cache_uncount(&write_cache->cache, row_slot_total(slot));
    row_cache_remove(&write_cache->cache, slot, hash);
    dispose_of_replaced(write_cache, row);
    return true;
}

void write_cache_end_sweeps(struct write_cache *write_cache)
{
    while (write_cache->sweep_count > 0) {
        end_oldest_sweep(write_cache);
    }
    heap_free(write_cache->sweeps);
}
