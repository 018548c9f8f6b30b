/* The hash of one step of a rolling checksum. Replicas and restores both compute it, and archives
 * store its results, so it must never change (docs/formats/log-feed.md). */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_ROWS_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_ROWS_H

#include "base/ids.h"
#include "store/engine.h"

/* Hashes META, which belongs to each step, and opens the rows from `start`, a storage key without
 * its group that is empty for the first step. The caller frees the iterator. Q_OK or the engine's
 * error. */
int checksum_rows_open(struct engine *view,
                       group_id group,
                       struct bytes start,
                       uint64_t *out_hash,
                       struct engine_iterator **out_iterator);
/* Adds a row, whose key lacks its group. Returns what it counts for in the size of the step. */
size_t checksum_rows_add(uint64_t *hash, struct bytes key, struct bytes value);

#endif
