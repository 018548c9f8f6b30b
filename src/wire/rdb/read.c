#include "wire/rdb/read.h"

#include "base/err.h"
#include "wire/rdb/packed.h"
#include "wire/rdb/private.h"

#include <lzf.h>

/* Three bytes of LZF decompress to at most 264 bytes. */
#define LZF_RATIO_MAX       88
#define PAYLOAD_FOOTER_SIZE 10
#define QUICKLIST_PLAIN     1
#define QUICKLIST_PACKED    2

/* ---- primitives ---- */

void rdb_fail(struct rdb_reader *reader, int err)
{
    reader->err = reader->err == Q_OK ? err : reader->err;
}

uint8_t *rdb_room(struct rdb_reader *reader, enum rdb_room room, uint64_t size)
{
    const bool may_ask = reader->err == Q_OK && size <= UINT32_MAX;
    uint8_t *memory =
        may_ask ? reader->room(reader->room_context, room, size > 0 ? size : 1) : NULL;
    rdb_fail(reader, memory != NULL ? Q_OK : Q_ETOOBIG);
    return memory;
}

void rdb_emit(struct rdb_reader *reader, const struct rdb_item *item)
{
    if (reader->err == Q_OK) {
        reader->err = reader->visit(reader->context, item);
    }
}

static struct bytes read_into(struct rdb_reader *reader, uint8_t *out, size_t size)
{
    if (reader->err == Q_OK && size > 0) {
        reader->err = reader->read(reader->context, out, size);
    }
    return bytes_of(out, reader->err == Q_OK ? size : 0);
}

uint64_t rdb_read_uint(struct rdb_reader *reader, size_t width)
{
    uint8_t room[8];
    struct reader r = reader_of(read_into(reader, room, width));
    return read_uint(&r, width);
}

uint64_t rdb_read_length_after(struct rdb_reader *reader, uint64_t first)
{
    if (first < LENGTH_14_BITS) {
        return first;
    }
    if (first < LENGTH_32_BITS) {
        return (first - LENGTH_14_BITS) << 8 | rdb_read_uint(reader, 1);
    }
    if (first == LENGTH_32_BITS) {
        return __builtin_bswap32((uint32_t)rdb_read_uint(reader, 4));
    }
    rdb_fail(reader, first == LENGTH_64_BITS ? Q_OK : Q_EPROTO);
    return __builtin_bswap64(rdb_read_uint(reader, 8));
}

uint64_t rdb_read_length(struct rdb_reader *reader)
{
    return rdb_read_length_after(reader, rdb_read_uint(reader, 1));
}

/* What precedes the bytes of a string. */
struct string_head {
    uint64_t size;
    uint64_t compressed_size; /* 0 = it is not compressed. */
    size_t integer_width;     /* 0 = it is not stored as an integer. */
};

static struct string_head read_string_head(struct rdb_reader *reader)
{
    const uint64_t first = rdb_read_uint(reader, 1);
    struct string_head head = {0};
    if (first == STRING_LZF) {
        head.compressed_size = rdb_read_length(reader);
        head.size = rdb_read_length(reader);
        const bool is_possible = head.size > 0 && head.compressed_size > 0 &&
                                 head.size / LZF_RATIO_MAX <= head.compressed_size;
        rdb_fail(reader, is_possible ? Q_OK : Q_EPROTO);
    } else if (first >= STRING_INT8 && first <= STRING_INT32) {
        head.integer_width = (size_t)1 << (first - STRING_INT8);
    } else {
        head.size = rdb_read_length_after(reader, first);
    }
    return head;
}

static struct bytes read_compressed(struct rdb_reader *reader,
                                    enum rdb_room room,
                                    uint64_t size,
                                    uint64_t compressed_size)
{
    uint8_t *in = rdb_room(reader, RDB_ROOM_COMPRESSED, compressed_size);
    (void)read_into(reader, in, compressed_size);
    uint8_t *out = rdb_room(reader, room, size);
    if (out == NULL) {
        return bytes_of(NULL, 0);
    }
    if (lzf_decompress(in, (unsigned)compressed_size, out, (unsigned)size) != size) {
        rdb_fail(reader, Q_EPROTO);
        return bytes_of(NULL, 0);
    }
    return bytes_of(out, size);
}

