/* `quorate restore DIR`: fills a new cluster from a backup (docs/internals/backup.md).
 *
 * The cluster may have any number of nodes and shards, but no data. While it is being filled its
 * first keyspace is called `restoring-<id of the backup>`: by that a restore that broke off is
 * known, and may be done again, from the beginning. In the end the contents are compared by
 * digests, and the users are added.
 *
 * One keyspace can be restored into a running cluster. The manifest is then narrowed to it in
 * memory, and it is the one that has the temporary name until it is complete.
 */
#ifndef Q_CLI_BACKUP_RESTORE_RESTORE_H
#define Q_CLI_BACKUP_RESTORE_RESTORE_H

#include "cli/backup/format/manifest.h"
#include "cli/backup/restore/writer.h"
#include "cli/backup/snapshot_client.h"
#include "cli/backup/users.h"
#include "cli/connect/endpoints.h"
#include "cli/text/progress.h"

struct restore_request {
    struct cluster_client client;
    struct endpoint_flags flags;
    const char *directory;
    struct object_store_options storage;
    int64_t shards;       /* Of each keyspace; 0 = as they were. */
    const char *rf;       /* Replicas, a number or "all"; empty = as they were. */
    const char *keyspace; /* Name or number in the backup; NULL = all, unless there is `name`. */
    const char *name;     /* That it gets; NULL = its own. */
    bool is_in_place;     /* A single keyspace may be restored into keyspace 0. */
    bool skips_users;
    bool only_users;
    bool shifts_deadlines; /* By the time that has passed since the source's state. */
    bool verify_only;      /* Looks at the files and at no cluster. */
    uint64_t once_id;      /* See once.h; 0 without --once. */
    uint64_t begun_id; /* With --once: from the name that an interrupted restore left; 0 = none. */
};

/* Does nothing if the backup is a full base of an archive, whose rows only a replay can read.
 * *out_is_base is always written. */
enum cli_exit restore_run(const struct restore_request *request, bool *out_is_base);
/* The time of the last entry in any shard of a backup. The manifest's own times are those of the
 * machine that took it. */
uint64_t restore_backup_time_ms(const json_t *manifest);

/* A backup whose records need not be in files. */
struct restore_source {
    json_t
        *manifest; /* Borrowed, and changed: each entry of `data` gets its `keys` and `digest`. */
    uint64_t id;   /* By which a repeated restore recognises its own work. */
    uint64_t time_ms; /* Of its state. */
    /* As shard_read (shard_reader.h); called several times for each entry. */
    int (*read)(void *source_context,
                const json_t *data,
                record_visit_fn visit,
                void *context,
                char *error,
                size_t error_size);
    void *context;
    json_t *report; /* Borrowed; of an archive: `at`, `exact`, and more for the JSON output. */
};

/* For a source that takes long to prepare: looks for refusals of the cluster that do not depend on
 * it. False after a message. */
bool restore_target_is_usable(const struct restore_request *request);
/* The keyspace that --keyspace means, which may be NULL. Borrowed; NULL = none. */
const json_t *restore_single_find(const json_t *keyspaces, const char *asked);

/* Reads and so verifies an entry of `data`, and notes in it what it holds, unless that is noted
 * already. restore_from does this for each entry. Results as of source->read. */
int restore_survey(const struct restore_source *source,
                   json_t *data,
                   char *error,
                   size_t error_size);
/* As restore_run; request->directory only names the source in messages. */
enum cli_exit restore_from(const struct restore_request *request,
                           const struct restore_source *source);

/* ---- for the files of restore ---- */

