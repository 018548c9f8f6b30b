/* What the two files of cuts share: backup_snapshot.c (which there are) and backup_stream.c (what
 * is in them). */
#ifndef Q_NODE_CONTROL_BACKUP_BACKUP_PRIVATE_H
#define Q_NODE_CONTROL_BACKUP_BACKUP_PRIVATE_H

#include "base/backup/record.h"
#include "db/machine/migration/slot_ownership.h"
#include "db/types/dump.h"
#include "node/context/context.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/backup/collection_reader.h"
#include "node/control/backup/crdt_export.h"

/* What one slice spends on a page: bytes read or copied, and keys looked at. */
#define BACKUP_SLICE_BYTES ((size_t)256 * 1024)
#define BACKUP_SLICE_KEYS  4000

/* Which stored keys belong to a cut during a reshard. All zero: every one. */
struct backup_share {
    /* Owned: the shard's, with `received` as the cut counts it. Without tables the shard has not
     * heard of the reshard, so no key has left or arrived. */
    struct slot_ownership ownership;
    bool is_of_target;
};

/* A run of pages. */
struct backup_stream {
    struct engine *engine; /* Borrowed; its rows do not change. */
    group_id group;
    bool is_leaderless;
    const struct backup_share *share;                        /* Borrowed; NULL = all keys. */
    bool (*includes)(const void *context, struct bytes key); /* A further filter; may be NULL. */
    const void *includes_context;
    struct sort_limits sort_limits;
    uint64_t spool_read_size; /* Out: grows with each slice. */
    enum backup_content content;
    unsigned format;
    uint64_t alive_ms;                /* As times are stored, ... */
    uint64_t lead_ms;                 /* ... which is so far ahead of what records say. */
    struct engine_iterator *keys;     /* Owned; NULL before the first slice. */
    struct engine_iterator *elements; /* Owned: of the list, hash or set it is in; else NULL. */
    uint64_t elements_left;
    const struct type *holds;       /* What that is. */
    struct reader members;          /* Of the row of fields it is in, borrowed from `elements`. */
    struct collection_reader *tree; /* Owned: of the collection it is in; else NULL. */
    struct dump dump;               /* Of that. */
    struct buf scratch;             /* Owned: for its dump_entry. */
    bool is_in_parts;               /* Of a value that merges: ... */
    struct crdt_export merged;      /* ... this one, borrowed from `keys`. */
    struct bytes rest; /* Of a value that does not fit: borrowed from the iterator it is in. */
    bool is_over;      /* The END is written. */
    /* Of the key it is in. */
    uint64_t key_digest;
    uint64_t key_size;
    /* Of the slot it is in, and of all. */
    struct record slot;
    uint64_t key_rows; /* All that were read, also of keys that have expired or are left out. */
    uint64_t total_keys;
    uint64_t total_digest;
    unsigned needed_format;
    /* Owned. One iterator covers all ranges that adjoin, up to the one before `range_end`. */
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
/* The places that the run covers. False if its ranges have gaps. */
bool backup_stream_span(const struct backup_stream *stream, struct place_range *out_span);
void backup_stream_end(struct backup_stream *stream);
/* Appends at most a slice, and stops at BACKUP_PAGE_SIZE. Q_OK or the engine's error. */
int backup_stream_slice(struct backup_stream *stream, struct buf *out);
/* Frees the memory of the stream's sort, which must exist. It writes to the disk. */
void backup_stream_suspend_sort(struct backup_stream *stream);

#endif
