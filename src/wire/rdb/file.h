/* Reads whole RDB files of Redis 5 to 8 and Valkey 7 to 9 (docs/formats/rdb.md), a record at a
 * time.
 *
 * Like the value reader (read.h), it pulls its input through a callback and uses only buffers that
 * the caller lends ("rooms"). It never asks for a byte beyond the end of the file, so the file may
 * be part of a longer stream, as in replication.
 */
#ifndef Q_WIRE_RDB_FILE_H
#define Q_WIRE_RDB_FILE_H

#include "wire/rdb/read.h"

/* The first bytes of records that are not keys. */
enum rdb_opcode {
    RDB_OPCODE_ENTERPRISE = 107, /* Only Redis Enterprise writes it; it is not supported. */
    RDB_OPCODE_KEY_META = 243,   /* In Valkey: a slot migration into the server. */
    RDB_OPCODE_SLOT_INFO = 244,
    RDB_OPCODE_FUNCTION = 245,
    RDB_OPCODE_MODULE_AUX = 247,
    RDB_OPCODE_IDLE = 248,
    RDB_OPCODE_FREQUENCY = 249,
    RDB_OPCODE_AUX = 250,
    RDB_OPCODE_SIZES = 251,
    RDB_OPCODE_EXPIRY_MS = 252,
    RDB_OPCODE_EXPIRY_SECONDS = 253,
    RDB_OPCODE_DATABASE = 254,
    RDB_OPCODE_END = 255
};

#define RDB_MODULE_NAME_SIZE 10

enum rdb_record_kind {
    RDB_RECORD_KEY,        /* Its value follows: call rdb_file_read_value next. */
    RDB_RECORD_MODULE_KEY, /* A key with the value of a module, which was skipped. */
    RDB_RECORD_MODULE_AUX, /* Data of a module that belongs to no key, which was skipped. */
    RDB_RECORD_AUX,        /* A name and a value, such as "repl-id". */
    RDB_RECORD_FUNCTION,   /* The value is the code of a library. */
    RDB_RECORD_END         /* The checksum is right, and file->offset is the size of the file. */
};

/* A record's bytes are in the lent buffers, and valid until the next call for the file. */
struct rdb_record {
    enum rdb_record_kind kind;
    struct bytes name; /* The key, or the name of an auxiliary field. */
    struct bytes value;
    /* Only for a key. */
    uint64_t database;
    uint64_t expires_ms; /* Since 1970; 0 = never. */
    enum rdb_kind value_kind;
    char module[RDB_MODULE_NAME_SIZE]; /* The module's name for its type, such as "ReJSON-RL". */
};

/* Why reading failed with Q_EPROTO, unless a callback returned that. */
enum rdb_fault {
    RDB_FAULT_MALFORMED,
    RDB_FAULT_SIGNATURE,   /* It is not an RDB file. */
    RDB_FAULT_TYPE,        /* file->type is not known. The record has the key, if it has one. */
    RDB_FAULT_SLOT_IMPORT, /* Valkey was receiving slots, so some keys belong to another server. */
    RDB_FAULT_CHECKSUM
};

struct rdb_file {
    struct rdb_reader source; /* The caller's callbacks. Zero all other fields. */
    /* Outputs. */
    uint32_t version;
    uint64_t offset; /* Bytes read so far. */
    uint8_t type;    /* The last record's type or opcode. */
    enum rdb_fault fault;
    bool has_slots;    /* The file has slot info, as Redis 7.4 and later write in a cluster. */
    bool has_checksum; /* Set at the end; false if the server had `rdbchecksum no`. */
    /* Private. */
    struct rdb_reader reader;
    uint64_t checksum;
    uint64_t database;
};

/* Reads the next record; the first call also reads the header. `file` must not move in memory after
 * the first call. Returns Q_OK, Q_EPROTO (see file->fault), Q_ETOOBIG if the caller refused to lend
 * a buffer, or the error of a callback. Errors are sticky. On failure, *record holds as much as was
 * read. */
int rdb_file_next(struct rdb_file *file, struct rdb_record *record);
/* Visits the items of the key that rdb_file_next has just returned. Returns the same codes as
 * rdb_file_next. */
int rdb_file_read_value(struct rdb_file *file);

#endif
