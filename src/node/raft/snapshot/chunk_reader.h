/* Encodes the rows of a group as chunks (docs/formats/snapshots.md), for snapshots and backups. It
 * runs in a worker thread, on a pinned engine snapshot (node/background/bulk_scan.h). */
#ifndef Q_NODE_RAFT_SNAPSHOT_CHUNK_READER_H
#define Q_NODE_RAFT_SNAPSHOT_CHUNK_READER_H

#include "base/ids.h"
#include "base/os/buf.h"
#include "node/parts.h"
#include "store/engine.h"

struct chunk_reader {
    struct engine *view; /* Borrowed. */
    group_id group;
    size_t chunk_size; /* A chunk ends with the row that reaches this size. */
    bool compresses;
    struct buf next_key;              /* Owned: where the next chunk begins; empty at the end. */
    struct engine_iterator *iterator; /* Owned: at that key, or NULL. */
    uint64_t iterated_size;           /* Bytes of rows read with that iterator. */
    uint64_t key_count;               /* Rows of the KEY space before `next_key`. */
};

/* Begins at the group's first row. */
void chunk_reader_init(struct chunk_reader *reader,
                       const struct node_context *ctx,
                       struct engine *view,
                       group_id group,
                       bool compresses);
/* A zeroed reader is fine. */
void chunk_reader_deinit(struct chunk_reader *reader);
/* Goes back to earlier values of `next_key` and `key_count`. */
void chunk_reader_seek(struct chunk_reader *reader, struct bytes key, uint64_t key_count);
bool chunk_reader_is_at_end(const struct chunk_reader *reader);
/* Replaces `chunk` with the next one. Returns the engine's errors. */
int chunk_reader_next(struct chunk_reader *reader, struct buf *chunk, uint32_t *out_rows_size);
/* Releases the iterator, so that the engine can delete files that compactions have replaced. */
void chunk_reader_pause(struct chunk_reader *reader);

#endif
