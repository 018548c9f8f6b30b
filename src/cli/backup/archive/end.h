/* Checks, before a restore, how far an archive's end can be trusted: the archive may still be
 * growing, or its last objects may have been lost. */
#ifndef Q_CLI_BACKUP_ARCHIVE_END_H
#define Q_CLI_BACKUP_ARCHIVE_END_H

#include "cli/backup/archive/archive.h"

struct cluster_client;

/* How well the stored objects prove that nothing was committed after the archive's end. */
enum archive_end {
    ARCHIVE_END_RECORDED,      /* A stored catalog records the end. */
    ARCHIVE_END_DOUBTFUL,      /* See archive_end_warning. */
    ARCHIVE_END_PARTLY_PROVEN, /* Up to `proven_ms`: the archiver is running or was killed. */
    ARCHIVE_END_UNPROVEN,      /* The archiver is running or was killed, and nothing is proven. */
    ARCHIVE_END_NONE           /* No time can be restored yet. */
};

enum archive_end archive_end_of(const struct archive *archive);

/* Call this before planning a restore. Warns if the archive may have lost data beyond its end. If
 * the archiver of an idle cluster is about to commit `at_ms`, waits some seconds for that, and
 * reads the catalog again. After a failure, the archive can only be closed. */
int archive_check_end(const struct cluster_client *client, struct archive *archive, uint64_t at_ms);
/* Whether a stored catalog shows that nothing was committed after the archive's end. */
bool archive_is_end_recorded(const struct archive *archive);

#endif
