/* A running Redis or Valkey server as a source for `quorate import`. It runs SCAN, and then reads
 * the types, expiry times and contents of the keys with pipelined commands. It works with any
 * server since Redis 4, and changes nothing there. */
#ifndef Q_CLI_IMPORT_REDIS_SOURCE_H
#define Q_CLI_IMPORT_REDIS_SOURCE_H

#include "cli/import/import.h"
#include "cli/import/preview.h"

struct import_redis_options {
    const char *address; /* host:port */
    const char *user;    /* NULL = none. */
    const char *password;
    const struct transport_tls *tls; /* Borrowed while the source is open; NULL = no TLS. */
    unsigned database;
    int timeout_ms; /* The timeout of each reply. */
};

/* Returns NULL on failure, with a message in `error`. The caller frees the result with
 * source->close. */
struct import_source *import_redis_open(const struct import_redis_options *options,
                                        char error[IMPORT_ERROR_SIZE]);
/* Opens database 0, each other one that has keys, and each other master of a Redis Cluster. The
 * databases whose numbers are in the array `also`, which may be NULL, are opened even if empty.
 * Database 0 fills `first_keyspace`, the others the keyspaces of their numbers. Returns NULL on
 * failure, with a message in `error`. The caller owns the *out_count jobs (heap_free) and their
 * sources. */
struct import_job *import_redis_open_all(const struct import_redis_options *options,
                                         uint16_t first_keyspace,
                                         const json_t *also,
                                         size_t *out_count,
                                         char error[IMPORT_ERROR_SIZE]);
/* `--check`: reports what in the jobs' servers and keys will not work in Quorate. Takes ownership
 * of the sources. */
enum cli_exit import_redis_assess(const struct cluster_client *client,
                                  const struct import_job *jobs,
                                  size_t count,
                                  const struct import_preview *preview);

#endif
