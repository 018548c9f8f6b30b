#include "wire/rdb/file.h"

#include "base/err.h"
#include "wire/rdb/private.h"

#define HEADER_SIZE            9
#define FIRST_CHECKSUM_VERSION 5
#define TYPE_MODULE            7
/* Opcodes are counted down from 255 and types up from 0. */
#define FIRST_OPCODE 224
#define SKIP_SIZE    4096

/* What precedes each value that a module saves. */
enum module_opcode {
    MODULE_END,
    MODULE_INT,
    MODULE_UINT,
    MODULE_FLOAT,
    MODULE_DOUBLE,
    MODULE_TEXT
};

/* ---- wrappers of the caller's callbacks, which track the offset and checksum ---- */

static int read_counted(void *context, uint8_t *out, size_t size)
{
    struct rdb_file *file = context;
    const int err = file->source.read(file->source.context, out, size);
    if (err == Q_OK) {
        file->offset += size;
        file->checksum = rdb_checksum(file->checksum, bytes_of(out, size));
    }
    return err;
}

static int visit_item(void *context, const struct rdb_item *item)
{
    const struct rdb_file *file = context;
    return file->source.visit(file->source.context, item);
}

static void refuse_file(struct rdb_file *file, enum rdb_fault fault)
{
    file->fault = file->reader.err == Q_OK ? fault : file->fault;
    rdb_fail(&file->reader, Q_EPROTO);
}

/* ---- header and end ---- */

/* "REDIS" and four digits, or "VALKEY" and three. */
static void read_header(struct rdb_file *file)
{
    uint8_t header[HEADER_SIZE] = {0};
    file->reader = (struct rdb_reader){.read = read_counted,
                                       .room = file->source.room,
                                       .room_context = file->source.room_context,
                                       .visit = visit_item,
                                       .split_above = file->source.split_above,
                                       .context = file};
    rdb_fail(&file->reader, read_counted(file, header, sizeof header));
    const bool is_valkey = memcmp(header, "VALKEY", 6) == 0;
    bool is_sound = is_valkey || memcmp(header, "REDIS", 5) == 0;
    for (size_t i = is_valkey ? 6 : 5; i < sizeof header && is_sound; i++) {
        is_sound = header[i] >= '0' && header[i] <= '9';
        file->version = file->version * 10 + (header[i] & 0xfU);
    }
    if (!is_sound || file->version == 0 || is_valkey != (file->version >= RDB_VERSION_VALKEY_9)) {
        refuse_file(file, RDB_FAULT_SIGNATURE);
    }
    file->reader.version = file->version;
}

static void read_checksum(struct rdb_file *file)
{
    const uint64_t computed = file->checksum;
    const uint64_t stated =
        file->version >= FIRST_CHECKSUM_VERSION ? rdb_read_uint(&file->reader, 8) : 0;
    file->has_checksum = stated != 0;
    if (stated != 0 && stated != computed) {
        refuse_file(file, RDB_FAULT_CHECKSUM);
    }
}

/* ---- modules ---- */

/* Skips a string without borrowing a buffer for it, so that a module's string may have any size. */
static void skip_string(struct rdb_reader *reader)
{
    uint8_t scratch[SKIP_SIZE];
    const uint64_t first = rdb_read_uint(reader, 1);
    uint64_t left = 0;
    if (first == STRING_LZF) {
        left = rdb_read_length(reader);
        (void)rdb_read_length(reader); /* Its size when decompressed. */
    } else if (first >= STRING_INT8 && first <= STRING_INT32) {
        left = UINT64_C(1) << (first - STRING_INT8);
    } else {
        left = rdb_read_length_after(reader, first);
    }
    while (left > 0 && reader->err == Q_OK) {
        const size_t size = left < sizeof scratch ? left : sizeof scratch;
        reader->err = reader->read(reader->context, scratch, size);
        left -= size;
    }
}

static void skip_module_values(struct rdb_reader *reader)
{
    for (uint64_t opcode = rdb_read_length(reader); opcode != MODULE_END && reader->err == Q_OK;
         opcode = rdb_read_length(reader)) {
        if (opcode == MODULE_INT || opcode == MODULE_UINT) {
            (void)rdb_read_length(reader);
        } else if (opcode == MODULE_FLOAT || opcode == MODULE_DOUBLE) {
            (void)rdb_read_uint(reader, opcode == MODULE_FLOAT ? 4 : 8);
        } else {
            rdb_fail(reader, opcode == MODULE_TEXT ? Q_OK : Q_EPROTO);
            skip_string(reader);
        }
    }
}

