/* `quorate export`: writes keyspaces as an RDB file, or into a running Redis or Valkey.
 *
 * The source is always a backup: the user's, or a temporary one of the cluster. So an export has
 * the consistency of a backup, and survives the same failures of nodes.
 */
#ifndef Q_CLI_EXPORT_EXPORT_H
#define Q_CLI_EXPORT_EXPORT_H

#include "cli/backup/store/object_store.h"
#include "cli/connect/cluster_client.h"
#include "cli/export/value_encoder.h"
#include "cli/import/redis/source.h"
#include "cli/text/progress.h"

struct export_request {
    struct cluster_client client;
    const char *backup;                  /* The backup's directory; NULL = export the cluster. */
    struct object_store_options storage; /* The storage options of `backup`. */
    const char *keyspace; /* Name or number; NULL = all, each as the database of its number. */
    int64_t database;     /* The database for `keyspace`; -1 = its number, or 0 if it has none. */
    bool skips_functions;
    bool skips_siblings; /* Dropping concurrent values is no failure. */
    bool is_forced;      /* Go on even if the checks of guard.h object. */
    bool allows_unfinished_import;
};

/* `path` may be "-". A file appears only when it is complete. */
enum cli_exit export_rdb(const struct export_request *request,
                         const char *path,
                         const struct export_server *server,
                         bool replaces);
/* The databases must be empty, unless `flushes`. */
enum cli_exit export_redis(const struct export_request *request,
                           const struct import_redis_options *server,
                           bool flushes);

/* ---- internals, shared by the files of this folder ---- */

/* A keyspace of the backup, and the database that it fills. */
struct export_job {
    const json_t *keyspace;
    uint64_t database;
    uint64_t keys;
};

struct exporting {
    const struct export_request *request;
    json_t *manifest; /* Owned. */
    struct object_store *store;
    struct export_job *jobs; /* Owned. Keyspaces without keys have no job. */
    size_t job_count;
    const json_t *keyspace; /* The only keyspace to export, in `manifest`; NULL = all. */
    uint64_t database;      /* The database that `keyspace` fills. */
    /* export_walk has skipped state keys of `quorate import redis --follow`. */
    bool has_import_keys;
    bool is_refused;    /* A guard has stopped the export before it changed its target. */
    json_t *unnumbered; /* Owned: names of keyspaces that have keys but no number for a database. */
    struct buf functions; /* Owned: the code of each library, prefixed by its size. */
    size_t function_count;
    struct value_encoder encoder; /* The encoder of the last export_walk. */
    struct progress progress;
    uint64_t bytes; /* Bytes of the backup read so far, out of `total_bytes`. */
    uint64_t total_bytes;
    int cleaner_fd; /* Closing it makes a child process delete the temporary backup; -1 = none. */
    int cleaner_pid;
};

/* Opens the backup, or takes a temporary one in the directory `parent`. Prints an error and returns
 * false on failure. Call export_close in either case. */
bool export_open(struct exporting *exporting,
                 const struct export_request *request,
                 const char *parent);
void export_close(struct exporting *exporting);
/* Writes all keys to the sink, and calls `select` before the keys of each job. Callbacks print
 * their own errors. Prints an error and returns false on failure. */
bool export_walk(struct exporting *exporting,
                 const struct export_server *server,
                 const struct value_sink *sink,
                 int (*select)(void *context, const struct export_job *job));
/* Prints the result to `out`, and returns the exit code. */
enum cli_exit export_report(const struct exporting *exporting, const char *target, FILE *out);

#endif
