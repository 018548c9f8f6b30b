#include "db/machine/keys.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/short_bytes.h"
#include "core/cluster/slot.h"
#include "store/engine.h"

#include <endian.h>

static inline void append_to_key(struct storage_key *out, struct bytes bytes)
{
    Q_CHECK(out->size + bytes.size <= sizeof out->data);
    if (bytes.size > 0) {
        memcpy(out->data + out->size, bytes.data, bytes.size);
        out->size += bytes.size;
    }
}

/* Big endian, so that byte order is numeric order. */
static inline void add_uint(struct storage_key *out, uint64_t value, size_t width)
{
    const uint64_t swapped = __builtin_bswap64(value << (64 - 8 * width));
    append_to_key(out, bytes_of(&swapped, width));
}

/* Writes the group, the space and a number: STORAGE_KEY_PREFIX_SIZE bytes. Returns their end. */
static uint8_t *write_prefix(uint8_t *room, group_id group, enum space space, uint64_t number)
{
    struct __attribute__((packed, may_alias)) prefix {
        uint32_t group;
        uint8_t space;
        uint64_t number;
    };
    _Static_assert(sizeof(struct prefix) == STORAGE_KEY_PREFIX_SIZE, "no padding");
    *(struct prefix *)room = (struct prefix){htobe32(group), (uint8_t)space, htobe64(number)};
    return room + STORAGE_KEY_PREFIX_SIZE;
}

Q_FLATTEN Q_NOINLINE uint64_t key_place(struct bytes key)
{
    const uint64_t hash = hash_bytes(key) >> (64 - KEY_PLACE_HASH_BITS);
    return (uint64_t)slot_of_key(key) << KEY_PLACE_HASH_BITS | hash;
}

bool storage_key_is_scan_only(struct bytes storage_key)
{
    return storage_key.size > sizeof(group_id) &&
           storage_key.data[sizeof(group_id)] == SPACE_EXPIRY;
}

void storage_key_space(struct storage_key *out, group_id group, enum space space)
{
    out->size = 0;
    add_uint(out, group, 4);
    add_uint(out, (uint64_t)space, 1);
}

void storage_key_named(struct storage_key *out, group_id group, const char *name)
{
    storage_key_space(out, group, SPACE_META);
    append_to_key(out, bytes_of_text(name));
}

void storage_key_meta(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "applied");
}

void storage_key_map(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "map");
}

void storage_key_gone(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "gone");
}

void storage_key_ownership(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "handover");
}

void storage_key_stage(struct storage_key *out, group_id group, uint16_t source)
{
    storage_key_named(out, group, "stage");
    add_uint(out, source, 2);
}

void storage_key_lock(struct storage_key *out, group_id group, uint64_t row)
{
    storage_key_named(out, group, "lock");
    add_uint(out, row, 4);
}

void storage_key_message_stamp(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "messages");
}

void storage_key_dependencies(struct storage_key *out, group_id group)
{
    storage_key_named(out, group, "past");
}

void storage_key_slot(struct storage_key *out, group_id group, enum space space, uint16_t slot)
{
    storage_key_space(out, group, slot < SLOT_COUNT ? space : space + 1);
    if (slot < SLOT_COUNT) {
        add_uint(out, slot, 2);
    }
}

void storage_key_at_place(struct storage_key *out, group_id group, uint64_t place)
{
    out->size = storage_key_into(out->data, group, place, bytes_of(NULL, 0)).size;
}

struct bytes storage_key_into(uint8_t *room, group_id group, uint64_t place, struct bytes key)
{
    Q_CHECK(place < KEY_PLACE_END);
    (void)short_bytes_copy(write_prefix(room, group, SPACE_KEY, place), key);
    return bytes_of(room, STORAGE_KEY_PREFIX_SIZE + key.size);
}

void storage_key_of(struct storage_key *out, group_id group, struct bytes key)
{
    Q_CHECK(key.size <= sizeof out->data - STORAGE_KEY_PREFIX_SIZE);
    out->size = storage_key_into(out->data, group, key_place(key), key).size;
}

