/* `quorate backup DEST --follow`: the archiver, which continuously copies the cluster's log and
 * periodic base backups into an archive for point-in-time restore (docs/guide/archive.md). */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_ARCHIVER_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_ARCHIVER_H

#include "cli/backup/backup.h"

struct archiver_options {
    uint64_t retain_ms; /* The retention period; 0 = the one stored in the archive. */
    bool confirms_retention;
    uint64_t base_interval_ms; /* 0 = derived from the retention period. */
    uint64_t base_replay_ms;
    uint64_t reread_interval_ms;
    uint64_t reread_rate;    /* Bytes per second. */
    const char *health_file; /* NULL = none. */
    uint64_t leaderless_interval_ms;
};

/* Both functions use the request's client and storage options, and borrow the archive's store. */

/* Runs until SIGTERM or SIGINT, or until the cluster refuses the archiver or the store's lock is
 * lost. */
enum cli_exit archiver_run(const struct backup_request *request,
                           struct object_store *store,
                           const struct archiver_options *options);
/* Tells the cluster to stop retaining log for the archive and reporting its lag. */
enum cli_exit archiver_retire(const struct backup_request *request, struct object_store *store);

#endif
