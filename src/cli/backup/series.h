/* A series of backups in one directory, for `quorate backup --keep` and `--verify`.
 *
 * Each backup is named by its time in UTC, such as 20261227T030000Z, and the link `latest` leads to
 * the last one that was verified. Old backups are deleted only after the new one is verified, and
 * only those of the same cluster: a new, empty cluster must not displace the backups of a lost one.
 */
#ifndef Q_CLI_BACKUP_SERIES_H
#define Q_CLI_BACKUP_SERIES_H

#include "cli/backup/backup.h"

/* Adds an incremental backup to the series in request->directory, and keeps the newest `keep`
 * backups. `keep` is at least 1. */
enum cli_exit backup_series_add(const struct backup_request *request, size_t keep);
/* Reads and checks a backup, or each one of a series. */
enum cli_exit backup_series_verify(const struct cluster_client *client,
                                   const char *directory,
                                   const struct object_store_options *storage);

#endif
