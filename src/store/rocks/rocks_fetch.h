/* Reads of RocksDB that must not wait for a slow disk (docs/decisions/0181).
 *
 * The disk counts as slow for a while after a read has had to sleep. Otherwise a "try" is an
 * ordinary read, so data in the kernel's page cache costs nothing extra.
 *
 * `engine` must be a RocksDB engine. Calls come from the owner's thread, unless noted otherwise.
 */
#ifndef Q_STORE_ROCKS_ROCKS_FETCH_H
#define Q_STORE_ROCKS_ROCKS_FETCH_H

#include "store/engine.h"

bool rocks_is_slow(struct engine *engine);
/* Until rocks_end_try, and if the disk is slow, gets and new iterators fail with Q_EAGAIN where
 * they need a block that is not in the cache. */
void rocks_begin_try(struct engine *engine);
/* Ends the try. Returns true if a read has failed with Q_EAGAIN during it. `out_miss` is the first
 * such read, borrowed until the next try. */
bool rocks_end_try(struct engine *engine, struct engine_miss *out_miss);
/* From any thread: loads the missed block into the block cache, and about `ahead` bytes of the rows
 * after it. Returns false on failure. `out_value` has a pin if the miss was a get and its key
 * exists; the caller releases it in any case. */
bool rocks_fetch(struct engine *engine,
                 const struct engine_miss *miss,
                 size_t ahead,
                 struct engine_value *out_value);
/* From any thread: whether the block cache has the missed block. The result can be false even after
 * rocks_fetch, because the cache does not keep a block that is larger than one of its partitions.
 * The caller should then not fetch again but read normally: the block is in the kernel's page
 * cache. */
bool rocks_has_cached(struct engine *engine, const struct engine_miss *miss);

#endif
