/* Cuts an engine snapshot of one group into chunks, and can go back to an earlier chunk.
 *
 * Chunks depend only on the snapshot, so lost ones are read again instead of being kept in memory.
 * Only their first keys are kept: of those in flight, and of those that begin a part which the
 * receiver has not made durable yet.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_SOURCE_H
#define Q_NODE_RAFT_SNAPSHOT_SOURCE_H

#include "node/raft/snapshot_message.h"

/* The place before a chunk, or after the last one. */
struct source_position {
    struct list link;
    uint32_t sequence;
    uint64_t offset;      /* Bytes of the chunks before it, as sent. */
    uint64_t part_offset; /* The offset at which its part begins. */
    uint64_t checksum;    /* Of the chunks before it. */
    /* For the sender: when the chunk before it was sent, and the bytes then in flight. */
    uint64_t sent_at_ms;
    uint64_t flight_size;
    size_t key_size; /* 0 after the last chunk. */
    uint8_t key[];
};

struct snapshot_source {
    struct engine *engine; /* Borrowed. */
    group_id group;
    size_t chunk_size; /* A chunk ends with the row that reaches this size. */
    bool is_legacy;    /* Chunks are not compressed, and there are no parts. */
    uint64_t total;    /* The expected size. Parts depend on it, so it is set before the first. */
    struct engine_snapshot *snapshot; /* Owned. */
    struct engine_iterator *iterator; /* Owned: at the head's key, or NULL. */
    uint64_t iterated_size;           /* Bytes of rows from that iterator. */
    struct list positions;            /* Owned, ascending; never empty. */
    struct buf rows;                  /* Owned, like the next. */
    struct buf packed;
};

/* Takes the engine snapshot. */
void source_init(struct snapshot_source *source,
                 const struct node_context *ctx,
                 group_id group,
                 bool is_legacy);
void source_deinit(struct snapshot_source *source);
/* The position of the next chunk. */
struct source_position *source_head(const struct snapshot_source *source);
/* NULL if it was not reached, or has been forgotten. */
struct source_position *source_find(const struct snapshot_source *source, uint32_t sequence);
bool source_is_at_end(const struct snapshot_source *source);
/* Reads the next chunk, and sets kind, sequence, rows_size, checksum and packed, which is borrowed
 * until the next call. Returns the engine's errors. */
int source_next(struct snapshot_source *source, struct snapshot_data *chunk);
/* Makes that chunk the next one. False if its position is not known. */
bool source_rewind(struct snapshot_source *source, uint32_t sequence);
/* Forgets the positions before `acked`, except where a part begins at `durable` or later. */
void source_forget(struct snapshot_source *source, uint32_t acked, uint32_t durable);
/* Frees the buffers, and lets the engine delete the files that it has replaced meanwhile. */
void source_pause(struct snapshot_source *source);

#endif
