/* The hash of one step of a rolling checksum. Replicas compute it, as does a restore from an
 * archive, and archives store its results, so it must never change (docs/formats/log-feed.md). */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_ROWS_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_ROWS_H

#include "base/ids.h"
#include "store/engine.h"

/* Hashes the group's META row, which is part of every step, and opens an iterator over the rows
 * from `start`: a storage key without its group, empty for the first step. The caller frees the
 * iterator. Returns Q_OK or the engine's error. */
int checksum_rows_open(struct engine *view,
                       group_id group,
                       struct bytes start,
                       uint64_t *out_hash,
                       struct engine_iterator **out_iterator);
/* Adds a row, whose key lacks its group, to the hash. Returns the bytes that the row counts for in
 * the size of the step. */
size_t checksum_rows_add(uint64_t *hash, struct bytes key, struct bytes value);

#endif
