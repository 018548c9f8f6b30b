#include "store/rocks/rocks_cursor.h"

#include "base/check.h"
#include "store/rocks/rocks_status_hook.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* RocksDB raises and handles some errors by itself, for example while it opens a file or reads
 * ahead. Those do not recur when the move is repeated. */
#define REPEATS_MAX 2

static bool is_skip_limit(const char *message)
{
    return message != NULL && strstr(message, "Too many internal keys skipped") != NULL;
}

/* Updates the cursor from the iterator's state after a move. False if the move may have lost an
 * error. */
static bool accept_move(struct rocks_cursor *cursor)
{
    cursor->is_valid = rocksdb_iter_valid(cursor->iterator);
    if (!cursor->is_valid) {
        rocksdb_iter_get_error(cursor->iterator, &cursor->error);
    }
    if (is_skip_limit(cursor->error)) {
        rocksdb_free(cursor->error);
        cursor->error = NULL;
        cursor->has_met_deleted_run = true;
        return true; /* The rows are read again, so no lost error matters. */
    }
    return cursor->error != NULL || rocks_status_hook_message() == NULL;
}

/* The hook has only the message of an error, so its kind is derived here. The messages of failed
 * system calls begin with "While". */
static void fail_with_lost_error(struct rocks_cursor *cursor)
{
    const char *message = rocks_status_hook_message();
    const char *kind = strncasecmp(message, "while ", 6) == 0 ? "IO error" : "Corruption";
    cursor->is_valid = false;
    Q_CHECK(asprintf(&cursor->error, "%s: %s", cursor->is_cache_only ? "Result incomplete" : kind,
                     message) > 0);
}

static void seek_to_position(struct rocks_cursor *cursor)
{
    const struct bytes key = buf_bytes(&cursor->position);
    for (int repeats = 0; repeats <= REPEATS_MAX; repeats++) {
        rocks_status_hook_clear();
        rocksdb_iter_seek(cursor->iterator, (const char *)key.data, key.size);
        if (accept_move(cursor)) {
            return;
        }
    }
    fail_with_lost_error(cursor);
}

void rocks_cursor_open(struct rocks_cursor *cursor, rocksdb_t *db, rocksdb_readoptions_t *read)
{
    *cursor = (struct rocks_cursor){.iterator = rocksdb_create_iterator(db, read),
                                    .is_cache_only = rocksdb_readoptions_get_read_tier(read) ==
                                                     ROCKS_READ_TIER_CACHE};
}

void rocks_cursor_close(struct rocks_cursor *cursor)
{
    rocksdb_iter_destroy(cursor->iterator);
    buf_deinit(&cursor->position);
    rocksdb_free(cursor->error);
}

void rocks_cursor_seek(struct rocks_cursor *cursor, struct bytes key)
{
    Q_CHECK(cursor->error == NULL);
    buf_clear(&cursor->position);
    buf_append(&cursor->position, key);
    seek_to_position(cursor);
}

void rocks_cursor_advance(struct rocks_cursor *cursor)
{
    Q_CHECK(cursor->is_valid);
    buf_clear(&cursor->position);
    buf_append(&cursor->position, rocks_cursor_key(cursor));
    rocks_status_hook_clear();
    rocksdb_iter_next(cursor->iterator);
    const bool is_accepted = accept_move(cursor);
    if (is_accepted && !cursor->has_met_deleted_run) {
        return;
    }
    /* A key with a zero byte appended is the smallest key after it. */
    buf_append_uint(&cursor->position, 0, 1);
    if (!is_accepted) {
        seek_to_position(cursor);
    }
    if (!cursor->has_met_deleted_run) {
        buf_chop_to(&cursor->position, buf_size(&cursor->position) - 1);
    }
}
