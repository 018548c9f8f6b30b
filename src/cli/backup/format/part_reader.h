/* Reassembles a key's backup records into parts (base/backup/record_parts): strings, fields with
 * their values, members and list elements. */
#ifndef Q_CLI_BACKUP_FORMAT_PART_READER_H
#define Q_CLI_BACKUP_FORMAT_PART_READER_H

#include "base/backup/record_parts.h"
#include "base/os/buf.h"

/* Must be zeroed at first. */
struct part_reader {
    enum record_kind kind; /* The kind of the current key's record. */
    uint64_t expires_ms;   /* The expiry time of the current key's record. */
    /* Private. */
    struct record_part part;
    size_t values_due; /* Elements still needed to complete `part`. */
    struct buf name;   /* Owned. */
};

/* Returns whether a part of this kind has two elements, a name and a value. The name of a sorted
 * set's part is its score, and that of a bitmap's part its offset. */
static inline bool part_has_name(enum record_kind kind)
{
    return kind == RECORD_HASH || kind == RECORD_ZSET || kind == RECORD_STREAM ||
           kind == RECORD_BITMAP;
}

/* Takes each record of a key in turn. Returns true if the record completes a part, which borrows
 * from the record and the reader until the next call. */
bool part_reader_take(struct part_reader *reader,
                      const struct record *record,
                      struct record_part *out_part);
void part_reader_deinit(struct part_reader *reader);

#endif