#define RESTORE_MARKER_PREFIX "restoring-"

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
    json_t *cluster;        /* Owned: /v1/cluster before anything was changed. */
    json_t *manifest;       /* That of `source`. */
    unsigned record_format; /* The newest that its records need. */
    const struct restore_source *source;
    uint64_t id;
    char marker[40]; /* The first keyspace's name until all is done. */
    bool is_repeated;
    uint64_t shift_ms; /* What restore_read adds to deadlines. */
    struct cluster_session session;
    struct restore_writer writer;
    struct progress progress;  /* Only its clock is used. */
    struct restore_pass *pass; /* Borrowed: the reading of the backup that is under way. */
    uint64_t record_bytes;     /* That the first pass has read; 0 = there was none. */
    uint64_t total_keys;
    uint64_t total_bytes;
    uint16_t *numbers; /* Owned: of the keyspaces in the manifest, while they are filled. */
    /* Of a single keyspace. */
    char name[64];            /* That it gets; empty = the whole backup is restored. */
    int64_t number;           /* That it had, then that it got; -1 = none. */
    json_t *backup_keyspaces; /* Owned: those of the manifest before it was narrowed. */
    struct restored_users users;
    bool is_open; /* The cluster, in the end. */
};

/* Sets restore->endpoints, and points the client at that node. False after a message. */
bool restore_connect(struct restore *restore);
/* Reads one entry of `data` from the source. */
int restore_read(const struct restore *restore,
                 const json_t *data,
                 record_visit_fn visit,
                 void *context,
                 char error[OBJECT_ERROR_SIZE]);

/* single_keyspace.c. Each says why when it returns false. */

/* Narrows the manifest to the keyspace that is asked for. */
bool restore_single_choose(struct restore *restore);
/* Instead of restore_may_begin: its name is free, or that of an empty keyspace 0 that may be
 * filled in place. */
bool restore_single_may_begin(struct restore *restore);
/* No keyspace has the name that is asked for, unless it is to be filled in place. */
bool restore_single_name_is_free(const struct restore *restore);
/* Instead of restore_name_keyspaces. */
bool restore_single_name(struct restore *restore);
/* Says how to go on when the keyspace differs from the backup. */
void restore_single_advise(const struct restore *restore);

/* keyspaces.c. Each says why when it returns false. */

/* The cluster is new, or this restore has been here before. */
bool restore_may_begin(struct restore *restore);
/* The keyspace of number 0, which has that name. */
bool restore_first_is_empty(struct restore *restore, const char *name);
/* All keyspaces are there, and take what comes. */
bool restore_make_keyspaces(struct restore *restore);
/* Those in which clients used keys of several slots together are marked so again. */
bool restore_mark_cross_slot(const struct restore *restore);
/* They get their names and the settings that they had. */
bool restore_name_keyspaces(struct restore *restore);

/* As cluster_fetch, without the provisional keyspaces: SELECT has made them, they are empty, and
 * they give way to one with their name or number. */
json_t *restore_fetch_cluster(const struct cluster_client *client);
/* In an array of keyspaces; NULL when none has that value in the field. Borrowed. */
const json_t *restore_find_keyspace(const json_t *keyspaces,
                                    const char *field,
                                    const json_t *value);
/* That of number 0, likewise. */
const json_t *restore_find_first(const json_t *keyspaces);
/* Whether it has the temporary name of any restore. `keyspace` may be NULL. */
bool restore_is_unfinished(const json_t *keyspace);
/* Whether the cluster's `keyspaces`, or any keyspace of the backup, have that number. */
bool restore_number_is_used(const struct restore *restore, const json_t *keyspaces, int64_t number);
/* The settings that a keyspace other than the first gets when it is filled. The caller owns it. */
json_t *restore_final_settings(const struct restore *restore, const json_t *keyspace);
/* Creates or alters a keyspace, through failovers, and takes over `body`. Returns the HTTP status,
 * and reports any but 200 and `expected`. */
int restore_change(const struct restore *restore,
                   const char *method,
                   const char *path,
                   json_t *body,
                   int expected);
/* Takes over `body`. */
bool restore_alter(const struct restore *restore, const char *name, json_t *body);

/* check.c */

/* The cluster's version can hold everything that is in the backup. */
bool restore_is_supported(const struct restore *restore);
/* What the cluster holds is what the backup does. */
bool restore_check(struct restore *restore);

#endif
