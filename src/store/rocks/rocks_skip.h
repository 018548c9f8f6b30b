/* Crosses a long run of deleted rows in parts. Internal to store/rocks*.
 *
 * RocksDB can stop a move that has stepped over too many rows, but its C interface does not say
 * where it has stopped. So the run is crossed in *windows*: key ranges that are narrow enough for
 * one move each. A window ends at a multiple of its width, which is a power of two in key space.
 */
#ifndef Q_STORE_ROCKS_ROCKS_SKIP_H
#define Q_STORE_ROCKS_ROCKS_SKIP_H

#include "store/rocks/rocks_cursor.h"

/* Makes a cursor with these options set `has_met_deleted_run` instead of crossing a long run. */
void rocks_skip_limit_moves(rocksdb_readoptions_t *read);

struct rocks_skip {
    rocksdb_t *db;
    rocksdb_readoptions_t *read;     /* Those of the cursor. Their bound is not valid afterwards. */
    rocksdb_perfcontext_t *counters; /* Of the calling thread. */
    struct bytes to;                 /* Empty = no end. */
    uint64_t skips_max;
};

/* For a cursor with `has_met_deleted_run`, which must not move again. Advances its `position` over
 * about `skips_max` deleted rows, but over no live row. Clears that flag if no row is left, and
 * after an error, which the cursor then has. */
void rocks_skip_deleted(struct rocks_cursor *cursor, const struct rocks_skip *skip);

#endif
