/* `quorate backup DIR`: copies keyspaces while the cluster serves (docs/internals/backup.md).
 *
 * Every shard is cut before the first one is read; a shard whose cut is lost, because its node is,
 * begins anew elsewhere. The whole backup does if a reshard begins or removes a shard meanwhile.
 */
#ifndef Q_CLI_BACKUP_BACKUP_H
#define Q_CLI_BACKUP_BACKUP_H

#include "cli/backup/previous.h"
#include "cli/backup/snapshot_client.h"
#include "cli/text/progress.h"

#include <limits.h>

struct backup;

struct backup_request {
    struct cluster_client client;
    const char *directory; /* Or a URL. */
    struct object_store_options storage;
    /* Instead of `directory`: an empty folder of a store that the caller has locked. */
    struct object_store *store;
    const char *since;    /* An earlier backup; NULL = none. */
    const char *keyspace; /* NULL = all. */
    bool skips_users;     /* As always with `keyspace`. */
    /* `since` is a sibling folder, and the caller deletes both only by backup_folders_collect. On
     * S3, shared files are then referred to, not copied. */
    bool may_refer;
    /* For an archive. The callbacks may be NULL; false cancels the backup without a message. */
    bool takes_rows; /* Of Raft shards and of group 0, instead of records. */
    bool only_leaderless;
    bool (*on_cut)(void *context, const struct backup *backup); /* Before each attempt to copy. */
    bool (*on_progress)(void *context);
    void *context;
};

struct backup_result {
    char path[PATH_MAX];
    size_t shards;
    uint64_t keys;
    size_t users;
    uint64_t fetched; /* Bytes, as in struct backup. */
    uint64_t reused;
    uint64_t stored; /* Bytes of the data files that the old backup does not have. */
    uint64_t ms;
    bool lacked_room; /* The only field that a failure sets. */
};

/* Takes a backup and prints only errors. `out_result` may be NULL. */
bool backup_take(const struct backup_request *request, struct backup_result *out_result);
/* Tells the node that a backup of the whole cluster is complete, for its metrics. */
void backup_report(const struct backup_request *request);
void backup_print(const struct cluster_client *client, const struct backup_result *result);
enum cli_exit backup_run(const struct backup_request *request);

/* ---- for snapshots.c, shard.c and delta.c ---- */

struct backup_shard {
    const json_t *keyspace; /* Borrowed from `map`; NULL = group 0. */
    int64_t id;
    int64_t index;
    bool is_target; /* Stands for the keys that the shard has received in a reshard. */
    bool has_rows;
    struct remote_snapshot snapshot;
    json_t *data;        /* Owned: what the manifest says of it; NULL = not there yet. */
    size_t shared_count; /* So many of its files, from the first, are those of the old backup. */
};

struct backup {
    const struct backup_request *request;
    struct snapshot_client snapshots;
    json_t *map; /* Owned: what is copied follows it. */
    struct backup_shard *shards;
    size_t shard_count;
    size_t done_count; /* Of them. */
    struct previous_backup old;
    json_t *users;              /* Owned; NULL = the backup has none. */
    unsigned format;            /* Of the manifest. */
    struct object_store *store; /* Borrowed: where the files are written. */
    bool is_cancelled;
    double shard_progress; /* From 0 to 1. */
    uint64_t stored;
    unsigned lost_pauses; /* That ended before all shards were cut; each doubles the next limit. */
    uint64_t renew_at_ms; /* Cuts that wait are asked for then. */
    uint64_t began_ms;    /* Since 1970: before the first cut ... */
    uint64_t cut_ms;      /* ... and behind the last one. */
    uint64_t fetched;     /* Bytes of records and range digests from nodes, ... */
    uint64_t reused;      /* ... and those taken from the old backup. */
    struct progress progress;
};

bool backup_has_keyspace(const struct backup *backup, const json_t *keyspace);

/* These three return Q_OK; Q_ESTALE: keyspaces or shards have changed, so the backup must begin
 * again; or another error after a message. */

/* Lists the shards, and cuts them one soon after the other. */
int backup_snapshot_all(struct backup *backup);
/* Replaces a cut that was lost. */
int backup_snapshot_again(struct backup *backup, struct backup_shard *shard);
/* Copies one shard, whatever becomes of the node that holds its cut, a bounded number of times. */
int backup_copy_shard(struct backup *backup, struct backup_shard *shard);

/* Stores a shard as the changes since the old backup. Q_OK; Q_ESTALE: it must be copied by slots;
 * Q_EGONE: the cut is lost; Q_EPROTO; Q_EIO of the store. */
int backup_copy_changes(struct backup *backup, struct backup_shard *shard);

/* Renews the cuts and reports progress; `context` is the backup. False: it is cancelled. */
bool backup_tick(void *context);
uint32_t backup_file_number(const struct backup *backup, const struct backup_shard *shard);
/* As remote_snapshot_read_table, with a format that admits all records of the cut. */
int backup_read_table(struct backup *backup,
                      const struct backup_shard *shard,
                      struct shard_table *out_table);
/* As shard_writer_finish, and makes the file the shard's data. */
int backup_finish_file(struct backup *backup,
                       struct backup_shard *shard,
                       struct shard_writer *writer);
void backup_set_data(struct backup_shard *shard,
                     const struct shard_chain *chain,
                     size_t shared_count);
void backup_need_format(struct backup *backup, unsigned format);

/* Names the keyspaces of a manifest whose import was not finished. */
void backup_warn_of_imports(const struct cluster_client *client, const json_t *manifest);

#endif
