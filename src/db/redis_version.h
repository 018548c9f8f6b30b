/* The version of Redis that HELLO, INFO and scripts announce. Commands behave as in Redis 7.4 from
 * cluster version 4 on (docs/decisions/0132-redis-7-4.md). */
#ifndef Q_DB_REDIS_VERSION_H
#define Q_DB_REDIS_VERSION_H

#include <stdbool.h>

#define REDIS_VERSION_TEXT   "7.4.0"
#define REDIS_VERSION_NUMBER 0x070400

static inline const char *redis_version_text(bool has_version_4)
{
    return has_version_4 ? "7.4.0" : "7.2.0";
}

#endif
