/* Frees the table files that a range deletion covers, without reading them. Internal to
 * store/rocks* (docs/decisions/0068). */
#ifndef Q_STORE_ROCKS_ROCKS_DROP_H
#define Q_STORE_ROCKS_ROCKS_DROP_H

#include "store/engine.h"

#include <rocksdb/c.h>

/* Drops the files below level 0 that lie within one of the deleted `ranges`, which are disjoint and
 * ascending. Drops nothing if a snapshot is older than the deletion. Files that are being compacted
 * stay.
 *
 * The ranges must be those of the last write batch, which is durable. No compaction may have begun
 * since that batch was ingested. Its output could lie within a range and hold new rows of the
 * batch, which would be lost.
 *
 * Returns NULL, or RocksDB's text of the error, which the caller frees.
 */
char *rocks_drop_deleted_files(rocksdb_t *db, const struct engine_operation *ranges, size_t count);

#endif
