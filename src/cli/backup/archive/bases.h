/* The folders of an archive's bases, which are ordinary backups. */
#ifndef Q_CLI_BACKUP_ARCHIVE_BASES_H
#define Q_CLI_BACKUP_ARCHIVE_BASES_H

#include "cli/backup/archive/archive.h"

#include <jansson.h>

/* Reads the manifest in a folder that a plan names, and checks that it is the one in the catalog.
 * The caller owns it. */
int archive_load_manifest(struct archive *archive, const char *folder, json_t **out_manifest);
/* Q_ECORRUPT if there is a base whose number the catalog has not given out. The end of the log is
 * then lost, and an archiver would delete that base as garbage. */
int archive_check_base_numbers(struct archive *archive);
/* Deletes the bases that the catalog lacks, except for files that others share. No base may be
 * under way. */
int archive_delete_bases(struct archive *archive);

#endif
