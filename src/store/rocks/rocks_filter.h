/* One Bloom filter of all keys in RocksDB. Internal to store/rocks.
 *
 * Every write of a new key first looks the key up, for which RocksDB would consult the filter of
 * each level and of each file in level 0. This filter answers with one memory access.
 *
 * It is not stored, and it cannot forget a key. So it is unusable after a start with existing data,
 * and deletions make it less selective. A thread rebuilds it from a scan once lookups of absent
 * keys have cost more than that scan will.
 */
#ifndef Q_STORE_ROCKS_ROCKS_FILTER_H
#define Q_STORE_ROCKS_ROCKS_FILTER_H

#include "store/rocks/rocks_pace.h"

#include <rocksdb/c.h>

struct rocks_filter;

/* The filter uses `size` bytes. The caller owns it, and frees it before `db` and `pace`. */
struct rocks_filter *rocks_filter_new(rocksdb_t *db, const struct rocks_pace *pace, size_t size);
void rocks_filter_free(struct rocks_filter *filter);

/* Call it in the writer's thread, and only after the batch is in the database: a rebuild that
 * clears these keys must find them in its scan. */
void rocks_filter_add(struct rocks_filter *filter,
                      const struct engine_operation *operations,
                      size_t count);

/* False only if the database lacks the key. This and the following functions are for the owner's
 * thread. */
bool rocks_filter_may_have(const struct rocks_filter *filter, struct bytes key);
void rocks_filter_prefetch(const struct rocks_filter *filter, struct bytes key);
/* Counts a lookup of a key that the database lacks. May start a rebuild. */
void rocks_filter_note_absent(struct rocks_filter *filter);
/* Call it after keys were added without rocks_filter_add. The filter is unusable until it is
 * rebuilt. */
void rocks_filter_invalidate(struct rocks_filter *filter);
/* See rocks_take_filter_error. */
const char *rocks_filter_take_error(struct rocks_filter *filter);

#endif
