/* A live Redis or Valkey server as a source for `quorate import`: SCAN, and then types, times and
 * contents of the keys that it names, many at a time. It needs nothing that a server since Redis 4
 * does not have, and changes nothing there. */
#ifndef Q_CLI_IMPORT_REDIS_SOURCE_H
#define Q_CLI_IMPORT_REDIS_SOURCE_H

#include "cli/import/import.h"

struct import_redis_options {
    const char *address; /* host:port */
    const char *user;    /* NULL = none. */
    const char *password;
    const struct transport_tls *tls; /* Borrowed while the source is open; NULL = plain. */
    unsigned database;
    int timeout_ms; /* Of each answer. */
};

/* NULL: `error` says why. The caller owns the result: source->close. */
struct import_source *import_redis_open(const struct import_redis_options *options,
                                        char error[IMPORT_ERROR_SIZE]);
/* Opens database 0, each other one that has keys, and each other master of a Redis Cluster. The
 * databases whose numbers are in the array `also`, which may be NULL, are opened even if empty.
 * Database 0 fills `first_keyspace`, the others the keyspaces of their numbers. NULL: `error` says
 * why. The caller owns the *out_count jobs (heap_free) and their sources. */
struct import_job *import_redis_open_all(const struct import_redis_options *options,
                                         uint16_t first_keyspace,
                                         const json_t *also,
                                         size_t *out_count,
                                         char error[IMPORT_ERROR_SIZE]);
/* `--check`: says what will not work here of the jobs' servers and keys. Takes over the sources. */
enum cli_exit import_redis_assess(const struct cluster_client *client,
                                  const struct import_job *jobs,
                                  size_t count);

#endif
