/* A manual compaction that can be abandoned. Internal to store/rocks.
 *
 * RocksDB's own compactions cannot be stopped, and one that hits a full disk stops the engine. A
 * deferred merge (store/rocks/rocks_level0.h) compacts many flushes at once, and its output may
 * exceed the disk space that is kept free for compactions. So it runs through rocks_merge, which
 * watches the free space.
 */
#ifndef Q_STORE_ROCKS_ROCKS_MERGE_H
#define Q_STORE_ROCKS_ROCKS_MERGE_H

#include "base/bytes.h"

#include <rocksdb/c.h>
#include <stdatomic.h>

/* Compacts the keys from `from` to `to` through all levels, and blocks until that has ended. */
void rocks_compact_range(rocksdb_t *db, struct bytes from, struct bytes to);

struct merge_limits {
    const char *directory; /* Of the database. */
    uint64_t free_min;     /* Bytes that must stay free on the database's disk. */
    const atomic_bool *is_cancelled;
};

/* As rocks_compact_range, but gives up and deletes its output when less than `free_min` is free, or
 * on *is_cancelled. Returns false then. No other manual compaction may run meanwhile. */
bool rocks_merge(rocksdb_t *db, struct bytes from, struct bytes to, struct merge_limits limits);

#endif
