/* When RocksDB compacts level 0, and how far behind that is. Internal to store/rocks*.
 *
 * Every flush contains a shard's applied index, so it overlaps most of the base level, and each
 * compaction of level 0 rewrites that level. Collecting more flushes first saves writes, but costs
 * disk space and read time (docs/decisions/0142-level-0-batches.md).
 */
#ifndef Q_STORE_ROCKS_LEVEL0_H
#define Q_STORE_ROCKS_LEVEL0_H

#include <rocksdb/c.h>
#include <stdbool.h>

enum compaction_backlog {
    BACKLOG_NONE,
    BACKLOG_LATE,   /* Compactions get a larger share of a core. */
    BACKLOG_BEHIND, /* Compactions are not paced. */
    BACKLOG_FULL    /* Flushes wait, too. */
};

/* Chooses between large batches of flushes and RocksDB's default. Writes and syncs a file. */
void rocks_level0_set_batching(rocksdb_t *db, bool is_batching);
enum compaction_backlog rocks_level0_backlog(rocksdb_t *db, bool is_batching);

#endif
