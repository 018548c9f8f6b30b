#include "wire/rdb/write.h"

#include "base/check.h"
#include "wire/rdb/file.h"
#include "wire/rdb/packed.h"
#include "wire/rdb/private.h"

#define FIELD_TIME_MAX ((UINT64_C(1) << 48) - 1)

/* ---- primitives ---- */

void rdb_write_bytes(struct rdb_writer *writer, struct bytes bytes)
{
    writer->checksum = rdb_checksum(writer->checksum, bytes);
    writer->write(writer->context, bytes);
}

void rdb_write_uint(struct rdb_writer *writer, uint64_t value, size_t width)
{
    rdb_write_bytes(writer, bytes_of(&value, width));
}

void rdb_write_length(struct rdb_writer *writer, uint64_t length)
{
    if (length < 1 << 6) {
        rdb_write_uint(writer, length, 1);
    } else if (length < 1 << 14) {
        rdb_write_uint(writer, LENGTH_14_BITS | length >> 8, 1);
        rdb_write_uint(writer, length, 1);
    } else if (length <= UINT32_MAX) {
        rdb_write_uint(writer, LENGTH_32_BITS, 1);
        rdb_write_uint(writer, __builtin_bswap32((uint32_t)length), 4);
    } else {
        rdb_write_uint(writer, LENGTH_64_BITS, 1);
        rdb_write_uint(writer, __builtin_bswap64(length), 8);
    }
}

void rdb_write_string(struct rdb_writer *writer, struct bytes string)
{
    int64_t number = 0;
    if (!bytes_to_int64(string, &number) || number != (int32_t)number) {
        rdb_write_length(writer, string.size);
        rdb_write_bytes(writer, string);
        return;
    }
    const size_t size_class = (size_t)(number != (int8_t)number) + (number != (int16_t)number);
    rdb_write_uint(writer, STRING_INT8 + size_class, 1);
    rdb_write_uint(writer, (uint64_t)number, (size_t)1 << size_class);
}

/* ---- sorted sets and hashes ---- */

void rdb_write_member(struct rdb_writer *writer, struct bytes name, double score)
{
    rdb_write_string(writer, name);
    rdb_write_bytes(writer, bytes_of(&score, sizeof score));
}

static uint64_t field_time(uint64_t ms)
{
    return ms < FIELD_TIME_MAX ? ms : FIELD_TIME_MAX;
}

void rdb_write_expiring_head(struct rdb_writer *writer, uint64_t earliest_ms, uint64_t count)
{
    if (writer->version < RDB_VERSION_VALKEY_9) {
        rdb_write_uint(writer, field_time(earliest_ms), 8);
    }
    rdb_write_length(writer, count);
}

void rdb_write_expiring_field(struct rdb_writer *writer,
                              uint64_t earliest_ms,
                              const struct rdb_field *field)
{
    const uint64_t ms = field->expires_ms;
    Q_CHECK(ms == 0 || ms >= earliest_ms);
    const bool is_valkey = writer->version >= RDB_VERSION_VALKEY_9;
    if (!is_valkey) {
        rdb_write_length(writer, ms == 0 ? 0 : field_time(ms) - field_time(earliest_ms) + 1);
    }
    rdb_write_string(writer, field->name);
    rdb_write_string(writer, field->value);
    if (is_valkey) {
        rdb_write_uint(writer, ms == 0 ? UINT64_MAX : ms, 8);
    }
}

/* ---- the listpack of a stream's node ---- */

/* A listpack begins with its size, so it is measured in one pass and written in a second. */
struct listpack {
    struct rdb_writer *writer; /* NULL while it is measured. */
    uint64_t size;
    uint64_t count;
    bool has_short_backlen;
};

