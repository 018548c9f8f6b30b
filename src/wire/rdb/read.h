/* Reads RDB values in every encoding that Redis 5 to 8 and Valkey 7 to 9 write, except module
 * values and Redis's array type.
 *
 * The reader pulls its input through a callback and passes one item at a time to a visitor. So it
 * holds only a few strings of a value at once, in buffers that the caller lends ("rooms"). It
 * checks only the structure. The visitor must check duplicates, order, the text of scores, and
 * references between the parts of a stream.
 *
 * RESTORE runs this code when log entries are applied. Accepting more input would change what old
 * entries do, and so needs a new cluster version.
 */
#ifndef Q_WIRE_RDB_READ_H
#define Q_WIRE_RDB_READ_H

#include "wire/rdb/rdb.h"

enum rdb_kind { RDB_UNSUPPORTED, RDB_STRING, RDB_LIST, RDB_SET, RDB_ZSET, RDB_HASH, RDB_STREAM };

/* A stream is visited as its entries, then its state, then its groups. A group is followed by its
 * pending entries and its consumers, and a consumer by the ids of the pending entries that it
 * owns. */
enum rdb_item_kind {
    RDB_ITEM_ELEMENT, /* A string, an element of a list, or a member of a set. */
    RDB_ITEM_MEMBER,  /* A member of a sorted set. */
    RDB_ITEM_FIELD,
    RDB_ITEM_ENTRY,
    RDB_ITEM_STATE,
    RDB_ITEM_GROUP,
    RDB_ITEM_PENDING,
    RDB_ITEM_CONSUMER,
    RDB_ITEM_OWNED,
    RDB_ITEM_PIECE /* Part of a string longer than rdb_reader.split_above. */
};

/* The first piece of a string is empty, and its offset is the string's size. The others follow in
 * order, each of BITMAP_CHUNK_SIZE bytes except the last. */
struct rdb_piece {
    uint64_t offset;
    struct bytes bytes;
};

struct rdb_member {
    struct bytes name;
    struct bytes score_text; /* If empty, the score is in `score`. */
    double score;
};

/* An item's bytes are borrowed until the visitor returns. */
struct rdb_item {
    enum rdb_item_kind kind;
    union {
        struct bytes element;
        struct rdb_member member;
        struct rdb_field field;
        struct rdb_entry entry;
        struct rdb_stream_state state;
        struct rdb_group group;
        struct rdb_pending pending;
        struct rdb_consumer consumer;
        struct rdb_id owned;
        struct rdb_piece piece;
    };
};

enum rdb_room { RDB_ROOM_FIRST, RDB_ROOM_SECOND, RDB_ROOM_COMPRESSED, RDB_ROOM_COUNT };

/* Errors are sticky: after the first one, reads return zeros and nothing is visited. */
struct rdb_reader {
    /* Fills `out` with the next `size` bytes. Returns Q_OK, or an error such as Q_EPROTO at the end
     * of the input. */
    int (*read)(void *context, uint8_t *out, size_t size);
    /* Lends a buffer of `size` bytes (at least 1) until the next call with the same `room`, which
     * is an enum rdb_room. The size comes from the input, so the callback must limit it: returning
     * NULL fails the reader with Q_ETOOBIG. scratch_lend (base/os/scratch.h) can serve as this
     * callback. */
    uint8_t *(*room)(void *room_context, size_t room, size_t size);
    /* Receives each item. Returns Q_OK, or an error that fails the reader. */
    int (*visit)(void *context, const struct rdb_item *item);
    void *context;
    void *room_context;
    uint32_t version;     /* RDB version of the file or payload. */
    int err;              /* Q_EPROTO: the input is malformed. */
    uint64_t split_above; /* Longer string values are visited in pieces; 0 = never. */
};

enum rdb_kind rdb_kind_of(uint8_t type, uint32_t version);
/* Visits the value that follows its type (and, in a file, its key). Returns reader->err. */
int rdb_read_value(struct rdb_reader *reader, uint8_t type);

/* A little-endian integer of up to 8 bytes. */
uint64_t rdb_read_uint(struct rdb_reader *reader, size_t width);
uint64_t rdb_read_length(struct rdb_reader *reader);
/* Reads a string into the buffer `room`, which is RDB_ROOM_FIRST or RDB_ROOM_SECOND. */
struct bytes rdb_read_string(struct rdb_reader *reader, enum rdb_room room);

/* Splits a DUMP payload into its parts; *out_value borrows from it. Returns false if it is too
 * short or its checksum is wrong. */
bool rdb_open_payload(struct bytes payload,
                      uint8_t *out_type,
                      uint32_t *out_version,
                      struct bytes *out_value);

#endif
