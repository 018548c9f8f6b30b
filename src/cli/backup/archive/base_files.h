/* Checks the data files of an archive's base backups.
 *
 * Bases share many files. So each function takes `known`, a JSON object used as the set of files
 * that were checked already, and adds to it each file that passes. After any result but Q_OK,
 * archive_error names the file at fault.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_BASE_FILES_H
#define Q_CLI_BACKUP_ARCHIVE_BASE_FILES_H

#include "cli/backup/archive/archive.h"

#include <jansson.h>

/* Checks that the files of base `number` exist, reading only its manifest. Returns Q_ENOTFOUND if a
 * file is missing. */
int base_files_stat(struct archive *archive, uint64_t number, json_t *known);
/* Reads and verifies each shard of base `number`, unless all of the shard's files are known. */
int base_files_verify(struct archive *archive, uint64_t number, json_t *known);
/* Called after each block that is read. False cancels with Q_EAGAIN. */
typedef bool (*base_files_pace_fn)(void *context, size_t size);
/* Verifies the checksum of each file of base `number` that is not known yet. */
int base_files_reread(struct archive *archive,
                      uint64_t number,
                      json_t *known,
                      base_files_pace_fn pace,
                      void *context);

#endif
