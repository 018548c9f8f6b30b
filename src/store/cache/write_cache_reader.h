/* Implements `reader_new` (store/engine.h) for the write-back cache: snapshots that another thread
 * reads.
 *
 * A reader shares only the layers with the cache. Sealed layers do not change, and a lock guards
 * the key order of the active one. A reader has its own gaps (store/cache/gaps.h) and counters, and
 * bypasses the row cache.
 */
#ifndef Q_STORE_CACHE_WRITE_CACHE_READER_H
#define Q_STORE_CACHE_WRITE_CACHE_READER_H

#include "store/cache/write_cache_view.h"

/* The caller closes the result before it closes the cache. */
struct engine *write_cache_reader_new(struct write_cache_parts write_cache);

#endif
