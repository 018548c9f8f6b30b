/* The writes of a stretch of time, in memory: one layer of the table (store/cache/write_cache.h).
 *
 * It has the rows that were written in that time, in an order (store/cache/row_order.h) that serves
 * scans and the flush. Their memory is the row cache's, which also finds them by key. A key that is
 * written again is overwritten where it lies, unless a reader could see that: each hold begins a
 * new *epoch*, and rows of earlier ones stay while anybody holds. Layers have disjoint spans of
 * epochs, so a row's epoch says whose it is.
 *
 * A range deletion is kept to hide what is older than the layer.
 */
#ifndef Q_STORE_CACHE_MEMTABLE_H
#define Q_STORE_CACHE_MEMTABLE_H

#include "store/cache/row_cache.h"
#include "store/cache/row_order.h"
#include "store/engine.h"

#define MEMTABLE_NOW UINT64_MAX /* The epoch that sees everything. */

struct memtable;

/* The layer that follows `previous`, which is sealed by this; NULL = the first. The caller holds
 * it. `cache` is borrowed. */
struct memtable *memtable_new(struct row_cache *cache, struct memtable *previous);
/* Keeps it, and all rows as they are now, until memtable_release. Returns the epoch to read by. */
uint64_t memtable_hold(struct memtable *memtable);
/* The last one frees it. */
void memtable_release(struct memtable *memtable);

/* Somebody holds it besides the caller. */
bool memtable_is_shared(const struct memtable *memtable);

/* For a flushed layer: whether nobody else holds it, and no row is left to move into a slab. */
bool memtable_is_spent(const struct memtable *memtable);
/* Moves the next few rows of a flushed layer that nobody else holds into the row cache's slabs. The
 * layer cannot be read afterwards. */
void memtable_move_rows(struct memtable *memtable);
/* Leaves the remaining rows where they are, because they are about to be evicted. */
void memtable_skip_moves(struct memtable *memtable);

/* The epoch of what is written now. */
uint64_t memtable_epoch(const struct memtable *memtable);
/* The row was written here. */
bool memtable_has(const struct memtable *memtable, const struct row *row);
/* Makes the value or tombstone the newest row of its key, in the key's slot of the cache. `owner`
 * is the layer that has the row in that slot, or NULL. Copies key and value. Cannot fail. */
void memtable_put(struct memtable *memtable,
                  const struct engine_operation *operation,
                  uint64_t hash,
                  struct row_slot *slot,
                  struct memtable *owner);
/* One of its rows has left the cache's hash, and is to be freed with the layer. */
void memtable_retire(struct memtable *memtable, struct row *row);
/* Deletes the keys [from, to). Cannot fail. */
void memtable_delete_range(struct memtable *memtable, struct bytes from, struct bytes to);

bool memtable_has_ranges(const struct memtable *memtable);
/* Returns a size for the keys [from, to). */
typedef uint64_t (*range_size_fn)(void *context, struct bytes from, struct bytes to);
/* The sum of `size_of` over its deleted ranges, plus one for each; from a sample if they are many.
 */
uint64_t memtable_ranges_size(const struct memtable *memtable,
                              range_size_fn size_of,
                              void *context);
/* A range that was deleted here makes the row obsolete. */
bool memtable_hides(const struct memtable *memtable, const struct row *row);
/* The end of a deleted range that hides the key in what lies below, as of an epoch; empty = none.
 */
struct bytes memtable_hides_until(const struct memtable *memtable,
                                  struct bytes key,
                                  uint64_t epoch);

/* The key's value or tombstone in an epoch that the caller holds; NULL = it has none. */
const struct row *memtable_find(const struct memtable *memtable, uint64_t epoch, struct bytes key);

/* Walks the values and tombstones of an epoch in order, whatever is written meanwhile. */
struct memtable_cursor {
    const struct memtable *memtable; /* Borrowed: the caller holds it. */
    uint64_t epoch;
    const struct row *row; /* NULL at the end. */
    struct order_position position;
    size_t key_count; /* Of the order when `position` was right. */
};
struct memtable_cursor memtable_seek(const struct memtable *memtable,
                                     uint64_t epoch,
                                     struct bytes from);
void memtable_next(struct memtable_cursor *cursor);

/* Writes all that was written here to `engine`, as one sorted batch; returns what that says. May
 * run in another thread, beside readers, once it is sealed. */
int memtable_copy_to(const struct memtable *memtable, struct engine *engine);

/* Something was written. */
bool memtable_is_dirty(const struct memtable *memtable);
/* Keys that were written. */
size_t memtable_key_count(const struct memtable *memtable);
/* Keys that were written more than once. */
size_t memtable_rewritten_count(const struct memtable *memtable);
/* Bytes of the keys and values that were written, as memtable_copy_to would write them. */
size_t memtable_written_size(const struct memtable *memtable);
/* As memtable_written_size, of the keys [from, to), estimated from a sample when there are many. */
size_t memtable_size_of(struct memtable *memtable, struct bytes from, struct bytes to);
/* Bytes of its rows, ... */
size_t memtable_rows_size(const struct memtable *memtable);
/* ... and of all its memory. */
size_t memtable_size(const struct memtable *memtable);

#endif
