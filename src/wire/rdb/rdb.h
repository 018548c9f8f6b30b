/* The encoding of values in Redis's RDB files and DUMP payloads (docs/formats/rdb.md): what the
 * reader (read.h) and the writer (write.h) share.
 */
#ifndef Q_WIRE_RDB_RDB_H
#define Q_WIRE_RDB_RDB_H

#include "base/cursor.h"

#define RDB_VERSION_REDIS_5   9
#define RDB_VERSION_REDIS_7_0 10
#define RDB_VERSION_REDIS_7_4 12 /* Adds hashes whose fields expire. */
#define RDB_VERSION_VALKEY_9  80 /* From here on, types above 21 are Valkey's own. */

/* The byte before a value. */
enum rdb_type {
    RDB_TYPE_STRING = 0,
    RDB_TYPE_LIST = 1,
    RDB_TYPE_SET = 2,
    RDB_TYPE_ZSET_TEXT = 3,
    RDB_TYPE_HASH = 4,
    RDB_TYPE_ZSET = 5,
    RDB_TYPE_LIST_ZIPLIST = 10,
    RDB_TYPE_SET_INTSET = 11,
    RDB_TYPE_ZSET_ZIPLIST = 12,
    RDB_TYPE_HASH_ZIPLIST = 13,
    RDB_TYPE_LIST_QUICKLIST = 14,
    RDB_TYPE_STREAM_1 = 15,
    RDB_TYPE_HASH_LISTPACK = 16,
    RDB_TYPE_ZSET_LISTPACK = 17,
    RDB_TYPE_LIST_QUICKLIST_2 = 18,
    RDB_TYPE_STREAM_2 = 19,
    RDB_TYPE_SET_LISTPACK = 20,
    RDB_TYPE_STREAM_3 = 21,
    /* Encoded differently by Valkey 9 and Redis 7.4 release candidates. */
    RDB_TYPE_EXPIRING_HASH_1 = 22,
    RDB_TYPE_EXPIRING_LISTPACK_1 = 23,
    RDB_TYPE_EXPIRING_HASH = 24,
    RDB_TYPE_EXPIRING_LISTPACK = 25,
    RDB_TYPE_STREAM_4 = 26,
    RDB_TYPE_STREAM_5 = 27
};

struct rdb_id {
    uint64_t ms;
    uint64_t sequence;
};

struct rdb_field {
    struct bytes name;
    struct bytes value;
    uint64_t expires_ms; /* Since 1970; 0 = never. */
};

struct rdb_entry {
    struct rdb_id id;
    struct bytes fields; /* Each name and each value: size u32, bytes. At least one pair. */
};

struct rdb_stream_state {
    uint64_t length;
    struct rdb_id last_id;
    struct rdb_id first_id;
    struct rdb_id max_deleted_id;
    uint64_t entries_added;
};

struct rdb_group {
    struct bytes name;
    struct rdb_id last_id;
    int64_t entries_read; /* -1 = unknown. */
};

struct rdb_pending {
    struct rdb_id id;
    int64_t delivered_ms;
    uint64_t deliveries;
};

struct rdb_consumer {
    struct bytes name;
    int64_t seen_ms;
};

/* Continues the CRC-64 (Jones) of a file or payload, which starts at 0. */
uint64_t rdb_checksum(uint64_t checksum, struct bytes more);

#endif