static struct bytes read_string_after(struct rdb_reader *reader,
                                      enum rdb_room room,
                                      struct string_head head)
{
    if (head.compressed_size > 0) {
        return read_compressed(reader, room, head.size, head.compressed_size);
    }
    if (head.integer_width > 0) {
        const size_t width = head.integer_width;
        const int64_t number = sign_extend(rdb_read_uint(reader, width), 8 * width);
        uint8_t *out = rdb_room(reader, room, 20);
        return bytes_of(out, out != NULL ? bytes_from_int64(number, out) : 0);
    }
    return read_into(reader, rdb_room(reader, room, head.size), head.size);
}

struct bytes rdb_read_string(struct rdb_reader *reader, enum rdb_room room)
{
    return read_string_after(reader, room, read_string_head(reader));
}

/* ---- values ---- */

/* How the items of a value are laid out. */
enum layout {
    LAYOUT_ONE,         /* A single item. */
    LAYOUT_COUNTED,     /* A count, then that many items. */
    LAYOUT_PACKED,      /* One container. */
    LAYOUT_QUICKLIST,   /* A count, then that many containers. */
    LAYOUT_QUICKLIST_2, /* A count, then parts tagged as a container or one element. */
    LAYOUT_STREAM
};

static const struct encoding {
    enum rdb_kind kind;
    enum layout layout;
    enum packed_kind container;
    int revision;      /* Streams only. */
    bool has_times;    /* Hashes only: each field has an expiry time. */
    bool has_earliest; /* The value begins with the earliest expiry time. */
} encodings[] = {
    [RDB_TYPE_STRING] = {.kind = RDB_STRING, .layout = LAYOUT_ONE},
    [RDB_TYPE_LIST] = {.kind = RDB_LIST, .layout = LAYOUT_COUNTED},
    [RDB_TYPE_SET] = {.kind = RDB_SET, .layout = LAYOUT_COUNTED},
    [RDB_TYPE_ZSET_TEXT] = {.kind = RDB_ZSET, .layout = LAYOUT_COUNTED},
    [RDB_TYPE_HASH] = {.kind = RDB_HASH, .layout = LAYOUT_COUNTED},
    [RDB_TYPE_ZSET] = {.kind = RDB_ZSET, .layout = LAYOUT_COUNTED},
    [RDB_TYPE_LIST_ZIPLIST] = {RDB_LIST, LAYOUT_PACKED, .container = PACKED_ZIPLIST},
    [RDB_TYPE_SET_INTSET] = {RDB_SET, LAYOUT_PACKED, .container = PACKED_INTSET},
    [RDB_TYPE_ZSET_ZIPLIST] = {RDB_ZSET, LAYOUT_PACKED, .container = PACKED_ZIPLIST},
    [RDB_TYPE_HASH_ZIPLIST] = {RDB_HASH, LAYOUT_PACKED, .container = PACKED_ZIPLIST},
    [RDB_TYPE_LIST_QUICKLIST] = {RDB_LIST, LAYOUT_QUICKLIST, .container = PACKED_ZIPLIST},
    [RDB_TYPE_STREAM_1] = {RDB_STREAM, LAYOUT_STREAM, .revision = 1},
    [RDB_TYPE_HASH_LISTPACK] = {RDB_HASH, LAYOUT_PACKED, .container = PACKED_LISTPACK},
    [RDB_TYPE_ZSET_LISTPACK] = {RDB_ZSET, LAYOUT_PACKED, .container = PACKED_LISTPACK},
    [RDB_TYPE_LIST_QUICKLIST_2] = {RDB_LIST, LAYOUT_QUICKLIST_2, .container = PACKED_LISTPACK},
    [RDB_TYPE_STREAM_2] = {RDB_STREAM, LAYOUT_STREAM, .revision = 2},
    [RDB_TYPE_SET_LISTPACK] = {RDB_SET, LAYOUT_PACKED, .container = PACKED_LISTPACK},
    [RDB_TYPE_STREAM_3] = {RDB_STREAM, LAYOUT_STREAM, .revision = 3},
    [RDB_TYPE_EXPIRING_HASH_1] = {RDB_HASH, LAYOUT_COUNTED, .has_times = true},
    [RDB_TYPE_EXPIRING_LISTPACK_1] = {RDB_HASH, LAYOUT_PACKED, PACKED_LISTPACK, .has_times = true},
    [RDB_TYPE_EXPIRING_HASH] = {RDB_HASH, LAYOUT_COUNTED, .has_times = true, .has_earliest = true},
    [RDB_TYPE_EXPIRING_LISTPACK] = {RDB_HASH, LAYOUT_PACKED, PACKED_LISTPACK, .has_times = true,
                                    .has_earliest = true},
    [RDB_TYPE_STREAM_4] = {RDB_STREAM, LAYOUT_STREAM, .revision = 4},
    [RDB_TYPE_STREAM_5] = {RDB_STREAM, LAYOUT_STREAM, .revision = 5},
};

