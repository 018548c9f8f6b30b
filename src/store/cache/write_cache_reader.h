/* The table's `reader_new` (store/engine.h): snapshots that another thread reads.
 *
 * A reader shares only the layers with the table. Sealed layers do not change, and a lock guards
 * the order of the active one. It has its own gaps and counters, and bypasses the row cache.
 */
#ifndef Q_STORE_CACHE_WRITE_CACHE_READER_H
#define Q_STORE_CACHE_WRITE_CACHE_READER_H

#include "store/cache/write_cache_view.h"

/* The parts of the table that a reader borrows. */
struct write_cache_parts {
    struct engine *below;
    struct write_cache_scans *scans;
    struct layer_lock *lock;
    struct memtable *const *layers;
    const size_t *sealed_count;
};

/* The caller closes the result before the table. */
struct engine *write_cache_reader_new(struct write_cache_parts write_cache);

#endif