struct bytes storage_key_page(uint8_t room[STORAGE_KEY_PAGE_SIZE],
                              group_id group,
                              uint64_t id,
                              uint64_t number)
{
    const uint64_t ordered = htobe64(number);
    memcpy(write_prefix(room, group, SPACE_PAGE, id), &ordered, sizeof ordered);
    return bytes_of(room, STORAGE_KEY_PAGE_SIZE);
}

void storage_key_garbage(struct storage_key *out, group_id group, uint64_t depth)
{
    storage_key_space(out, group, SPACE_WORK);
    add_uint(out, depth, 8);
}

void storage_key_conversion(struct storage_key *out, group_id group)
{
    storage_key_space(out, group, SPACE_WORK);
    append_to_key(out, bytes_of_text("conversion"));
}

void storage_key_element(struct storage_key *out, group_id group, struct bytes key, uint64_t seq)
{
    storage_key_space(out, group, SPACE_ELEMENT);
    add_uint(out, key_place(key), 8);
    add_uint(out, key.size, 2);
    append_to_key(out, key);
    add_uint(out, seq, 8);
}

void storage_key_id(struct storage_key *out, group_id group, uint16_t slot, struct bytes id)
{
    storage_key_space(out, group, SPACE_ID);
    add_uint(out, slot, 2);
    append_to_key(out, id);
}

void storage_key_id_order_from(struct storage_key *out, group_id group, uint64_t unix_ms)
{
    storage_key_space(out, group, SPACE_ID_ORDER);
    add_uint(out, unix_ms, 8);
}

void storage_key_id_order(struct storage_key *out,
                          group_id group,
                          uint64_t unix_ms,
                          struct bytes id_key)
{
    Q_CHECK(id_key.size > 5);
    storage_key_id_order_from(out, group, unix_ms);
    append_to_key(out, bytes_of(id_key.data + 5, id_key.size - 5));
}

void storage_key_expiry_from(struct storage_key *out, group_id group, uint64_t unix_ms)
{
    storage_key_space(out, group, SPACE_EXPIRY);
    add_uint(out, unix_ms, 8);
}

void storage_key_expiry(struct storage_key *out, group_id group, uint64_t unix_ms, struct bytes key)
{
    storage_key_expiry_from(out, group, unix_ms);
    add_uint(out, key_place(key), 8);
    append_to_key(out, key);
}

/* Set in the place of an EXPIRY row that is for the fields of a hash. No real place has this
 * bit. */
#define OF_FIELDS (UINT64_C(1) << 63)

void storage_key_field_expiry(struct storage_key *out,
                              group_id group,
                              uint64_t unix_ms,
                              struct bytes key)
{
    storage_key_expiry_from(out, group, unix_ms);
    add_uint(out, OF_FIELDS | key_place(key), 8);
    append_to_key(out, key);
}

static uint64_t uint_at(const uint8_t *at)
{
    uint64_t value = 0;
    memcpy(&value, at, sizeof value);
    return be64toh(value);
}

bool storage_key_page_split(struct bytes storage_key, uint64_t *out_id, uint64_t *out_number)
{
    if (storage_key.size != STORAGE_KEY_PAGE_SIZE || storage_key.data[4] != SPACE_PAGE) {
        return false;
    }
    *out_id = uint_at(storage_key.data + 5);
    *out_number = uint_at(storage_key.data + STORAGE_KEY_PREFIX_SIZE);
    return true;
}

bool storage_key_split(struct bytes storage_key, uint64_t *out_place, struct bytes *out_key)
{
    const size_t prefix = STORAGE_KEY_PREFIX_SIZE;
    if (storage_key.size < prefix || storage_key.data[4] != SPACE_KEY) {
        return false;
    }
    *out_place = uint_at(storage_key.data + 5);
    *out_key = bytes_of(storage_key.data + prefix, storage_key.size - prefix);
    return true;
}

bool storage_key_element_split(struct bytes storage_key, struct bytes *out_key)
{
    const size_t prefix = 4 + 1 + 8 + 2;
    const size_t suffix = 8;
    if (storage_key.size < prefix + suffix || storage_key.data[4] != SPACE_ELEMENT) {
        return false;
    }
    *out_key = bytes_of(storage_key.data + prefix, storage_key.size - prefix - suffix);
    return true;
}

