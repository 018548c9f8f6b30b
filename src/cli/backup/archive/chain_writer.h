/* Writes an archive in format 2, where creating a segment is the commit. Private to writer.c.
 *
 * A segment's number can be taken only once, so of two writers at most one commits after any given
 * state. A call that fails may be repeated, also after changes of the catalog. */
#ifndef Q_CLI_BACKUP_ARCHIVE_CHAIN_WRITER_H
#define Q_CLI_BACKUP_ARCHIVE_CHAIN_WRITER_H

#include "cli/backup/archive/format/objects.h"
#include "cli/backup/archive/format/segment_header.h"

/* Zeroed at first. The owner frees `pending`. */
struct chain_writer {
    /* A segment that may or may not be in the store. Only these bytes may get its number. */
    struct buf pending;
    enum segment_header_kind pending_kind;
    uint64_t pending_hash;
    bool has_pending_items;
    uint64_t fingerprint;    /* Of the catalog in the last full link; 0 = the next one is full. */
    uint64_t catalog_number; /* Of the only numbered catalog in the store; 0 = unknown. */
    uint64_t catalog_end;    /* The end of the last one that this writer has stored, or 0. */
    bool is_overtaken;       /* Another writer has created the pending segment's number. */
};

/* Stores the pending segment, if there is one. Q_ELOCKED if the writer is overtaken. */
int chain_writer_flush(struct chain_writer *writer, struct archive *archive);
/* Makes `items` the pending segment, and empties them. None may be pending. */
void chain_writer_seal(struct chain_writer *writer,
                       struct archive *archive,
                       struct buf *items,
                       bool commits);
/* Stores the catalog under the next number, deletes the earlier ones, and repairs ARCHIVE_CATALOG.
 * The catalog must be as it was committed. */
int chain_writer_store_catalog(struct chain_writer *writer, struct archive *archive, bool is_final);

#endif
