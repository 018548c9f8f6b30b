/* `quorate backup DEST --follow`: keeps an archive up to date (docs/guide/archive.md). */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_ARCHIVER_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_ARCHIVER_H

#include "cli/backup/backup.h"

struct archiver_options {
    uint64_t retain_ms; /* 0 = the stored one. */
    bool confirms_retention;
    uint64_t base_interval_ms; /* 0 = it follows the retention. */
    uint64_t base_replay_ms;
    uint64_t reread_interval_ms;
    uint64_t reread_rate;    /* Bytes a second. */
    const char *health_file; /* NULL = none. */
    uint64_t leaderless_interval_ms;
};

/* Both use the request's client and storage options, and borrow the archive's store. */

/* Runs until SIGTERM or SIGINT, or until the cluster refuses it or the store's lock is lost. */
enum cli_exit archiver_run(const struct backup_request *request,
                           struct object_store *store,
                           const struct archiver_options *options);
/* Tells the cluster to hold no log for the archive, and to report no lag of it. */
enum cli_exit archiver_retire(const struct backup_request *request, struct object_store *store);

#endif
