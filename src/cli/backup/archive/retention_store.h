/* Keeps an archive's retention in numbered, immutable objects (docs/formats/archive-retention.md).
 * After any result but Q_OK, archive_error names the cause. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RETENTION_STORE_H
#define Q_CLI_BACKUP_ARCHIVE_RETENTION_STORE_H

#include "cli/backup/archive/archive.h"
#include "cli/backup/archive/retention.h"

/* The number of the newest object; 0 = there is none. */
int retention_store_find(struct archive *archive, uint64_t *out_number);
/* Q_ENOTFOUND, Q_ECORRUPT, Q_EPROTO for a later format, or a failure of the store. */
int retention_store_load(struct archive *archive, uint64_t number, struct retention *out_retention);
/* Creates the object after *number, and advances that. Of the earlier ones, only the last stays. */
int retention_store_save(struct archive *archive,
                         const struct retention *retention,
                         uint64_t *number);

#endif
