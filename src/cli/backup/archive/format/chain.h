/* Finds the committed state of an archive, and checks that its segments form one chain
 * (docs/formats/archive.md). Private to this folder. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_CHAIN_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_CHAIN_H

#include "cli/backup/archive/format/objects.h"

/* Replaces the archive's catalog with the last state that was committed and can be read. In format
 * 2, a damaged or missing catalog is no error, but sets `end_warning`. */
int chain_load(struct archive *archive);
/* The number behind the last segment in the store, committed or not. */
int chain_find_end(struct archive *archive, uint64_t *out_end);
/* The number of the last numbered catalog in the store; 0 = none. */
int chain_find_catalog(struct archive *archive, uint64_t *out_number);

/* For a segment that cannot be read: the end of the run of segments from it on that are known to
 * have no items, or `number` if it may have some. It keeps the archive's error. */
uint64_t chain_find_empty_end(struct archive *archive, uint64_t number);

/* Call it for each segment in order, except the void ones. *hash is 0 at first, and becomes that of
 * `body`. Q_ECORRUPT if the segment does not continue the previous one. */
int chain_check_link(struct archive *archive, uint64_t number, struct bytes body, uint64_t *hash);

#endif
