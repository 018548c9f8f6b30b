/* Finds the committed state of an archive, and checks that its segments form one hash chain
 * (docs/formats/archive.md). Private to cli/backup/archive. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_CHAIN_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_CHAIN_H

#include "cli/backup/archive/format/objects.h"

/* Replaces the archive's catalog with the last state that was committed and can be read. In format
 * 2, a damaged or missing catalog is no error, but sets `end_warning`. */
int chain_load(struct archive *archive);
/* Finds the number after that of the last segment in the store, committed or not. */
int chain_find_end(struct archive *archive, uint64_t *out_end);
/* Finds the number of the last numbered catalog in the store, or 0 if there is none. */
int chain_find_catalog(struct archive *archive, uint64_t *out_number);

/* For the unreadable segment `number`, returns the end of the run of segments from there on that
 * are known to have no items, or `number` if that segment may have some. Preserves the archive's
 * error. */
uint64_t chain_find_empty_end(struct archive *archive, uint64_t number);

/* Checks that a segment continues the previous one, and returns Q_ECORRUPT if not. Call it for each
 * segment in order, except void (never committed) ones. *hash is 0 at first, and becomes the hash
 * of `body`. */
int chain_check_link(struct archive *archive, uint64_t number, struct bytes body, uint64_t *hash);

#endif
