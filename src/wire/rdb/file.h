/* Reads whole RDB files of Redis 5 to 8 and Valkey 7 to 9 (docs/formats/rdb.md), a record at a
 * time.
 *
 * Like the reader of values (read.h), it pulls its input through a callback and borrows its memory
 * from the caller. It never asks for a byte beyond the end of the file, so the file may be part of
 * a longer stream, as in replication.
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

/* Its bytes are borrowed from the rooms until the next call for the file. */
struct rdb_record {
    enum rdb_record_kind kind;
    struct bytes name; /* The key, or the name of an auxiliary field. */
    struct bytes value;
    /* Of a key. */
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
    struct rdb_reader source; /* The caller's callbacks; all else begins as zero. */
    /* Out. */
    uint32_t version;
    uint64_t offset;        /* Bytes read so far. */
    uint64_t record_offset; /* Where the last record began. */
    uint8_t type;           /* Its type or opcode. */
    enum rdb_fault fault;
    bool has_slots;    /* It has described a slot, as Redis 7.4 and later do in a cluster. */
    bool has_checksum; /* At the end. False: the server had `rdbchecksum no`. */
    /* Private. */
    struct rdb_reader reader;
    uint64_t checksum;
    uint64_t database;
};

/* Reads the next record, and at first the header. The file must not move in memory afterwards.
 * Q_OK; Q_EPROTO with file->fault; Q_ETOOBIG: a room was refused; or the error of a callback.
 * Errors are sticky. *record is also written on failure, as far as it was read. */
int rdb_file_next(struct rdb_file *file, struct rdb_record *record);
/* Visits the items of the key that rdb_file_next has just returned. Results as above. */
int rdb_file_read_value(struct rdb_file *file);

#endif
