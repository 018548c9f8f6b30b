/* Reads and numbers the chunks of one group's snapshot for its sender, and can rewind to an earlier
 * chunk.
 *
 * Chunks depend only on the snapshot, so lost ones are read again instead of being kept in memory.
 * Only first keys are kept: for the chunks in flight, and for each chunk that begins a *part* (a
 * run of chunks that the receiver stores as one file) which the receiver has not made durable yet.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_SOURCE_H
#define Q_NODE_RAFT_SNAPSHOT_SOURCE_H

#include "db/machine/key_tally.h"
#include "node/background/bulk_scan.h"
#include "node/raft/snapshot/chunk_reader.h"
#include "node/raft/snapshot/message.h"

/* The position before a chunk, or after the last one. */
struct snapshot_source_position {
    struct list link;
    uint32_t sequence;
    uint64_t offset;      /* Bytes of the preceding chunks, as sent. */
    uint64_t part_offset; /* The offset at which the chunk's part begins. */
    uint64_t checksum;    /* Checksum of the preceding chunks. */
    uint64_t key_count;   /* Keys in the preceding chunks. */
    /* For the sender: when the preceding chunk was sent, and the bytes then in flight. */
    uint64_t sent_at_ms;
    uint64_t flight_size;
    size_t key_size; /* 0 after the last chunk. */
    uint8_t key[];
};

struct snapshot_source {
    const struct node_context *ctx; /* Borrowed. */
    bool is_overtaking;             /* Chunks are not compressed, and there are no parts. */
    uint64_t total;        /* The expected size. Set before the first chunk: parts depend on it. */
    struct list positions; /* Owned, ascending; never empty. */
    struct list ready;     /* Owned: chunks that are read and not yet taken. */
    struct source_chunk *taken; /* Owned: the chunk that was taken last, or NULL. */
    int err;                    /* Error of a read; Q_ECORRUPT if `is_miscounted`. */
    /* Keys read and expected. The owner sets it when the snapshot is taken. */
    struct key_tally tally;
    bool is_miscounted;     /* The number of keys is wrong, so the last chunk is withheld. */
    struct bulk_scan *scan; /* Owned. */
    /* Only a running slice of the background scan uses the remaining fields. */
    struct chunk_reader reader;
    struct list slice; /* Owned chunks. */
    size_t slice_count_max;
};

/* Takes the engine snapshot. */
void snapshot_source_init(struct snapshot_source *source,
                          const struct node_context *ctx,
                          group_id group,
                          bool is_overtaking);
void snapshot_source_deinit(struct snapshot_source *source);
/* The position of the next chunk. */
struct snapshot_source_position *snapshot_source_head(const struct snapshot_source *source);
/* Returns the position before chunk `sequence`; NULL if it was not reached, or has been
 * forgotten. */
struct snapshot_source_position *snapshot_source_find(const struct snapshot_source *source,
                                                      uint32_t sequence);
bool snapshot_source_is_at_end(const struct snapshot_source *source);
/* Requests further chunks, unless enough are ready. */
void snapshot_source_read_ahead(struct snapshot_source *source);
bool snapshot_source_is_ready(const struct snapshot_source *source);
/* Takes the next chunk, which must be ready. Sets kind, sequence, rows_size, checksum and packed;
 * `packed` is borrowed until the source changes. */
void snapshot_source_next(struct snapshot_source *source, struct snapshot_data *chunk);
/* Makes that chunk the next one. False if its position is not known. */
bool snapshot_source_rewind(struct snapshot_source *source, uint32_t sequence);
/* Forgets the positions before chunk `acked`. Those at which a part begins are kept from chunk
 * `durable` on, because a restarted receiver resumes there. */
void snapshot_source_forget(struct snapshot_source *source, uint32_t acked, uint32_t durable);
/* Frees the last chunk and the iterator, so that the engine can delete files that compactions have
 * replaced. */
void snapshot_source_pause(struct snapshot_source *source);

#endif
