/* Reads of RocksDB that must not wait for a slow disk (docs/decisions/0081-reads-off-the-loop.md).
 *
 * The disk counts as slow for a while after a read has had to sleep. Until then a try is an
 * ordinary read, so that what the kernel's page cache has costs no more than it must.
 *
 * `engine` is one of RocksDB. Calls come from the owner's thread, unless they say otherwise.
 */
#ifndef Q_STORE_ROCKS_ROCKS_FETCH_H
#define Q_STORE_ROCKS_ROCKS_FETCH_H

#include "store/engine.h"

bool rocks_is_slow(struct engine *engine);
/* Until rocks_end_try, and if the disk is slow, gets and new iterators fail with Q_EAGAIN where
 * they need a block that is not in the cache. */
void rocks_begin_try(struct engine *engine);
/* True when one has failed so. `out_miss` is the first, borrowed until the next try. */
bool rocks_end_try(struct engine *engine, struct engine_miss *out_miss);
/* From any thread: brings the missed block into the cache, and about `ahead` bytes of the rows
 * behind it. False when that failed. `out_value` has a pin if a get had missed and its key exists;
 * the caller releases it in any case. */
bool rocks_fetch(struct engine *engine,
                 const struct engine_miss *miss,
                 size_t ahead,
                 struct engine_value *out_value);
/* From any thread: whether the cache has the missed block. It does not keep one that is larger than
 * one of its shards. Another fetch would not help then, but the kernel's page cache has it. */
bool rocks_has_cached(struct engine *engine, const struct engine_miss *miss);

#endif