static void add_element(struct listpack *pack, struct bytes head, struct bytes text)
{
    const uint64_t size = head.size + text.size;
    size_t groups = 1;
    while (size >> (7 * groups) != 0) {
        groups++;
    }
    /* The size follows the element in groups of 7 bits. Older servers use one more group when all
     * bits of all groups are 1. */
    const bool is_full = groups > 1 && size + 1 == UINT64_C(1) << (7 * groups);
    groups += is_full && !pack->has_short_backlen;
    pack->size += size + groups;
    pack->count++;
    if (pack->writer == NULL) {
        return;
    }
    pack->writer->depends_on_backlen |= is_full;
    rdb_write_bytes(pack->writer, head);
    rdb_write_bytes(pack->writer, text);
    for (size_t i = 0; i < groups; i++) {
        rdb_write_uint(pack->writer, (size >> (7 * (groups - 1 - i)) & 0x7f) | (i > 0 ? 0x80 : 0),
                       1);
    }
}

static void add_integer(struct listpack *pack, uint64_t value)
{
    uint8_t head[9];
    struct writer w = writer_of(head, sizeof head);
    if (value < LISTPACK_STRING_6) {
        write_u8(&w, (uint8_t)value);
    } else {
        const bool is_short = (int64_t)value == (int16_t)value;
        write_u8(&w, is_short ? LISTPACK_INT_16 : LISTPACK_INT_64);
        write_uint(&w, value, is_short ? 2 : 8);
    }
    add_element(pack, bytes_of(head, writer_size(&w)), bytes_of(NULL, 0));
}

static void add_text(struct listpack *pack, struct bytes text)
{
    uint8_t head[5];
    struct writer w = writer_of(head, sizeof head);
    if (text.size < 1 << 6) {
        write_u8(&w, (uint8_t)(LISTPACK_STRING_6 | text.size));
    } else if (text.size < 1 << 12) {
        write_u8(&w, (uint8_t)(LISTPACK_STRING_12 | text.size >> 8));
        write_u8(&w, (uint8_t)text.size);
    } else {
        write_u8(&w, LISTPACK_STRING_32);
        write_u32(&w, (uint32_t)text.size);
    }
    add_element(pack, bytes_of(head, writer_size(&w)), text);
}

static bool next_pair(struct reader *r, struct bytes *out_name, struct bytes *out_value)
{
    *out_name = read_sized(r);
    *out_value = read_sized(r);
    return !r->failed;
}

static uint64_t pair_count(struct bytes fields)
{
    struct reader r = reader_of(fields);
    struct bytes name;
    struct bytes value;
    uint64_t count = 0;
    while (next_pair(&r, &name, &value)) {
        count++;
    }
    return count;
}

static bool have_same_names(struct bytes fields, struct bytes other_fields)
{
    struct reader r = reader_of(fields);
    struct reader other = reader_of(other_fields);
    struct bytes name;
    struct bytes other_name;
    struct bytes value;
    while (next_pair(&r, &name, &value)) {
        if (!next_pair(&other, &other_name, &value) || !bytes_equal(name, other_name)) {
            return false;
        }
    }
    return reader_left(&other) == 0;
}

static void add_fields(struct listpack *pack, struct bytes fields, bool has_names, bool has_values)
{
    struct reader r = reader_of(fields);
    struct bytes name;
    struct bytes value;
    if (has_names) {
        add_integer(pack, pair_count(fields));
    }
    while (next_pair(&r, &name, &value)) {
        if (has_names) {
            add_text(pack, name);
        }
        if (has_values) {
            add_text(pack, value);
        }
    }
}

static void add_entries(struct listpack *pack, const struct rdb_entry *entries, size_t count)
{
    add_integer(pack, count);
    add_integer(pack, 0); /* Number of deleted entries. */
    add_fields(pack, entries[0].fields, true, false);
    add_integer(pack, 0);
    for (size_t i = 0; i < count; i++) {
        const bool has_same_names = have_same_names(entries[i].fields, entries[0].fields);
        const uint64_t before = pack->count;
        add_integer(pack, has_same_names ? ENTRY_HAS_SAME_NAMES : 0);
        add_integer(pack, entries[i].id.ms - entries[0].id.ms);
        add_integer(pack, entries[i].id.sequence - entries[0].id.sequence);
        add_fields(pack, entries[i].fields, !has_same_names, true);
        add_integer(pack, pack->count - before);
    }
}

