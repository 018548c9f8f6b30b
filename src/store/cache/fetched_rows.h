/* A queue of rows that other threads have read from the engine below the write-back cache, on their
 * way into that cache. The read that missed a row then finds it there, without a second lookup
 * below. The caller provides the locking. */
#ifndef Q_STORE_CACHE_FETCHED_ROWS_H
#define Q_STORE_CACHE_FETCHED_ROWS_H

#include "base/os/buf.h"
#include "store/cache/write_cache.h"

/* Copying a larger value would cost about as much as the lookup that it saves. */
#define FETCHED_VALUE_SIZE_MAX ((size_t)16 * 1024)
#define FETCHED_ROWS_SIZE_MAX  ((size_t)256 * 1024)

/* A zeroed struct is empty. */
struct fetched_rows {
    struct buf encoded; /* Owned. */
};

/* Copies the row. Returns false if it is too large or the queue is full. */
bool fetched_rows_add(struct fetched_rows *rows, struct write_cache_offer row);
/* Offers all rows to the write-back cache, in the thread of the cache's owner. `rows` is empty
 * afterwards. */
void fetched_rows_deliver(struct fetched_rows *rows, struct engine *write_cache);
void fetched_rows_deinit(struct fetched_rows *rows);

#endif
