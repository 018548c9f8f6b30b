/* The file through which an archiver tells `quorate backup --health` of its progress. It holds the
 * boot and the monotonic time of the last progress, so no step of a clock changes the verdict. */
#ifndef Q_CLI_BACKUP_ARCHIVE_HEALTH_H
#define Q_CLI_BACKUP_ARCHIVE_HEALTH_H

#include "cli/cluster_client.h"

/* Replaces the file. False after a message, unless `is_quiet`. */
bool archive_health_write(const struct cluster_client *client,
                          const char *path,
                          bool has_progress,
                          bool is_quiet);
/* Prints the verdict. CLI_OK if there was progress within `limit_ms`. */
enum cli_exit archive_health_check(const struct cluster_client *client,
                                   const char *path,
                                   uint64_t limit_ms);

#endif
