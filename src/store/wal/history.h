/* Reads old entries of the write-ahead log (its "history") back from disk while the node runs. A
 * stream is one group's records in the log.
 *
 * A replica that was away needs entries that memory cannot hold. Leaving their segments in the log
 * would make every start read them all. So a segment that recovery no longer needs (wal_release)
 * leaves the log as usual, but is retained instead of reused while a stream asks for its entries
 * (wal_retain). Retained segments are a cache: losing one loses no data.
 *
 * An index in memory locates the entries of both kinds of segment. A retained segment ends with its
 * part of that index, which is all that a start reads of it (docs/formats/wal.md).
 *
 * Everything here is for the owner's thread, except wal_scan_run.
 */
#ifndef Q_STORE_WAL_HISTORY_H
#define Q_STORE_WAL_HISTORY_H

#include "base/os/buf.h"
#include "store/wal/wal.h"

#define WAL_INDEX_NONE UINT64_MAX

/* ---- retention ---- */

/* Asks to retain the stream's entries after `index`. A stream begins with WAL_INDEX_NONE. */
void wal_retain(struct wal *wal, group_id stream, uint64_t index);
/* The bytes of the retained segments, from the oldest one that a stream asks for. */
uint64_t wal_history_wanted_size(const struct wal *wal);
/* Drops the oldest retained segments while they exceed `size_max` bytes in sum. The next jobs
 * delete their files. */
void wal_history_trim(struct wal *wal, uint64_t size_max);
/* The least `size_max` that keeps the stream's entries after `index`. */
uint64_t wal_history_size_after(struct wal *wal, group_id stream, uint64_t index);
/* Forgets the stream's entries up to `index`. Later entries are forgotten too if they have the same
 * term and are in the same segment as entry `index`. */
void wal_history_discard(struct wal *wal, group_id stream, uint64_t index);

/* ---- the index ---- */

/* The lowest index whose term is known and after which all entries are on disk, or WAL_INDEX_NONE.
 */
uint64_t wal_history_start(struct wal *wal, group_id stream);
/* The term of an entry, or 0 if it is not known. */
uint64_t wal_history_term(struct wal *wal, group_id stream, uint64_t index);
/* Supplies the term of entry `index`. It is used only if that entry directly precedes the stream's
 * first entry on disk. */
void wal_history_note_term(struct wal *wal, group_id stream, uint64_t index, uint64_t term);
/* The highest index up to `index` whose entry is not known to have a term above `term`. */
uint64_t wal_history_floor(struct wal *wal, group_id stream, uint64_t index, uint64_t term);

/* ---- reading ---- */

/* A place between two records of a segment. */
struct wal_place {
    uint64_t offset;
    uint64_t verified_end; /* End of the batch whose checksum was verified, if above `offset`. */
};

/* A reader's position in one stream. Zeroed, it has none. */
struct wal_cursor {
    group_id stream;
    uint64_t next; /* Index of the next entry to read. */
    uint64_t last; /* A scan stops after this entry. */
    uint64_t term; /* The term of the entries from `next` to `last`. */
    uint64_t segment;
    uint64_t span_offset;   /* Where the index says that these entries begin in the segment. */
    struct wal_place place; /* At or before entry `next`. */
    struct buf records;     /* Owned: what scans have read, for wal_take_entry. */
};

/* One pass over part of a segment. Streams are interleaved in the log, so it serves many cursors:
 * with a pass for each, a node that lags in 100 shards would cost 100 times the reads. */
struct wal_scan {
    /* Borrowed. All in one segment, sorted by stream, one per stream. */
    struct wal_cursor *cursors;
    size_t cursor_count;
    size_t size_max; /* The scan ends once it has delivered this many bytes. */

    /* Set by wal_scan_begin. */
    const struct files *files;
    uint64_t end;
    bool is_retained;
    uint32_t spare;
};

/* Aims the cursor at the durable entries from `first` to at most `last`. A cursor that was at
 * `first` keeps its place. Returns false if `first` is not on disk. */
bool wal_cursor_seek(
    struct wal *wal, struct wal_cursor *cursor, group_id stream, uint64_t first, uint64_t last);
/* Prepares a scan with at least one cursor. Call it in the same turn as wal_cursor_seek for those
 * cursors. */
void wal_scan_begin(const struct wal *wal, struct wal_scan *scan);
/* Blocking, on any thread; touches only the scan and its cursors. It may advance them without
 * delivering an entry. Returns Q_OK, Q_ECORRUPT or an error of the files. */
int wal_scan_run(struct wal_scan *scan);
/* Whether the segment was renamed or reused since wal_scan_begin. The scan's result and its cursors
 * must then be discarded. */
bool wal_scan_is_stale(const struct wal *wal, const struct wal_scan *scan);
/* Frees cursors that are on the heap, with their records, and zeroes the scan. */
void wal_scan_clear(struct wal_scan *scan);
/* Takes the first entry off a cursor's records, which must not be empty. Borrows its payload. */
struct wal_entry wal_take_entry(struct bytes *records);

#endif
