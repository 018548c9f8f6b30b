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
    const char *backup;                  /* Its directory; NULL = the cluster. */
    struct object_store_options storage; /* Of `backup`. */
    const char *keyspace; /* Name or number; NULL = all, each as the database of its number. */
    int64_t database;     /* For `keyspace`; -1 = its number, or 0 if it has none. */
    bool skips_functions;
    bool is_forced; /* Data is replaced even if guard.h objects. */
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

/* ---- for the files of export ---- */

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
    struct export_job *jobs; /* Owned: none is without keys. */
    size_t job_count;
    const json_t *keyspace; /* The single one in `manifest`, or NULL, ... */
    uint64_t database;      /* ... and the database that it fills. */
    bool has_import_keys;   /* A walk has met, and left out, the state of `--follow`. */
    json_t *unnumbered;     /* Owned: names of keyspaces that have keys and cannot be databases. */
    struct buf functions;   /* Owned: the code of each library behind its size. */
    size_t function_count;
    struct value_encoder encoder; /* Of the last export_walk. */
    struct progress progress;
    uint64_t bytes; /* Of the backup: read so far, and in all. */
    uint64_t total_bytes;
    int cleaner_fd; /* Closing it has the temporary backup deleted; -1 = there is none. */
    int cleaner_pid;
};

/* Opens the backup, or takes a temporary one in the directory `parent`. False after a message.
 * Call export_close in any case. */
bool export_open(struct exporting *exporting,
                 const struct export_request *request,
                 const char *parent);
void export_close(struct exporting *exporting);
/* Writes all keys to the sink, and calls `select` before those of each job. Callbacks that fail
 * print why. False after a message. */
bool export_walk(struct exporting *exporting,
                 const struct export_server *server,
                 const struct value_sink *sink,
                 int (*select)(void *context, const struct export_job *job));
/* Prints the result to `out`, and returns the exit code. */
enum cli_exit export_report(const struct exporting *exporting, const char *target, FILE *out);

#endif
