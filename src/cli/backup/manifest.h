/* What a backup consists of: `manifest.json` in its directory (docs/formats/backup.md).
 *
 * It is written last, and a backup without it is none. In memory it is the JSON itself, because all
 * of it is either printed or sent to a node again.
 */
#ifndef Q_CLI_BACKUP_MANIFEST_H
#define Q_CLI_BACKUP_MANIFEST_H

#include "cli/backup/shard_file.h"

#include <jansson.h>

/* In the directory of a series: the link to its newest backup. */
#define SERIES_LATEST "latest"

#define MANIFEST_NAME   "manifest.json"
#define MANIFEST_FORMAT 3 /* The latest; a backup has that of its latest data file. */

/* Writes it into the directory and makes it durable. Q_OK; else errno says why. */
int manifest_store(int directory_fd, const json_t *manifest);
/* Opens the backup in `directory`. Everything that is said of members below is there and has the
 * right type. NULL: `error` says what is wrong. The caller owns both results; *out_id names this
 * backup and no other: it is the checksum. */
json_t *manifest_load(
    const char *directory, int *out_directory_fd, uint64_t *out_id, char *error, size_t error_size);

/* An element of "data" of a keyspace. */
void manifest_file(const json_t *data, struct shard_file *out_file);
/* 16 digits. The caller owns the result. */
json_t *manifest_hex(uint64_t value);

/* Looks at all files. Q_OK, or `error` names the one that is wrong. `out_keys` and `out_bytes` say
 * how much there is. */
int manifest_verify(int directory_fd,
                    const json_t *manifest,
                    uint64_t *out_keys,
                    uint64_t *out_bytes,
                    char *error,
                    size_t error_size);

#endif
