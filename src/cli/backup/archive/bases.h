/* Loads, checks and deletes the folders of an archive's base backups, each of which is an ordinary
 * backup. */
#ifndef Q_CLI_BACKUP_ARCHIVE_BASES_H
#define Q_CLI_BACKUP_ARCHIVE_BASES_H

#include "cli/backup/archive/archive.h"

#include <jansson.h>

/* Reads the manifest in a folder that a struct archive_plan names, and checks that it is the one
 * that the archive's catalog records. The caller owns the manifest. */
int archive_load_manifest(struct archive *archive, const char *folder, json_t **out_manifest);
/* Returns Q_ECORRUPT if a base exists whose number the catalog has not assigned. That shows that
 * the newest catalog and log segments are lost, and an archiver would delete that base as
 * garbage. */
int archive_check_base_numbers(struct archive *archive);
/* Deletes the bases that the catalog lacks, except for files that other bases share. Must not be
 * called while a base is being written. */
int archive_delete_bases(struct archive *archive);

#endif
