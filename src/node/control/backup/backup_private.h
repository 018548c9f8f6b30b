/* The interface between backup_snapshot.c, which manages backup snapshots, and backup_stream.c,
 * which reads their contents. */
#ifndef Q_NODE_CONTROL_BACKUP_BACKUP_PRIVATE_H
#define Q_NODE_CONTROL_BACKUP_BACKUP_PRIVATE_H

#include "base/backup/record.h"
#include "db/machine/migration/slot_ownership.h"
#include "db/types/dump.h"
#include "node/context/context.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/backup/collection_reader.h"
#include "node/control/backup/crdt_export.h"

/* Limits of one slice (one step of the background job): bytes read or copied, and keys visited. */
#define BACKUP_SLICE_BYTES ((size_t)256 * 1024)
#define BACKUP_SLICE_KEYS  4000

/* Which stored keys belong to a backup snapshot during a reshard. All zero = all keys. */
struct backup_share {
    /* Owned copy of the shard's record of which slots it owns. Its `received` is set to how far
     * each source shard had migrated when that shard's backup snapshot was taken. If the copy has
     * no tables, the shard has not heard of the reshard, so no key has left or arrived. */
    struct slot_ownership ownership;
    bool is_of_target;
};

/* The read position in one sequence of pages from a backup snapshot. */
struct backup_stream {
    struct engine *engine; /* Borrowed; its rows do not change. */
    group_id group;
    bool is_leaderless;
    const struct backup_share *share;                        /* Borrowed; NULL = all keys. */
    bool (*includes)(const void *context, struct bytes key); /* A further filter; may be NULL. */
    const void *includes_context;
    struct sort_limits sort_limits;
    uint64_t spool_read_size; /* Out: bytes read from a sort's temporary file. */
    enum backup_content content;
    bool keeps_order; /* As in struct dump. */
    unsigned format;
    uint64_t alive_ms; /* Keys that expire by this time, on the shard's clock, are skipped. */
    uint64_t lead_ms;  /* How far the shard's clock is ahead of the real times in records. */
    struct engine_iterator *keys;     /* Owned; NULL before the first slice. */
    struct engine_iterator *elements; /* Owned: over the current list, hash or set; else NULL. */
    uint64_t elements_left;
    const struct type *holds; /* The type of that collection. */
    struct reader members;    /* The rest of the current row of fields, borrowed from `elements`. */
    /* Owned: reads the current collection if it is a tree; else NULL. */
    struct collection_reader *tree;
    struct dump dump;          /* Position in that tree. */
    struct buf scratch;        /* Owned: buffer for the tree's entries and for chunked strings. */
    bool is_in_parts;          /* The current value is a CRDT, read through `merged`. */
    struct crdt_export merged; /* Borrows from `keys`. */
    struct bytes rest;         /* The part of a value that is still to be copied; borrowed. */
    bool is_over;              /* The END record is written. */
    /* Totals of the current key. */
    uint64_t key_digest;
    uint64_t key_size;
    /* Totals of the current slot, and of all slots. */
    struct record slot;
    uint64_t key_rows; /* All keys read, including expired and filtered ones. */
    uint64_t total_keys;
    uint64_t total_digest;
    unsigned needed_format;
    /* Owned: the ranges of places (positions in key order) to read. One iterator covers the
     * adjacent ranges [range_at, range_end). */
    struct place_range *ranges;
    size_t range_count;
    size_t range_at;
    size_t range_end;
    uint64_t digest_before_range;
};

/* `slot_from` is below `slot_to`. */
void backup_stream_begin(struct backup_stream *stream, uint32_t slot_from, uint32_t slot_to);
/* Copies the ranges, of which there is at least one. */
void backup_stream_begin_ranges(struct backup_stream *stream,
                                const struct place_range *ranges,
                                size_t count);
/* Gives the single range of places that all the stream's ranges form. Returns false if there are
 * gaps between them. */
bool backup_stream_span(const struct backup_stream *stream, struct place_range *out_span);
void backup_stream_end(struct backup_stream *stream);
/* Appends at most a slice, and stops at BACKUP_PAGE_SIZE. Q_OK or the engine's error. */
int backup_stream_slice(struct backup_stream *stream, struct buf *out);
/* Suspends the sort of the current collection's pages (collection_reader.h), which frees its
 * memory. A sort must be in progress. Writes to the disk. */
void backup_stream_suspend_sort(struct backup_stream *stream);

#endif
