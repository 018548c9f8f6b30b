/* Writes values in encodings that Redis 7.0 loads, a piece at a time. Nothing is compressed, so the
 * output depends on the value alone.
 *
 *   RDB_TYPE_STRING         a string
 *   RDB_TYPE_LIST, _SET     a length, and so many strings
 *   RDB_TYPE_HASH           a length, and twice as many strings
 *   RDB_TYPE_ZSET           a length, and so many members
 *   RDB_TYPE_EXPIRING_HASH  rdb_write_expiring_head, and its fields. Needs RDB_VERSION_REDIS_7_4.
 *   RDB_TYPE_STREAM_2       a length and so many nodes; the state; a length and so many groups.
 *                           A group is followed by a length and its pending entries, and a length
 *                           and its consumers; a consumer by a length and the ids that it owns.
 *
 * For RDB_VERSION_REDIS_5 the same calls write RDB_TYPE_STREAM_1, and for RDB_VERSION_VALKEY_9
 * RDB_TYPE_EXPIRING_HASH_1.
 */
#ifndef Q_WIRE_RDB_WRITE_H
#define Q_WIRE_RDB_WRITE_H

#include "wire/rdb/rdb.h"

/* The entries that Redis puts into one node by default. */
#define RDB_NODE_ENTRIES 100

struct rdb_writer {
    void (*write)(void *context, struct bytes bytes);
    void *context;
    uint64_t checksum; /* Of all that was written; 0 at first. */
    uint32_t version;  /* That the reader expects; 0 = that of Redis 7.0 or 7.4. */
    /* Redis 8.8 and Valkey 9.1 shortened the listpack elements of 2^14 - 1 and 2^21 - 1 bytes, and
     * no server loads both forms. */
    bool has_short_backlen;
    bool depends_on_backlen; /* Out: such an element was written. */
};

void rdb_write_bytes(struct rdb_writer *writer, struct bytes bytes);
/* A little-endian integer of up to 8 bytes. */
void rdb_write_uint(struct rdb_writer *writer, uint64_t value, size_t width);
void rdb_write_length(struct rdb_writer *writer, uint64_t length);
void rdb_write_string(struct rdb_writer *writer, struct bytes string);
void rdb_write_member(struct rdb_writer *writer, struct bytes name, double score);

/* `earliest_ms` is the first expiry time of the fields. Times past the year 10889, which Redis
 * cannot hold, are written as that year. */
void rdb_write_expiring_head(struct rdb_writer *writer, uint64_t earliest_ms, uint64_t count);
void rdb_write_expiring_field(struct rdb_writer *writer,
                              uint64_t earliest_ms,
                              const struct rdb_field *field);

/* At least one entry, in the order of ids, with less than 1 GiB of fields in sum. */
void rdb_write_node(struct rdb_writer *writer, const struct rdb_entry *entries, size_t count);
void rdb_write_stream_state(struct rdb_writer *writer, const struct rdb_stream_state *state);
void rdb_write_group(struct rdb_writer *writer, const struct rdb_group *group);
void rdb_write_pending(struct rdb_writer *writer, const struct rdb_pending *pending);
void rdb_write_consumer(struct rdb_writer *writer, const struct rdb_consumer *consumer);
void rdb_write_owned(struct rdb_writer *writer, struct rdb_id id);

/* Begins a file of writer->version (file.h has the opcodes of its records), and ends it. */
void rdb_begin_file(struct rdb_writer *writer);
void rdb_end_file(struct rdb_writer *writer);

/* Ends a DUMP payload, which is a type and a value. */
void rdb_end_payload(struct rdb_writer *writer, uint16_t version);

#endif