static void read_element(struct rdb_reader *reader, enum rdb_kind kind)
{
    const struct string_head head = read_string_head(reader);
    if (kind == RDB_STRING && reader->split_above > 0 && head.size > reader->split_above) {
        rdb_read_pieces(reader, head.size, head.compressed_size);
        return;
    }
    const struct bytes element = read_string_after(reader, RDB_ROOM_FIRST, head);
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_ELEMENT, .element = element});
}

static void read_member(struct rdb_reader *reader, uint8_t type)
{
    static const char *const special[] = {"nan", "inf", "-inf"};
    uint8_t text[253];
    struct rdb_member member = {.name = rdb_read_string(reader, RDB_ROOM_FIRST)};
    if (type == RDB_TYPE_ZSET) {
        const uint64_t bits = rdb_read_uint(reader, 8);
        memcpy(&member.score, &bits, sizeof bits);
    } else {
        const size_t size = rdb_read_uint(reader, 1);
        member.score_text = size < sizeof text ? read_into(reader, text, size)
                                               : bytes_of_text(special[size - sizeof text]);
    }
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_MEMBER, .member = member});
}

static void emit_field(struct rdb_reader *reader, const struct rdb_field *field)
{
    rdb_fail(reader, field->expires_ms <= INT64_MAX ? Q_OK : Q_EPROTO);
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_FIELD, .field = *field});
}

/* Reads a hash field. Redis puts the expiry time before the field, as an offset where 1 means
 * `first_ms`. Valkey puts an absolute time after the field. */
static void read_field(struct rdb_reader *reader, bool has_time, uint64_t first_ms)
{
    const bool is_valkey = reader->version >= RDB_VERSION_VALKEY_9;
    const uint64_t offset = has_time && !is_valkey ? rdb_read_length(reader) : 0;
    struct rdb_field field = {.expires_ms = offset > 0 ? first_ms + offset - 1 : 0};
    field.name = rdb_read_string(reader, RDB_ROOM_FIRST);
    field.value = rdb_read_string(reader, RDB_ROOM_SECOND);
    if (has_time && is_valkey) {
        const uint64_t time = rdb_read_uint(reader, 8);
        field.expires_ms = time == UINT64_MAX ? 0 : time + (time == 0);
    }
    emit_field(reader, &field);
}

