/* A forward RocksDB iterator that never skips a row without reporting an error.
 *
 * Every scan of RocksDB uses a cursor, because the library's own iterator can lose a read error
 * (store/rocks/rocks_status_hook.h). A cursor repeats a move during which RocksDB raised an error
 * that it did not report, and fails if the error recurs. Internal to store/rocks*.
 */
#ifndef Q_STORE_ROCKS_ROCKS_CURSOR_H
#define Q_STORE_ROCKS_ROCKS_CURSOR_H

#include "base/os/buf.h"

#include <rocksdb/c.h>
#include <stdbool.h>

#define ROCKS_READ_TIER_ALL       0
#define ROCKS_READ_TIER_CACHE     1 /* kBlockCacheTier: fails instead of reading a file. */
#define ROCKS_READ_TIER_PERSISTED 2 /* kPersistedTier: skips memtables when the WAL is off. */

struct rocks_cursor {
    rocksdb_iterator_t *iterator; /* Owned. */
    /* Owned: the target of the last seek, or the key that the last advance left. */
    struct buf position;
    char *error; /* Owned: why the cursor stopped, in the format of RocksDB's errors, or NULL. */
    bool is_cache_only;
    /* The move has stopped among deleted rows from `position` on (store/rocks/rocks_skip.h). */
    bool has_met_deleted_run;
    bool is_valid; /* The cursor is at a row. False at the end, and after an error. */
};

/* The cursor is at no row until its first seek. It borrows `read` until it is closed. */
void rocks_cursor_open(struct rocks_cursor *cursor, rocksdb_t *db, rocksdb_readoptions_t *read);
void rocks_cursor_close(struct rocks_cursor *cursor);

/* Moves to the first row at or after `key`. */
void rocks_cursor_seek(struct rocks_cursor *cursor, struct bytes key);
/* Moves a valid cursor to the next row. */
void rocks_cursor_advance(struct rocks_cursor *cursor);

/* The key and the value of a valid cursor are borrowed until it moves. */
static inline struct bytes rocks_cursor_key(const struct rocks_cursor *cursor)
{
    size_t size = 0;
    const char *data = rocksdb_iter_key(cursor->iterator, &size);
    return bytes_of(data, size);
}

static inline struct bytes rocks_cursor_value(const struct rocks_cursor *cursor)
{
    size_t size = 0;
    const char *data = rocksdb_iter_value(cursor->iterator, &size);
    return bytes_of(data, size);
}

static inline size_t rocks_cursor_row_size(const struct rocks_cursor *cursor)
{
    return rocks_cursor_key(cursor).size + rocks_cursor_value(cursor).size;
}

#endif