uint64_t storage_key_element_number(struct bytes storage_key)
{
    Q_CHECK(storage_key.size > 8);
    return uint_at(storage_key.data + storage_key.size - 8);
}

uint64_t storage_key_id_order_ms(struct bytes order)
{
    Q_CHECK(order.size >= 4 + 1 + 8);
    return uint_at(order.data + 5);
}

void storage_key_id_of_order(struct storage_key *out, group_id group, struct bytes order)
{
    const size_t prefix = 4 + 1 + 8;
    Q_CHECK(order.size > prefix);
    storage_key_space(out, group, SPACE_ID);
    append_to_key(out, bytes_of(order.data + prefix, order.size - prefix));
}

bool storage_key_expiry_split(struct bytes storage_key,
                              uint64_t *out_unix_ms,
                              struct bytes *out_key)
{
    const size_t prefix = 4 + 1 + 8 + 8;
    if (storage_key.size < prefix || storage_key.data[4] != SPACE_EXPIRY) {
        return false;
    }
    *out_unix_ms = uint_at(storage_key.data + 5);
    *out_key = bytes_of(storage_key.data + prefix, storage_key.size - prefix);
    return true;
}

bool storage_key_is_field_expiry(struct bytes storage_key)
{
    const size_t prefix = 4 + 1 + 8;
    return storage_key.size >= prefix + 8 && (uint_at(storage_key.data + prefix) & OF_FIELDS) != 0;
}

struct engine_iterator *space_iterate(struct engine *engine,
                                      group_id group,
                                      enum space space,
                                      uint64_t number)
{
    Q_CHECK(space != SPACE_KEY || number < KEY_PLACE_END);
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, space);
    add_uint(&from, number, 8);
    storage_key_space(&to, group, space + 1);
    return engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from),
                                     storage_key_bytes(&to));
}

void value_header_write(struct writer *w, const struct value_header *header)
{
    const struct field_times *fields = &header->field_times;
    write_u8(w, header->type);
    write_u8(w, (header->expires_ms != 0 ? VALUE_EXPIRES : 0) |
                    (fields->due_ms != 0 ? VALUE_FIELDS_EXPIRE : 0));
    write_u64(w, header->hlc);
    if (header->expires_ms != 0) {
        write_u64(w, header->expires_ms);
    }
    if (fields->due_ms != 0) {
        write_u64(w, fields->due_ms);
        write_u64(w, fields->last_ms);
        write_u64(w, fields->key_ms);
    }
}

void value_header_append(struct buf *out, const struct value_header *header)
{
    struct writer w = writer_of(buf_reserve(out, VALUE_HEADER_SIZE_MAX), VALUE_HEADER_SIZE_MAX);
    value_header_write(&w, header);
    buf_added(out, writer_size(&w));
}

void value_header_read(struct reader *r, struct value_header *out_header)
{
    const uint16_t type_and_flags = read_u16(r);
    const uint8_t flags = (uint8_t)(type_and_flags >> 8);
    *out_header = (struct value_header){.type = (uint8_t)type_and_flags, .hlc = read_u64(r)};
    if (flags == 0) {
        return;
    }
    /* A header has only one encoding: "never expires" is expressed by a clear flag, not by the time
     * 0. */
    if ((flags & VALUE_EXPIRES) != 0) {
        out_header->expires_ms = read_u64(r);
        r->failed = r->failed || out_header->expires_ms == 0;
    }
    if ((flags & VALUE_FIELDS_EXPIRE) != 0) {
        struct field_times *fields = &out_header->field_times;
        fields->due_ms = read_u64(r);
        fields->last_ms = read_u64(r);
        fields->key_ms = read_u64(r);
        r->failed = r->failed || fields->due_ms == 0 || out_header->type != VALUE_HASH_TREE;
    }
    r->failed = r->failed || flags > (VALUE_EXPIRES | VALUE_FIELDS_EXPIRE);
}
