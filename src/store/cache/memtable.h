/* One layer of the write-back cache (store/cache/write_cache.h): the rows that were written during
 * one period of time. A *sealed* layer takes no more writes.
 *
 * The layer keeps its rows in key order (store/cache/row_order.h), for scans and the flush. The row
 * cache (store/cache/row_cache.h) owns their memory, and finds them by key. A key that is written
 * again is overwritten in place, unless a reader may still need the old value. To tell, each
 * memtable_hold begins a new *epoch*, and rows of earlier epochs are kept while any reader has a
 * hold. Layers have disjoint spans of epochs, so a row's epoch identifies its layer.
 *
 * The layer also stores range deletions, which hide the rows that are older than the layer.
 */
#ifndef Q_STORE_CACHE_MEMTABLE_H
#define Q_STORE_CACHE_MEMTABLE_H

#include "store/cache/row_cache.h"
#include "store/cache/row_order.h"
#include "store/engine.h"

#define MEMTABLE_NOW UINT64_MAX /* The epoch that sees everything. */

struct memtable;

/* Creates the layer that follows `previous`, and seals `previous`, which is NULL for the first
 * layer. The caller has a hold on the result. `cache` is borrowed. */
struct memtable *memtable_new(struct row_cache *cache, struct memtable *previous);
/* Keeps the layer, and all its rows as they are, until memtable_release. A reader takes its epoch
 * from memtable_epoch beforehand. */
void memtable_hold(struct memtable *memtable);
/* Releases a hold. The last release frees the layer. */
void memtable_release(struct memtable *memtable);

/* True if there is a hold besides the caller's. */
bool memtable_is_shared(const struct memtable *memtable);

/* Whether a flushed layer can be freed: only the caller holds it, and none of its rows waits for
 * memtable_move_rows. */
bool memtable_is_spent(const struct memtable *memtable);
/* Moves the next few rows of a flushed layer that nobody else holds into the row cache's slabs. The
 * layer cannot be read afterwards. */
void memtable_move_rows(struct memtable *memtable);
/* Gives up moving the remaining rows into slabs, because they are about to be evicted. */
void memtable_skip_moves(struct memtable *memtable);

/* The epoch that new writes get. */
uint64_t memtable_epoch(const struct memtable *memtable);
/* True if the layer was written after `epoch`. */
bool memtable_changed_after(const struct memtable *memtable, uint64_t epoch);
/* True if the row was written in this layer. */
bool memtable_has(const struct memtable *memtable, const struct row *row);
/* Makes the value or tombstone the newest row of its key, in the key's slot of the cache. `owner`
 * is the layer that has the row in that slot, or NULL. Copies key and value. Cannot fail. */
void memtable_put(struct memtable *memtable,
                  const struct engine_operation *operation,
                  uint64_t hash,
                  struct row_slot *slot,
                  struct memtable *owner);
/* Takes a row of this layer that has left the cache's hash, to be freed with the layer. */
void memtable_retire(struct memtable *memtable, struct row *row);
/* Deletes the keys [from, to). Cannot fail. */
void memtable_delete_range(struct memtable *memtable, struct bytes from, struct bytes to);

bool memtable_has_ranges(const struct memtable *memtable);
/* Returns a size for the keys [from, to). */
typedef uint64_t (*range_size_fn)(void *context, struct bytes from, struct bytes to);
/* Returns the sum of `size_of` over the layer's deleted ranges, estimated from a sample if they are
 * many. Each range adds 1 more, so the result is 0 only if there is no range. */
uint64_t memtable_ranges_size(const struct memtable *memtable,
                              range_size_fn size_of,
                              void *context);
/* True if a range deletion in this layer makes the row obsolete. */
bool memtable_hides(const struct memtable *memtable, const struct row *row);
/* Returns the end of a deleted range that, as of `epoch`, hides the key in older layers and the
 * engine; empty = none. */
struct bytes memtable_hides_until(const struct memtable *memtable,
                                  struct bytes key,
                                  uint64_t epoch);

/* The key's value or tombstone in an epoch that the caller holds; NULL = it has none. */
const struct row *memtable_find(const struct memtable *memtable, uint64_t epoch, struct bytes key);

/* Walks the values and tombstones that an epoch sees, in key order. Later writes do not disturb
 * it. */
struct memtable_cursor {
    const struct memtable *memtable; /* Borrowed: the caller holds it. */
    uint64_t epoch;
    const struct row *row; /* NULL at the end. */
    struct order_position position;
    size_t key_count; /* Keys in the layer when `position` was set; a change invalidates it. */
};
struct memtable_cursor memtable_seek(const struct memtable *memtable,
                                     uint64_t epoch,
                                     struct bytes from);
void memtable_next(struct memtable_cursor *cursor);

/* Writes the layer's contents to `engine` as one sorted batch, and returns the engine's result.
 * Once the layer is sealed, this may run in another thread, beside readers. */
int memtable_copy_to(const struct memtable *memtable, struct engine *engine);

/* True if anything was written to the layer. */
bool memtable_is_dirty(const struct memtable *memtable);
/* Keys that were written. */
size_t memtable_key_count(const struct memtable *memtable);
/* Keys that were written more than once. */
size_t memtable_rewritten_count(const struct memtable *memtable);
/* Bytes of the keys and values that were written, as memtable_copy_to would write them. */
size_t memtable_written_size(const struct memtable *memtable);
/* Like memtable_written_size, for the keys [from, to). Estimated from a sample if there are
 * many. */
size_t memtable_size_of(struct memtable *memtable, struct bytes from, struct bytes to);
/* Bytes of the layer's rows. */
size_t memtable_rows_size(const struct memtable *memtable);
/* Bytes of all the layer's memory. */
size_t memtable_size(const struct memtable *memtable);

#endif
