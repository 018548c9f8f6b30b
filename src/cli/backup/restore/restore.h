/* `quorate restore DIR`: fills a new cluster from a backup (docs/internals/backup.md).
 *
 * The cluster may have any number of nodes and shards, but no data. While it is being filled, its
 * first keyspace (number 0) has a temporary name with the backup's id (mark.c). That name keeps
 * clients out, and identifies an interrupted restore, which may be repeated from the beginning. At
 * the end, the contents are compared by digests, and the users are added.
 *
 * A single keyspace can be restored into a running cluster. The manifest is then narrowed to that
 * keyspace in memory, and that keyspace has the temporary name until it is complete.
 */
#ifndef Q_CLI_BACKUP_RESTORE_RESTORE_H
#define Q_CLI_BACKUP_RESTORE_RESTORE_H

#include "cli/backup/format/manifest.h"
#include "cli/backup/restore/writer.h"
#include "cli/backup/snapshot_client.h"
#include "cli/backup/users.h"
#include "cli/connect/endpoints.h"
#include "cli/text/progress.h"
#include "core/cluster/restore_mark.h"

struct restore_request {
    struct cluster_client client;
    struct endpoint_flags flags;
    const char *directory;
    struct object_store_options storage;
    int64_t shards;       /* Shards per keyspace; 0 = as in the backup. */
    const char *rf;       /* Replicas, a number or "all"; empty = as in the backup. */
    const char *keyspace; /* Name or number in the backup; NULL = all, unless `name` is set. */
    const char *name;     /* The restored keyspace's new name; NULL = its own. */
    const char *prefix;   /* With `name`: only the keys that begin with it; NULL = all. */
    bool is_in_place;     /* A single keyspace may be restored into keyspace 0. */
    bool skips_users;
    bool only_users;
    bool allows_unfinished_import;
    bool removes_eviction; /* Keyspace 0 may lose a policy that the backup lacks. */
    bool shifts_deadlines; /* Postpone expiry times by the time elapsed since the source's state. */
    bool verify_only;      /* Check only the files, without contacting a cluster. */
    uint64_t once_id;      /* See once.h; 0 without --once. */
    uint64_t begun_id;     /* With --once: the backup id of an interrupted restore; 0 = none. */
};

/* Restores a backup. Does nothing except set *out_is_base if the backup is a full base of an
 * archive, whose raw rows only a replay can read. *out_is_base is always written. */
enum cli_exit restore_run(const struct restore_request *request, bool *out_is_base);
/* Returns the time of the last entry in any shard of a backup. The manifest's own times come from
 * the clock of the machine that took the backup. */
uint64_t restore_backup_time_ms(const json_t *manifest);

/* A source of backup records, which need not be files. */
struct restore_source {
    json_t
        *manifest; /* Borrowed, and modified: each entry of `data` gets its `keys` and `digest`. */
    uint64_t id;   /* Lets a repeated restore recognise its own work. */
    uint64_t time_ms; /* The time of the state that the source holds. */
    /* Has the contract of shard_read (shard_reader.h). Called several times for each entry. */
    int (*read)(void *source_context,
                const json_t *data,
                record_visit_fn visit,
                void *context,
                char *error,
                size_t error_size);
    void *context;
    /* Borrowed. For an archive: `at`, `exact` and other fields of the JSON output. */
    json_t *report;
};

/* Checks early whether the cluster would refuse the restore, for a source that takes long to
 * prepare. Prints an error and returns false if so. */
bool restore_target_is_usable(const struct restore_request *request);
/* Returns the keyspace that `asked`, the value of --keyspace or NULL, selects. The result is
 * borrowed, and NULL if there is none. */
const json_t *restore_single_find(const json_t *keyspaces, const char *asked);

/* Reads and thereby verifies a shard's entry `data`, and records its key count, digest and format
 * in it, unless that is done already. restore_from does this for each entry. Returns the result of
 * source->read. */
int restore_survey(const struct restore_source *source,
                   json_t *data,
                   char *error,
                   size_t error_size);
/* Like restore_run, for any source. request->directory only names the source in messages. */
enum cli_exit restore_from(const struct restore_request *request,
                           const struct restore_source *source);

/* ---- internals, shared by the files of this folder ---- */

/* One reading of all records. A restore has up to three: to verify, to write and to compare. */
struct restore_pass {
    struct progress progress;
    uint64_t keys;
    uint64_t bytes;
    uint64_t total_keys;
    uint64_t total_bytes; /* 0 = unknown, and progress goes by keys. */
};

