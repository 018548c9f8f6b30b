/* Writes RDB values in encodings that Redis 7.0 loads, a piece at a time. Nothing is compressed, so
 * the output depends only on the value. For each type, the caller writes:
 *
 *   RDB_TYPE_STRING         a string
 *   RDB_TYPE_LIST, _SET     a length, and that many strings
 *   RDB_TYPE_HASH           a length, and twice as many strings
 *   RDB_TYPE_ZSET           a length, and that many members
 *   RDB_TYPE_EXPIRING_HASH  rdb_write_expiring_head, and the fields. Needs RDB_VERSION_REDIS_7_4.
 *   RDB_TYPE_STREAM_2       a length and the nodes; the state; a length and the groups.
 *                           A group is followed by a length and its pending entries, and a length
 *                           and its consumers; a consumer by a length and the ids that it owns.
 *
 * The same calls write RDB_TYPE_STREAM_1 for RDB_VERSION_REDIS_5, and RDB_TYPE_EXPIRING_HASH_1 for
 * RDB_VERSION_VALKEY_9.
 */
#ifndef Q_WIRE_RDB_WRITE_H
#define Q_WIRE_RDB_WRITE_H

#include "wire/rdb/rdb.h"

/* The number of entries that Redis puts into one stream node by default. */
#define RDB_NODE_ENTRIES 100

struct rdb_writer {
    void (*write)(void *context, struct bytes bytes);
    void *context;
    uint64_t checksum; /* Checksum of the output so far; 0 at first. */
    uint32_t version;  /* RDB version to write for; 0 = Redis 7.0 or 7.4. */
    /* Use the shorter trailing size field ("backlen") that Redis 8.8 and Valkey 9.1 introduced for
     * listpack elements of 2^14 - 1 and 2^21 - 1 bytes. No server loads both forms. */
    bool has_short_backlen;
    bool depends_on_backlen; /* Output: an element of one of those sizes was written. */
};

void rdb_write_bytes(struct rdb_writer *writer, struct bytes bytes);
/* A little-endian integer of up to 8 bytes. */
void rdb_write_uint(struct rdb_writer *writer, uint64_t value, size_t width);
void rdb_write_length(struct rdb_writer *writer, uint64_t length);
void rdb_write_string(struct rdb_writer *writer, struct bytes string);
void rdb_write_member(struct rdb_writer *writer, struct bytes name, double score);

/* `earliest_ms` is the earliest expiry time of the fields. Times past the year 10889, which Redis
 * cannot hold, are written as that year. */
void rdb_write_expiring_head(struct rdb_writer *writer, uint64_t earliest_ms, uint64_t count);
void rdb_write_expiring_field(struct rdb_writer *writer,
                              uint64_t earliest_ms,
                              const struct rdb_field *field);

/* Writes one stream node. It needs at least one entry, in the order of ids, with less than 1 GiB of
 * fields in total. */
void rdb_write_node(struct rdb_writer *writer, const struct rdb_entry *entries, size_t count);
void rdb_write_stream_state(struct rdb_writer *writer, const struct rdb_stream_state *state);
void rdb_write_group(struct rdb_writer *writer, const struct rdb_group *group);
void rdb_write_pending(struct rdb_writer *writer, const struct rdb_pending *pending);
void rdb_write_consumer(struct rdb_writer *writer, const struct rdb_consumer *consumer);
void rdb_write_owned(struct rdb_writer *writer, struct rdb_id id);

/* Write the header and the end of a file of writer->version. file.h has the opcodes of the records
 * in between. */
void rdb_begin_file(struct rdb_writer *writer);
void rdb_end_file(struct rdb_writer *writer);

/* Ends a DUMP payload, after its type and value were written. */
void rdb_end_payload(struct rdb_writer *writer, uint16_t version);

#endif
