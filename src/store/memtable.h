/* The writes of a stretch of time, in memory: one layer of the table (store/table.h).
 *
 * A hash finds the newest row of a key; an order (store/row_order.h) serves scans and the flush.
 * Rows are cut from large blocks and given back all at once. A key that is written again is
 * overwritten where it lies, which touches neither the order nor the heap, unless a reader could
 * see that: each hold or pin begins a new *epoch*, and rows of earlier ones stay until it ends.
 * The place of a row that was outgrown is used again.
 *
 * A range deletion turns the rows here into tombstones, and is kept to hide what lies below.
 */
#ifndef Q_STORE_MEMTABLE_H
#define Q_STORE_MEMTABLE_H

#include "store/engine.h"
#include "store/row_order.h"

#define MEMTABLE_NOW UINT64_MAX /* The epoch that sees everything. */

struct memtable;

/* With room in its hash for so many keys; it grows beyond. The caller holds it. */
struct memtable *memtable_new(size_t key_count, uint64_t hash_seed);
/* Keeps it, and all rows as they are now, until memtable_release. Returns the epoch to read by. */
uint64_t memtable_hold(struct memtable *memtable);
/* The last one frees it. */
void memtable_release(struct memtable *memtable);
/* As a hold, for a reader of single rows. Unlike a hold, it leaves no trace once it has ended, even
 * while others still hold the layer. */
void memtable_pin(struct memtable *memtable);
void memtable_unpin(struct memtable *memtable);

/* Somebody holds it besides the caller. */
bool memtable_is_shared(const struct memtable *memtable);

/* Copies keys and values. Cannot fail. */
void memtable_write(struct memtable *memtable,
                    const struct engine_operation *operations,
                    size_t count);
/* Keeps a copy of what lies below, for a key that has no row here. */
const struct row *memtable_cache(struct memtable *memtable, struct bytes key, struct bytes value);

/* The same for all layers with one seed. */
uint64_t memtable_hash(const struct memtable *memtable, struct bytes key);
/* Starts fetching from memory what a lookup of that hash reads first. */
void memtable_prefetch(const struct memtable *memtable, uint64_t hash);
/* Then the row, likewise. False: there is none with that hash. */
bool memtable_prefetch_row(const struct memtable *memtable, uint64_t hash);
/* False: it knows nothing of the key. Else `out_row` has its value, or is NULL when it is deleted;
 * borrowed until the next write, or while a hold made before that lasts. */
bool memtable_get(const struct memtable *memtable,
                  uint64_t hash,
                  struct bytes key,
                  const struct row **out_row);
/* The end of a deleted range that hides the key in what lies below, as of an epoch; empty = none.
 */
struct bytes memtable_hides_until(const struct memtable *memtable,
                                  struct bytes key,
                                  uint64_t epoch);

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
 * run in another thread, beside readers, once nothing is written or cached any more. */
int memtable_copy_to(const struct memtable *memtable, struct engine *engine);

/* Something was written, not only cached. */
bool memtable_is_dirty(const struct memtable *memtable);
size_t memtable_key_count(const struct memtable *memtable);
/* Keys that were written more than once. */
size_t memtable_rewritten_count(const struct memtable *memtable);
/* Bytes of the keys and values that were written, as memtable_copy_to would write them. */
size_t memtable_written_size(const struct memtable *memtable);
/* As memtable_written_size, of the keys [from, to), estimated from a sample when there are many. */
size_t memtable_size_of(const struct memtable *memtable, struct bytes from, struct bytes to);
/* Bytes of memory in use. */
size_t memtable_size(const struct memtable *memtable);

#endif
