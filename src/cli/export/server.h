/* Describes which RDB encodings the Redis or Valkey release that will load an export
 * understands. */
#ifndef Q_CLI_EXPORT_SERVER_H
#define Q_CLI_EXPORT_SERVER_H

#include "wire/rdb/rdb.h"

struct export_server {
    char name[40];    /* Such as "redis-7.2"; empty = any from Redis 7.0 on, or Valkey. */
    uint32_t version; /* The RDB version. */
    bool has_short_backlen;
};

#define EXPORT_SERVER_ANY ((struct export_server){.version = RDB_VERSION_REDIS_7_0})

/* Parses a name such as "redis-6", "redis-7.4.2" or "valkey-9.1". Returns false if it is malformed,
 * or older than Redis 5. */
bool export_server_read(const char *name, struct export_server *out_server);

#endif
