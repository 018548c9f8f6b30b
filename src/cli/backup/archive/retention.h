/* Decides which bases of an archive expire. Does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RETENTION_H
#define Q_CLI_BACKUP_ARCHIVE_RETENTION_H

#include "cli/backup/archive/catalog.h"

/* Forgets the bases that no time within `retain_ms` of the latest needs. True if there were any. */
bool catalog_expire(struct catalog *catalog, uint64_t retain_ms);

#endif
