/* Encodes and decodes the body of an archive's log segment: entries of any groups, watermarks and
 * checksums (docs/formats/archive.md).
 *
 * An entry is stored as its difference from the previous one, so that most take three to five bytes
 * besides their payload.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "cli/backup/archive/archive.h"

/* A zeroed writer is empty, and so is one whose body was cleared. The caller frees the body. */
struct segment_writer {
    struct buf body;
    struct archive_entry last;
};

/* Appends an item, whose kind must not be ARCHIVE_END. */
void segment_write(struct segment_writer *writer, const struct archive_item *item);

/* The caller sets `in`, and zeroes the rest. */
struct segment_reader {
    struct reader in;
    struct archive_entry last;
};

/* Reads the next item, which is ARCHIVE_END after the last one. Returns false if the body is
 * malformed. */
bool segment_read(struct segment_reader *reader, struct archive_item *out_item);

#endif
