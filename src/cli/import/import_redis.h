/* A live Redis or Valkey server as a source for `quorate import`: SCAN, and then types, times and
 * contents of the keys that it names, many at a time. It needs nothing that a server since Redis 4
 * does not have, and changes nothing there. */
#ifndef Q_CLI_IMPORT_IMPORT_REDIS_H
#define Q_CLI_IMPORT_IMPORT_REDIS_H

#include "cli/import/import_source.h"

struct import_redis_options {
    const char *address; /* host:port */
    const char *user;    /* NULL = none. */
    const char *password;
    unsigned database;
    int timeout_ms; /* Of each answer. */
};

/* NULL: `error` says why. The caller owns the result: source->close. */
struct import_source *import_redis_open(const struct import_redis_options *options,
                                        char error[IMPORT_ERROR_SIZE]);

#endif
