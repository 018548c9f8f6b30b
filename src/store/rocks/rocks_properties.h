/* The properties and statistics that the store reads from RocksDB. Internal to store/rocks*.
 *
 * Their names and texts are not a stable interface, and a value that is not understood reads as
 * zero. So rocks_check_library tries each of them on a small database before a node starts.
 */
#ifndef Q_STORE_ROCKS_ROCKS_PROPERTIES_H
#define Q_STORE_ROCKS_ROCKS_PROPERTIES_H

#include "store/cache/row.h"

#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdint.h>

enum rocks_property {
    ROCKS_BACKGROUND_ERRORS,
    ROCKS_KEYS,
    ROCKS_LIVE_SIZE,
    ROCKS_OLDEST_SNAPSHOT, /* Its sequence number. */
    ROCKS_PENDING_SIZE,
    ROCKS_RUNNING_COMPACTIONS,
    ROCKS_SNAPSHOTS,
    ROCKS_PROPERTY_COUNT
};
uint64_t rocks_number(rocksdb_t *db, enum rocks_property property);

static inline bool rocks_is_compacting(rocksdb_t *db)
{
    return rocks_number(db, ROCKS_RUNNING_COMPACTIONS) > 0;
}

/* Returns the sequence number up to which compactions can free replaced values, because no snapshot
 * sees them. */
static inline uint64_t rocks_freeable_sequence(rocksdb_t *db)
{
    const uint64_t latest = rocksdb_get_latest_sequence_number(db);
    return rocks_number(db, ROCKS_SNAPSHOTS) > 0 ? rocks_number(db, ROCKS_OLDEST_SNAPSHOT) : latest;
}

struct level0_size {
    uint64_t files;
    uint64_t mib;
};
struct level0_size rocks_level0_measure(rocksdb_t *db);

/* Bytes of all keys and values before compression. May open every table file. */
uint64_t rocks_raw_size(rocksdb_t *db);
/* Sums the rows in all files, including overwritten rows and deletions, and returns true. RocksDB
 * holds its mutex while it looks at each file. So with more than `files_max` files, this estimates
 * the sum from one level instead, and returns false. */
bool rocks_sum_rows(rocksdb_t *db, uint64_t files_max, struct row_total *out_total);

#endif
