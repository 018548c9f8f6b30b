/* The allocator of a large row cache, which can return the memory of evicted rows to the system.
 *
 * Eviction frees rows in random places. With malloc, nearly every page would keep some row, so the
 * process would not shrink. Here rows of one size class share a slab, and the free slots of all
 * slabs are counted. To free a slab, the cache takes it out of use (it is then *draining*), and
 * moves its rows into free slots of other slabs.
 *
 * Recently written rows belong to a layer (store/cache/memtable.h) and cannot move, and a backup
 * may hold a layer for hours. If such rows were scattered over the slabs, hardly any slab could be
 * freed. So they come from malloc, and move into slabs only when their layer is released.
 */
#ifndef Q_STORE_CACHE_ROW_SLABS_H
#define Q_STORE_CACHE_ROW_SLABS_H

#include "base/list.h"
#include "store/cache/row.h"

/* Larger rows come from malloc, which gives each its own pages. */
#define ROW_SLAB_ROW_MAX ((size_t)16 * 1024)
/* The number of distinct results of row_slab_size_for up to ROW_SLAB_ROW_MAX. */
#define ROW_SLAB_CLASSES 72

struct row_slab;

struct row_slab_class {
    struct list open_slabs; /* Slabs that have a free slot and are not draining. */
    size_t free_count;      /* Free slots in those slabs. */
    uint32_t row_size;
    uint32_t capacity; /* Slots of a slab. */
};

/* Must not move in memory while it has a slab. */
struct row_slabs {
    struct row_slab_class classes[ROW_SLAB_CLASSES];
    size_t size;       /* Bytes of all slabs. */
    size_t used_size;  /* Bytes of their rows. */
    size_t free_size;  /* Bytes of the free slots that new rows can use. */
    size_t next_class; /* Classes take turns at draining. */
};

void row_slabs_init(struct row_slabs *slabs);
/* All rows must have been freed. */
void row_slabs_deinit(const struct row_slabs *slabs);

/* A row of `size` bytes, which is a result of row_slab_size_for. Its header is zero but for
 * `slab_position`. */
struct row *row_slabs_allocate(struct row_slabs *slabs, size_t size);
/* `row->is_orphan` must be set; it marks the slot as free. */
void row_slab_free_row(struct row *row);

/* Begins to drain a slab whose rows fit into the other slabs of its class. NULL = there is none. */
struct row_slab *row_slabs_begin_drain(struct row_slabs *slabs);
/* Returns the slot `index` of a draining slab, or NULL past the last one. */
struct row *row_slab_row_at(struct row_slab *slab, size_t index);
/* Frees a draining slab whose rows have moved: at once, or when the last pin of a row in it
 * ends. */
void row_slab_end_drain(struct row_slab *slab);

#endif
