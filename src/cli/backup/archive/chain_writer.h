/* Writes the log segments and catalogs of an archive in format 2, where creating a segment is the
 * commit. Private to writer.c.
 *
 * A segment's number can be taken only once, so of two writers at most one commits after any given
 * state. A call that fails may be repeated, even after the catalog has changed.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_CHAIN_WRITER_H
#define Q_CLI_BACKUP_ARCHIVE_CHAIN_WRITER_H

#include "cli/backup/archive/format/objects.h"
#include "cli/backup/archive/format/segment_header.h"

/* Must be zeroed at first. The owner frees `pending`. */
struct chain_writer {
    /* A segment that may or may not have reached the store. A retry must store exactly these bytes
     * under its number. */
    struct buf pending;
    enum segment_header_kind pending_kind;
    uint64_t pending_hash;
    bool has_pending_items;
    /* Hash of the catalog in the last full segment header; 0 forces a full one. */
    uint64_t fingerprint;
    /* The number of the only numbered catalog in the store; 0 = unknown. */
    uint64_t catalog_number;
    uint64_t catalog_end; /* The end segment of the last catalog that this writer stored, or 0. */
    bool is_overtaken;    /* Another writer has created a segment with the pending one's number. */
};

/* Stores the pending segment, if there is one. Q_ELOCKED if the writer is overtaken. */
int chain_writer_flush(struct chain_writer *writer, struct archive *archive);
/* Makes `items` the pending segment, and empties `items`. No segment may be pending already. */
void chain_writer_seal(struct chain_writer *writer,
                       struct archive *archive,
                       struct buf *items,
                       bool commits);
/* Stores the catalog under the next number, deletes the earlier ones, and repairs the object
 * ARCHIVE_CATALOG. The catalog must have no uncommitted changes. */
int chain_writer_store_catalog(struct chain_writer *writer, struct archive *archive, bool is_final);

#endif
