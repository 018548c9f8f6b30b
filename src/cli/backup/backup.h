/* `quorate backup DIR`: copies keyspaces while the cluster keeps serving
 * (docs/internals/backup.md).
 *
 * A backup snapshot (a "cut" in field names and routes) is taken of every shard before the first
 * shard is read, and those of all Raft shards show one moment. So the whole backup starts over if
 * one of those is lost, or if keyspaces change while they are taken. A leaderless shard whose
 * snapshot is lost starts over alone.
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
    const char *directory; /* A path or a URL. */
    struct object_store_options storage;
    /* Instead of `directory`: an empty folder of a store that the caller has locked. */
    struct object_store *store;
    const char *since;    /* An earlier backup from which to reuse unchanged data; NULL = none. */
    const char *keyspace; /* NULL = all. */
    bool skips_users;     /* Users are also skipped whenever `keyspace` is set. */
    /* Set if `since` is a sibling folder and the caller deletes both backups only with
     * backup_folders_collect. On S3, the new backup then refers to shared files instead of copying
     * them. */
    bool may_refer;
    /* The remaining fields are for the base backups of an archive. The callbacks may be NULL. A
     * callback that returns false cancels the backup without a message. */
    /* Copy the raw storage rows of Raft shards and of group 0, instead of records. */
    bool takes_rows;
    bool only_leaderless;
    /* Called after the snapshots are taken, in each attempt. */
    bool (*on_cut)(void *context, const struct backup *backup);
    bool (*on_progress)(void *context);
    void *context;
};

struct backup_result {
    char path[PATH_MAX];
    size_t shards;
    uint64_t keys;
    size_t users;
    uint64_t fetched; /* `fetched` and `reused` are bytes, as in struct backup. */
    uint64_t reused;
    uint64_t stored; /* Bytes of the data files that the old backup does not have. */
    uint64_t ms;
    bool lacked_room; /* The store was full. This is the only field that is set after a failure. */
};

/* Takes a backup and prints only errors. `out_result` may be NULL. */
bool backup_take(const struct backup_request *request, struct backup_result *out_result);
/* Tells the node that a backup of the whole cluster is complete, for its metrics. */
void backup_report(const struct backup_request *request);
void backup_print(const struct cluster_client *client, const struct backup_result *result);
enum cli_exit backup_run(const struct backup_request *request);

/* ---- internals, shared with snapshots.c, shard.c and delta.c ---- */

struct backup_shard {
    const json_t *keyspace; /* Borrowed from `map`; NULL = group 0. */
    int64_t id;
    int64_t index;
    /* This entry covers the keys that the shard has received in a running reshard. */
    bool is_target;
    bool has_rows;
    struct remote_snapshot snapshot;
    json_t *data; /* Owned: the shard's entry in the manifest; NULL until the shard is copied. */
    size_t shared_count; /* The number of leading files in `data` that come from the old backup. */
};

struct backup {
    const struct backup_request *request;
    struct snapshot_client snapshots;
    json_t *map; /* Owned: the cluster map from which the list of shards was made. */
    struct backup_shard *shards;
    size_t shard_count;
    size_t done_count; /* The number of shards copied. */
    struct previous_backup old;
    json_t *users;              /* Owned; NULL = the backup has none. */
    unsigned format;            /* The format version that the manifest needs. */
    struct object_store *store; /* Borrowed: where the files are written. */
    bool is_cancelled;
    double shard_progress; /* From 0 to 1. */
    uint64_t stored;
    /* Write pauses that expired before all snapshots were taken. Each doubles the next pause's
     * limit. */
    unsigned lost_pauses;
    uint64_t renew_at_ms; /* When to renew the snapshots that have not been read yet. */
    uint64_t began_ms;    /* Time before the first snapshot, in ms since 1970. */
    uint64_t cut_ms;      /* Time after the last snapshot, in ms since 1970. */
    uint64_t fetched;     /* Bytes of records and range digests fetched from nodes. */
    uint64_t reused;      /* Bytes taken from the old backup. */
    struct progress progress;
};

bool backup_has_keyspace(const struct backup *backup, const json_t *keyspace);

/* The next three functions return Q_OK; Q_ESTALE if the backup must start over; or another error
 * after printing a message. */

/* Lists the shards, and takes their snapshots. */
int backup_snapshot_all(struct backup *backup);
/* Replaces a snapshot that was lost. */
int backup_snapshot_again(struct backup *backup, struct backup_shard *shard);
/* Copies one shard. Retries a bounded number of times if the node that holds its snapshot fails. */
int backup_copy_shard(struct backup *backup, struct backup_shard *shard);

/* Stores a shard as the changes since the old backup. Returns Q_OK; Q_ESTALE if the shard must be
 * copied slot by slot instead; Q_EGONE if the snapshot is lost; Q_EPROTO; or Q_EIO if the store
 * fails. */
int backup_copy_changes(struct backup *backup, struct backup_shard *shard);

/* Renews the snapshots and reports progress; `context` is the backup. Returns false if the backup
 * is cancelled. */
bool backup_tick(void *context);
uint32_t backup_file_number(const struct backup *backup, const struct backup_shard *shard);
/* Calls remote_snapshot_read_table, and raises the backup's format so that it can hold all records
 * of the snapshot. */
int backup_read_table(struct backup *backup,
                      struct backup_shard *shard,
                      struct shard_table *out_table);
/* Calls shard_writer_finish, and records the file as the shard's data. */
int backup_finish_file(struct backup *backup,
                       struct backup_shard *shard,
                       struct shard_writer *writer);
void backup_set_data(struct backup_shard *shard,
                     const struct shard_chain *chain,
                     size_t shared_count);
void backup_need_format(struct backup *backup, unsigned format);

/* Names each keyspace of the manifest that holds an unfinished import, by its record or by a member
 * IMPORT_MARKER in an entry of `data`. Returns false if there is one, and `refuses`. */
bool backup_check_imports(const struct cluster_client *client, json_t *manifest, bool refuses);

#endif
