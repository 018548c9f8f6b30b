/* Checks the data files of an archive's bases, which share many of them.
 *
 * `known` is a JSON object that serves as a set of stored files. All functions add those that
 * pass. After any result but Q_OK, archive_error names the file. */
#ifndef Q_CLI_BACKUP_ARCHIVE_BASE_FILES_H
#define Q_CLI_BACKUP_ARCHIVE_BASE_FILES_H

#include "cli/backup/archive/archive.h"

#include <jansson.h>

/* Reads only the manifest of a base in the catalog. Q_ENOTFOUND: a file is missing. */
int base_files_stat(struct archive *archive, uint64_t number, json_t *known);
/* Reads each shard of such a base, unless all of the shard's files are known. */
int base_files_verify(struct archive *archive, uint64_t number, json_t *known);
/* Called after each block that is read. False cancels with Q_EAGAIN. */
typedef bool (*base_files_pace_fn)(void *context, size_t size);
/* Compares the checksum of each file of such a base that is not known. */
int base_files_reread(struct archive *archive,
                      uint64_t number,
                      json_t *known,
                      base_files_pace_fn pace,
                      void *context);

#endif