/* The id of a module's type is nine characters of 6 bits and a version of 10 bits. */
static void skip_module(struct rdb_reader *reader, struct rdb_record *record)
{
    static const char alphabet[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const uint64_t id = rdb_read_length(reader);
    for (size_t i = 0; i + 1 < RDB_MODULE_NAME_SIZE; i++) {
        record->module[i] = alphabet[id >> (58 - 6 * i) & 63];
    }
    skip_module_values(reader);
}

/* Skips the metadata that modules attached to the next key: a count, and then for each part a
 * 4-byte class and its values. */
static void skip_key_metadata(struct rdb_reader *reader)
{
    for (uint64_t left = rdb_read_length(reader); left > 0 && reader->err == Q_OK; left--) {
        (void)rdb_read_uint(reader, 4);
        skip_module_values(reader);
    }
}

/* ---- records ---- */

static void skip_lengths(struct rdb_reader *reader, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)rdb_read_length(reader);
    }
}

/* Converts a signed expiry time. A time that is not positive becomes 1, which is in the past,
 * because 0 means "never". */
static uint64_t expiry_of(int64_t ms)
{
    return ms > 0 ? (uint64_t)ms : 1;
}

/* Reads an opcode that only sets a property of later records, such as the database or an expiry
 * time. Returns false if file->type begins a record instead. */
static bool read_property(struct rdb_file *file, struct rdb_record *record)
{
    struct rdb_reader *reader = &file->reader;
    switch (file->type) {
    case RDB_OPCODE_DATABASE: file->database = rdb_read_length(reader); return true;
    case RDB_OPCODE_SIZES: skip_lengths(reader, 2); return true;
    case RDB_OPCODE_SLOT_INFO:
        file->has_slots = true;
        skip_lengths(reader, 3);
        return true;
    case RDB_OPCODE_IDLE: skip_lengths(reader, 1); return true;
    case RDB_OPCODE_FREQUENCY: (void)rdb_read_uint(reader, 1); return true;
    case RDB_OPCODE_EXPIRY_MS:
        record->expires_ms = expiry_of((int64_t)rdb_read_uint(reader, 8));
        return true;
    case RDB_OPCODE_EXPIRY_SECONDS:
        record->expires_ms = expiry_of((int32_t)rdb_read_uint(reader, 4) * INT64_C(1000));
        return true;
    case RDB_OPCODE_KEY_META:
        if (file->version >= RDB_VERSION_VALKEY_9) {
            refuse_file(file, RDB_FAULT_SLOT_IMPORT);
        }
        skip_key_metadata(reader);
        return true;
    default: return false;
    }
}

static void read_key(struct rdb_file *file, struct rdb_record *record)
{
    record->kind = file->type == TYPE_MODULE ? RDB_RECORD_MODULE_KEY : RDB_RECORD_KEY;
    record->database = file->database;
    record->value_kind = rdb_kind_of(file->type, file->version);
    if (file->type < FIRST_OPCODE && file->type != RDB_OPCODE_ENTERPRISE) {
        record->name = rdb_read_string(&file->reader, RDB_ROOM_FIRST);
    }
    if (file->type == TYPE_MODULE) {
        skip_module(&file->reader, record);
    } else if (record->value_kind == RDB_UNSUPPORTED) {
        refuse_file(file, RDB_FAULT_TYPE);
    }
}

int rdb_file_next(struct rdb_file *file, struct rdb_record *record)
{
    struct rdb_reader *reader = &file->reader;
    *record = (struct rdb_record){0};
    if (reader->read == NULL) {
        read_header(file);
    }
    do {
        file->type = (uint8_t)rdb_read_uint(reader, 1);
    } while (reader->err == Q_OK && read_property(file, record));
    if (reader->err != Q_OK) {
        return reader->err;
    }
    switch (file->type) {
    case RDB_OPCODE_AUX:
        record->kind = RDB_RECORD_AUX;
        record->name = rdb_read_string(reader, RDB_ROOM_FIRST);
        record->value = rdb_read_string(reader, RDB_ROOM_SECOND);
        break;
    case RDB_OPCODE_FUNCTION:
        record->kind = RDB_RECORD_FUNCTION;
        record->value = rdb_read_string(reader, RDB_ROOM_SECOND);
        break;
    case RDB_OPCODE_MODULE_AUX:
        record->kind = RDB_RECORD_MODULE_AUX;
        skip_module(reader, record);
        break;
    case RDB_OPCODE_END:
        record->kind = RDB_RECORD_END;
        read_checksum(file);
        break;
    default: read_key(file, record); break;
    }
    return reader->err;
}

int rdb_file_read_value(struct rdb_file *file)
{
    return rdb_read_value(&file->reader, file->type);
}