struct restore {
    const struct restore_request *request;
    struct endpoints endpoints;
    json_t *cluster;  /* Owned: /v1/cluster before anything was changed. */
    json_t *manifest; /* The manifest of `source`. */
    const struct restore_source *source;
    uint64_t id;
    char marker[40]; /* The keyspace's temporary name until the restore is complete. */
    bool is_repeated;
    uint64_t shift_ms; /* The amount that restore_read adds to expiry times. */
    struct cluster_session session;
    struct restore_writer writer;
    struct progress progress;  /* Only its clock is used. */
    struct restore_pass *pass; /* Borrowed: the reading of the backup that is under way. */
    /* Bytes of records that the first pass has read; 0 = there was no such pass. */
    uint64_t record_bytes;
    uint64_t total_keys;
    uint64_t total_bytes;
    uint16_t *numbers; /* Owned: the number of each keyspace of the manifest while it is filled. */
    /* For the restore of a single keyspace. */
    char name[64];            /* Its final name; empty if the whole backup is restored. */
    int64_t number;           /* Its number in the backup, later its final number; -1 = none. */
    json_t *backup_keyspaces; /* Owned: the manifest's keyspaces before it was narrowed. */
    struct restored_users users;
    bool is_open; /* After the restore, the cluster needs no login. */
};

/* Sets restore->endpoints, and points the client at that node. Prints an error and returns false on
 * failure. */
bool restore_connect(struct restore *restore);
/* Reads one entry of `data` from the source. */
int restore_read(const struct restore *restore,
                 const json_t *data,
                 record_visit_fn visit,
                 void *context,
                 char error[OBJECT_ERROR_SIZE]);

/* single_keyspace.c. Each function prints the reason when it returns false. */

/* Narrows the manifest to the keyspace that is asked for. */
bool restore_single_choose(struct restore *restore);
/* Replaces restore_may_begin. Checks that the keyspace's name is free, or belongs to an empty
 * keyspace 0 that may be filled in place. */
bool restore_single_may_begin(struct restore *restore);
/* Checks that no keyspace has the requested name, unless it is to be filled in place. */
bool restore_single_name_is_free(const struct restore *restore);
/* Replaces restore_name_keyspaces. */
bool restore_single_name(struct restore *restore);
/* Prints advice for when the restored keyspace differs from the backup. */
void restore_single_advise(const struct restore *restore);

/* keyspaces.c. Each function prints the reason when it returns false. */

/* Checks that the cluster is new, or holds an interrupted run of this restore. */
bool restore_may_begin(struct restore *restore);
/* Checks that keyspace 0, called `name` in messages, is empty. */
bool restore_first_is_empty(struct restore *restore, const char *name);
/* Creates or prepares all keyspaces, with settings that accept any restored data. */
bool restore_make_keyspaces(struct restore *restore);
/* Restores the settings that the cluster may refuse, with a warning if it does: `span_zones`, and
 * the `cross_slot` mark of keyspaces in which clients used keys of several hash slots together. */
bool restore_optional_settings(const struct restore *restore);
/* Gives the keyspaces their final names and settings. */
bool restore_name_keyspaces(struct restore *restore);

/* Like cluster_fetch, but omits provisional keyspaces. Those were created by SELECT, are empty, and
 * give way to a keyspace with their name or number. */
json_t *restore_fetch_cluster(const struct cluster_client *client);
/* Returns the keyspace with number 0, borrowed, or NULL. */
const json_t *restore_find_first(const json_t *keyspaces);
/* Returns whether `keyspace`, which may be NULL, has the name of a restore that has begun. */
bool restore_is_unfinished(const json_t *keyspace);
/* Whether the cluster's `keyspaces`, or any keyspace of the backup, have that number. */
bool restore_number_is_used(const struct restore *restore, const json_t *keyspaces, int64_t number);
/* Returns the final settings of a keyspace other than the first. The caller owns the result. */
json_t *restore_final_settings(const struct restore *restore, const json_t *keyspace);
/* Creates or alters a keyspace, retrying through failovers, and takes ownership of `body`. Returns
 * the HTTP status, and prints an error for any but 200 and `expected`. */
int restore_change(const struct restore *restore,
                   const char *method,
                   const char *path,
                   json_t *body,
                   int expected);
/* Alters the keyspace `name`, and takes ownership of `body`. */
bool restore_alter(const struct restore *restore, const char *name, json_t *body);

/* mark.c */

/* Sets restore->marker to the temporary name that an interrupted run has left, or else to a new
 * one. */
void restore_choose_marker(struct restore *restore);
/* If the restore fills keyspace 0, closes that to clients, and checks that it is still empty.
 * Prints the reason when it returns false. */
bool restore_close_first(struct restore *restore);
/* Waits briefly until the nodes that are up have seen the end of the restore, and serve clients. */
void restore_await_nodes(const struct restore *restore);

/* check.c */

/* Checks that the cluster holds exactly what the backup holds. */
bool restore_check(struct restore *restore);

#endif
