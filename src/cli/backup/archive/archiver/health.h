/* The health file, through which an archiver reports its progress to `quorate backup --health`. The
 * file holds the boot id and monotonic times, so no step of a clock changes the verdict. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_HEALTH_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_HEALTH_H

#include "cli/connect/cluster_client.h"

/* Times of the monotonic clock; 0 = never, or the archiver has stopped. */
struct archive_health {
    uint64_t progress_at_ms;
    uint64_t attempt_at_ms; /* The last attempt at progress, whatever its outcome. */
};

/* Replaces the file. On failure returns false, and prints an error unless `is_quiet` is set. */
bool archive_health_write(const struct cluster_client *client,
                          const char *path,
                          struct archive_health health,
                          bool is_quiet);
/* Prints the verdict. Returns CLI_OK if the archiver made progress within `limit_ms` or, if
 * `is_liveness` is set, at least attempted to. */
enum cli_exit archive_health_check(const struct cluster_client *client,
                                   const char *path,
                                   bool is_liveness,
                                   uint64_t limit_ms);

#endif
