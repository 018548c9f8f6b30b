/* What a backup consists of: `manifest.json` in its directory (docs/formats/backup.md).
 *
 * It is written last, and a backup without it is none. In memory it is the JSON itself, because all
 * of it is either printed or sent to a node again.
 */
#ifndef Q_CLI_BACKUP_FORMAT_MANIFEST_H
#define Q_CLI_BACKUP_FORMAT_MANIFEST_H

#include "cli/backup/format/shard_file.h"

#include <jansson.h>

/* In a series: the link to its newest backup, or on S3 an object that holds its name. */
#define SERIES_LATEST "latest"

#define MANIFEST_NAME "manifest.json"
/* A backup has the newest format of its records, and at least MANIFEST_FORMAT_CHAINS if it has
 * deltas, rows or files of other backups. */
#define MANIFEST_FORMAT_CHAINS 4
#define MANIFEST_FORMAT        5 /* The latest. */
#define SHARD_DELTAS_MAX       30

/* Returns the store's result. */
int manifest_store(struct object_store *store, const json_t *manifest);
/* Reads and checks a manifest, which the caller then owns. *out_id, its checksum, identifies the
 * backup. Else `error` says what is wrong: Q_ECORRUPT, or the store's result. */
int manifest_read(struct object_store *store,
                  json_t **out_manifest,
                  uint64_t *out_id,
                  char *error,
                  size_t error_size);
/* The same; NULL after any failure. */
json_t *manifest_load(struct object_store *store, uint64_t *out_id, char *error, size_t error_size);

/* What an entry of `data` says of a shard's contents. */
struct shard_chain {
    struct data_file files[1 + SHARD_DELTAS_MAX]; /* The shard or rows file, then the deltas. */
    size_t count;
    uint64_t keys; /* With the deltas applied. */
    uint64_t digest;
};

void manifest_get_chain(const json_t *data, struct shard_chain *out_chain);
void manifest_set_chain(json_t *data, const struct shard_chain *chain);
/* Of all its files. */
uint64_t shard_chain_size(const struct shard_chain *chain);
/* The entries of all shards, and `root`. The caller owns the array. */
json_t *manifest_entries(const json_t *manifest);
/* Whether a manifest may refer to files of a backup in a folder of this name. */
bool manifest_is_folder_name(const char *name);
/* 16 digits. The caller owns the result. */
json_t *manifest_hex(uint64_t value);
/* False unless `text`, which may be NULL, begins with 16 such digits. */
bool manifest_read_hex(const char *text, uint64_t *out_value);

/* Adds the first key of a range to a keyspace's `splits`, which ascend. Takes over `split`. */
void manifest_add_split(json_t *splits, json_t *split);

/* Reads the files of one entry. Q_OK, or `error` names the one that is wrong. */
int manifest_verify_entry(const struct object_store *store,
                          const json_t *data,
                          char *error,
                          size_t error_size);
/* Reads all files. Q_OK, or `error` names the one that is wrong. `out_keys` and `out_bytes` say
 * how much there is. */
int manifest_verify(const struct object_store *store,
                    const json_t *manifest,
                    uint64_t *out_keys,
                    uint64_t *out_bytes,
                    char *error,
                    size_t error_size);

#endif
