/* Keeps an archive's retention settings in numbered, immutable objects
 * (docs/formats/archive-retention.md). After any result but Q_OK, archive_error names the cause. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RETENTION_STORE_H
#define Q_CLI_BACKUP_ARCHIVE_RETENTION_STORE_H

#include "cli/backup/archive/archive.h"
#include "cli/backup/archive/retention.h"

/* Finds the number of the newest object, or 0 if there is none. */
int retention_store_find(struct archive *archive, uint64_t *out_number);
/* Returns Q_OK, Q_ENOTFOUND, Q_ECORRUPT, Q_EPROTO for a later format, or an error of the store. */
int retention_store_load(struct archive *archive, uint64_t number, struct retention *out_retention);
/* Creates the object after *number, and advances *number. Deletes all earlier objects except the
 * previous one. */
int retention_store_save(struct archive *archive,
                         const struct retention *retention,
                         uint64_t *number);

#endif