static void read_packed_item(struct rdb_reader *reader,
                             const struct encoding *encoding,
                             struct packed *packed)
{
    uint8_t rooms[2][20];
    const bool is_pair = encoding->kind == RDB_ZSET || encoding->kind == RDB_HASH;
    const struct bytes first = packed_text(packed, rooms[0]);
    const struct bytes second = is_pair ? packed_text(packed, rooms[1]) : bytes_of(NULL, 0);
    const uint64_t time = encoding->has_times ? (uint64_t)packed_integer(packed) : 0;
    rdb_fail(reader, packed->r.failed ? Q_EPROTO : Q_OK);
    if (encoding->kind == RDB_HASH) {
        emit_field(reader, &(struct rdb_field){first, second, time});
    } else if (encoding->kind == RDB_ZSET) {
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_MEMBER, .member = {first, second, 0}});
    } else {
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_ELEMENT, .element = first});
    }
}

static void read_container(struct rdb_reader *reader, const struct encoding *encoding)
{
    struct packed packed =
        packed_open(encoding->container, rdb_read_string(reader, RDB_ROOM_FIRST));
    while (reader->err == Q_OK && packed_has_next(&packed)) {
        read_packed_item(reader, encoding, &packed);
    }
    rdb_fail(reader, packed.r.failed ? Q_EPROTO : Q_OK);
}

/* Reads one of the parts that the value's length counts: an item or a container. */
static void read_part(struct rdb_reader *reader, uint8_t type, uint64_t first_ms)
{
    const struct encoding *encoding = &encodings[type];
    bool is_container = encoding->layout == LAYOUT_PACKED || encoding->layout == LAYOUT_QUICKLIST;
    if (encoding->layout == LAYOUT_QUICKLIST_2) {
        const uint64_t form = rdb_read_length(reader);
        is_container = form == QUICKLIST_PACKED;
        rdb_fail(reader, is_container || form == QUICKLIST_PLAIN ? Q_OK : Q_EPROTO);
    }
    if (is_container) {
        read_container(reader, encoding);
    } else if (encoding->kind == RDB_HASH) {
        read_field(reader, encoding->has_times, first_ms);
    } else if (encoding->kind == RDB_ZSET) {
        read_member(reader, type);
    } else {
        read_element(reader, encoding->kind);
    }
}

enum rdb_kind rdb_kind_of(uint8_t type, uint32_t version)
{
    const size_t last =
        version >= RDB_VERSION_VALKEY_9 ? RDB_TYPE_EXPIRING_HASH_1 : RDB_TYPE_STREAM_5;
    return type <= last ? encodings[type].kind : RDB_UNSUPPORTED;
}

int rdb_read_value(struct rdb_reader *reader, uint8_t type)
{
    if (rdb_kind_of(type, reader->version) == RDB_UNSUPPORTED) {
        rdb_fail(reader, Q_EPROTO);
        return reader->err;
    }
    const struct encoding *encoding = &encodings[type];
    if (encoding->layout == LAYOUT_STREAM) {
        rdb_read_stream(reader, encoding->revision);
        return reader->err;
    }
    const uint64_t first_ms = encoding->has_earliest ? rdb_read_uint(reader, 8) : 1;
    const bool is_one = encoding->layout == LAYOUT_ONE || encoding->layout == LAYOUT_PACKED;
    for (uint64_t left = is_one ? 1 : rdb_read_length(reader); left > 0 && reader->err == Q_OK;
         left--) {
        read_part(reader, type, first_ms);
    }
    return reader->err;
}

bool rdb_open_payload(struct bytes payload,
                      uint8_t *out_type,
                      uint32_t *out_version,
                      struct bytes *out_value)
{
    if (payload.size <= PAYLOAD_FOOTER_SIZE) {
        return false;
    }
    struct reader r = reader_of(payload);
    const uint8_t type = read_u8(&r);
    const struct bytes value = read_bytes(&r, reader_left(&r) - PAYLOAD_FOOTER_SIZE);
    const uint16_t version = read_u16(&r);
    if (read_u64(&r) != rdb_checksum(0, bytes_of(payload.data, payload.size - 8))) {
        return false;
    }
    *out_type = type;
    *out_version = version;
    *out_value = value;
    return true;
}
