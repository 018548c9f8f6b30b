/* Appends log entries, events and watermarks to an archive. Readers see none of them before the
 * next commit.
 *
 * A call that fails loses nothing and may be repeated. archive_error has the cause.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_WRITER_H
#define Q_CLI_BACKUP_ARCHIVE_WRITER_H

#include "cli/backup/archive/chain_writer.h"
#include "cli/backup/archive/format/segment.h"
#include "cli/connect/cluster_client.h"

struct archive_writer {
    struct archive *archive; /* Owned. Changes to its catalog are part of the next commit. */
    struct segment_writer segment;
    struct chain_writer chain;
};

/* Locks the store, which it borrows, and opens its archive, or creates one if the store is empty.
 * An archive in format 1 is switched to format 2. Returns false on failure, with a message in
 * `error`, for example if the archive belongs to another cluster. It may belong to one that
 * the cluster was recovered from, according to `status`: its /status, or NULL. */
bool archive_writer_open(struct archive_writer *writer,
                         struct object_store *store,
                         uint64_t cluster_id,
                         const json_t *status,
                         char error[ARCHIVE_ERROR_SIZE]);
/* Locks the store, and replaces the damaged or missing catalogs of an archive in format 2.
 * `message` says what was done, or why it failed. */
bool archive_rebuild_catalog(struct object_store *store, char message[ARCHIVE_ERROR_SIZE]);
/* Closes the writer, discarding uncommitted data. */
void archive_writer_close(struct archive_writer *writer);

/* These three functions only buffer their data. A watermark that does not advance is ignored. */
void archive_writer_add_entry(struct archive_writer *writer, const struct archive_entry *entry);
void archive_writer_add_event(struct archive_writer *writer, const struct catalog_event *event);
void archive_writer_add_watermark(struct archive_writer *writer, uint64_t time_ms);

/* Stores the buffers that are full. Must succeed after each entry, before the next is added. */
int archive_writer_spill(struct archive_writer *writer);
int archive_writer_commit(struct archive_writer *writer);
/* Returns whether a new numbered catalog should be stored, because entries were committed after the
 * last one. Until a catalog covers them, the loss of their segments could not be detected. */
bool archive_writer_lacks_catalog(const struct archive_writer *writer);
/* Stores a numbered catalog, which proves how far the archive extends. Call it only directly after
 * a commit. `is_final` also records that this writer commits nothing more. */
int archive_writer_store_catalog(struct archive_writer *writer, bool is_final);

#endif
