/* Keeps entries of the write-ahead log readable after their stream was reset or forgotten.
 *
 * A reset voids a stream's entries only in the index; their bytes stay in the segments. So the
 * caller can have a part of the index copied first. Segments with kept entries are retained
 * (history.h), until the caller drops the entries or wal_history_trim needs the space.
 *
 * Kept entries must be final, so that two copies of one index are equal. The log does not store
 * which are kept: the caller does, with wal_kept_write. Everything here is for the owner's thread.
 */
#ifndef Q_STORE_WAL_KEPT_H
#define Q_STORE_WAL_KEPT_H

#include "store/wal/history.h"

/* Consecutive kept entries of one stream and term. */
struct wal_kept_run {
    group_id stream;
    uint64_t first;
    uint64_t last;
    uint64_t term;
};

/* Keeps those of the stream's entries after `after`, up to `last`, that are on disk. They must be
 * durable. Returns whether any of them was not kept yet. */
bool wal_keep(struct wal *wal, group_id stream, uint64_t after, uint64_t last);
/* Drops the stream's runs that end at or before `index`. */
void wal_kept_drop(struct wal *wal, group_id stream, uint64_t index);

/* Finds the first run that ends at or after entry `index` of `stream`, or else the first run of a
 * higher stream. Returns false if there is none. */
bool wal_kept_from(const struct wal *wal,
                   group_id stream,
                   uint64_t index,
                   struct wal_kept_run *out_run);
/* As wal_cursor_seek, for kept entries, up to the end of the run that has entry `first`. */
bool wal_kept_seek(const struct wal *wal,
                   struct wal_cursor *cursor,
                   group_id stream,
                   uint64_t first);
/* The least `size_max` of wal_history_trim that leaves all kept entries. */
uint64_t wal_kept_size(const struct wal *wal);

/* Appends the index of the kept entries (docs/formats/log-feed.md). */
void wal_kept_write(const struct wal *wal, struct buf *out);
/* Replaces the kept entries by those of such an index whose segments still exist. Returns false,
 * and keeps none, if it is malformed. */
bool wal_kept_read(struct wal *wal, struct bytes index);

#endif
