/* Writes, reads and verifies `manifest.json`, which lists what a backup consists of
 * (docs/formats/backup.md).
 *
 * The manifest is written last, so a folder without one is not a backup. In memory it stays JSON,
 * because all of it is either printed or sent to a node again.
 */
#ifndef Q_CLI_BACKUP_FORMAT_MANIFEST_H
#define Q_CLI_BACKUP_FORMAT_MANIFEST_H

#include "cli/backup/format/shard_file.h"

#include <jansson.h>

/* In a series: the link to its newest backup, or on S3 an object that holds its name. */
#define SERIES_LATEST "latest"

#define MANIFEST_NAME "manifest.json"
/* A backup's format is the newest format among its records, and at least MANIFEST_FORMAT_CHAINS if
 * it has deltas, raw rows or files of other backups. */
#define MANIFEST_FORMAT_CHAINS 4
/* The Raft keyspaces of cluster version 8, whose small hashes and sets are in insertion order. */
#define MANIFEST_FORMAT_ORDERED 6
#define MANIFEST_FORMAT         6 /* The latest. */
#define SHARD_DELTAS_MAX        30

/* Stores the manifest, and returns the object store's result. */
int manifest_store(struct object_store *store, const json_t *manifest);
/* Reads and checks a manifest, which the caller then owns. *out_id, its checksum, identifies the
 * backup. On failure returns Q_ECORRUPT or the store's error, with a message in `error`. */
int manifest_read(struct object_store *store,
                  json_t **out_manifest,
                  uint64_t *out_id,
                  char *error,
                  size_t error_size);
/* Like manifest_read, but returns the manifest, or NULL on any failure. */
json_t *manifest_load(struct object_store *store, uint64_t *out_id, char *error, size_t error_size);

/* The files and totals of one shard, decoded from its entry in a keyspace's `data` array. */
struct shard_chain {
    struct data_file files[1 + SHARD_DELTAS_MAX]; /* The shard or rows file, then the deltas. */
    size_t count;
    uint64_t keys; /* `keys` and `digest` are the totals with the deltas applied. */
    uint64_t digest;
};

void manifest_get_chain(const json_t *data, struct shard_chain *out_chain);
void manifest_set_chain(json_t *data, const struct shard_chain *chain);
/* Returns the total size of the chain's files. */
uint64_t shard_chain_size(const struct shard_chain *chain);
/* Returns the entries of all shards, and the entry `root` of group 0 if there is one. The caller
 * owns the array. */
json_t *manifest_entries(const json_t *manifest);
/* Whether a manifest may refer to files of a backup in a folder of this name. */
bool manifest_is_folder_name(const char *name);
/* Returns `value` as a JSON string of 16 hexadecimal digits. The caller owns the result. */
json_t *manifest_hex(uint64_t value);
/* Parses 16 lowercase hexadecimal digits at the start of `text`, which may be NULL. Returns false
 * if they are not there. */
bool manifest_read_hex(const char *text, uint64_t *out_value);

/* Inserts the first key of a range into a keyspace's `splits`, keeping them sorted. Takes ownership
 * of `split`. */
void manifest_add_split(json_t *splits, json_t *split);

/* Reads and verifies the files of one shard entry. On failure, `error` names the file at fault. */
int manifest_verify_entry(const struct object_store *store,
                          const json_t *data,
                          char *error,
                          size_t error_size);
/* Reads and verifies all files. On failure, `error` names the file at fault. *out_keys and
 * *out_bytes are the backup's totals. */
int manifest_verify(const struct object_store *store,
                    const json_t *manifest,
                    uint64_t *out_keys,
                    uint64_t *out_bytes,
                    char *error,
                    size_t error_size);

#endif