/* ---- streams ---- */

static void write_id(struct rdb_writer *writer, struct rdb_id id)
{
    rdb_write_length(writer, id.ms);
    rdb_write_length(writer, id.sequence);
}

static void write_raw_id(struct rdb_writer *writer, struct rdb_id id)
{
    rdb_write_uint(writer, __builtin_bswap64(id.ms), 8);
    rdb_write_uint(writer, __builtin_bswap64(id.sequence), 8);
}

void rdb_write_node(struct rdb_writer *writer, const struct rdb_entry *entries, size_t count)
{
    Q_CHECK(count > 0);
    struct listpack pack = {.size = LISTPACK_HEADER_SIZE + 1,
                            .has_short_backlen = writer->has_short_backlen};
    add_entries(&pack, entries, count);
    Q_CHECK(pack.size <= UINT32_MAX);
    rdb_write_length(writer, RAW_ID_SIZE);
    write_raw_id(writer, entries[0].id);
    rdb_write_length(writer, pack.size);
    rdb_write_uint(writer, pack.size, 4);
    rdb_write_uint(writer, pack.count < PACKED_COUNT_UNKNOWN ? pack.count : PACKED_COUNT_UNKNOWN,
                   2);
    pack.writer = writer;
    add_entries(&pack, entries, count);
    rdb_write_uint(writer, PACKED_END, 1);
}

void rdb_write_stream_state(struct rdb_writer *writer, const struct rdb_stream_state *state)
{
    rdb_write_length(writer, state->length);
    write_id(writer, state->last_id);
    if (writer->version != RDB_VERSION_REDIS_5) {
        write_id(writer, state->first_id);
        write_id(writer, state->max_deleted_id);
        rdb_write_length(writer, state->entries_added);
    }
}

void rdb_write_group(struct rdb_writer *writer, const struct rdb_group *group)
{
    rdb_write_string(writer, group->name);
    write_id(writer, group->last_id);
    if (writer->version != RDB_VERSION_REDIS_5) {
        rdb_write_length(writer, (uint64_t)group->entries_read);
    }
}

void rdb_write_pending(struct rdb_writer *writer, const struct rdb_pending *pending)
{
    write_raw_id(writer, pending->id);
    rdb_write_uint(writer, (uint64_t)pending->delivered_ms, 8);
    rdb_write_length(writer, pending->deliveries);
}

void rdb_write_consumer(struct rdb_writer *writer, const struct rdb_consumer *consumer)
{
    rdb_write_string(writer, consumer->name);
    rdb_write_uint(writer, (uint64_t)consumer->seen_ms, 8);
}

void rdb_write_owned(struct rdb_writer *writer, struct rdb_id id)
{
    write_raw_id(writer, id);
}

/* ---- files and payloads ---- */

void rdb_begin_file(struct rdb_writer *writer)
{
    Q_CHECK(writer->version > 0 && writer->version < 100);
    const bool is_valkey = writer->version >= RDB_VERSION_VALKEY_9;
    rdb_write_bytes(writer, bytes_of_text(is_valkey ? "VALKEY0" : "REDIS00"));
    rdb_write_uint(writer, '0' + writer->version / 10, 1);
    rdb_write_uint(writer, '0' + writer->version % 10, 1);
}

void rdb_end_file(struct rdb_writer *writer)
{
    rdb_write_uint(writer, RDB_OPCODE_END, 1);
    rdb_write_uint(writer, writer->checksum, 8);
}

void rdb_end_payload(struct rdb_writer *writer, uint16_t version)
{
    rdb_write_uint(writer, version, 2);
    rdb_write_uint(writer, writer->checksum, 8);
}
