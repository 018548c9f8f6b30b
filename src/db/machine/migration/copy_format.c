#include "db/machine/migration/copy_format.h"

#include "core/cluster/slot.h"
#include "db/machine/keys.h"
#include "db/machine/machine_private.h"

/* Stored in the top bit of the field `frozen`. */
#define DEFERS_EXPIRY 0x8000U

void copy_head_write(struct writer *w, const struct copy_head *head)
{
    write_u64(w, head->copy_id);
    write_u32(w, head->part);
    write_u16(w, head->from);
    write_u16(w, (uint16_t)(head->frozen | (head->defers_expiry ? DEFERS_EXPIRY : 0)));
    if (head->expiry_held_ms != 0) {
        write_u64(w, head->expiry_held_ms);
    }
}

bool copy_head_read(struct bytes in, struct copy_head *out_head)
{
    struct reader r = reader_of(in);
    out_head->copy_id = read_u64(&r);
    out_head->part = read_u32(&r);
    out_head->from = read_u16(&r);
    const uint16_t frozen = read_u16(&r);
    out_head->frozen = (uint16_t)(frozen & ~DEFERS_EXPIRY);
    out_head->defers_expiry = (frozen & DEFERS_EXPIRY) != 0;
    out_head->expiry_held_ms = reader_left(&r) > 0 ? read_u64(&r) : 0;
    return reader_is_done(&r) && out_head->copy_id != 0 && out_head->from < SLOT_COUNT &&
           out_head->frozen <= SLOT_COUNT;
}

void copy_record_append(struct buf *out, const struct copy_record *record)
{
    buf_append_uint(out, record->kind, 1);
    buf_append_uint(out, record->collection, 4);
    buf_append_sized(out, record->name);
    buf_append_sized(out, record->value);
}

static bool is_valid_key(const struct copy_record *record)
{
    const struct value value = value_of_row(record->value);
    return (value.exists || record->value.size == 0) && record->name.size <= KEY_SIZE_MAX &&
           (record->collection == 0 || value_is_tree(value.type));
}

static bool is_valid(const struct copy_record *record)
{
    const struct bytes name = record->name;
    switch (record->kind) {
    case COPY_KEY: return is_valid_key(record);
    case COPY_PAGE: return record->collection != 0 && name.size == sizeof(uint64_t);
    case COPY_DROP: return record->collection != 0;
    case COPY_GARBAGE: return record->collection != 0 && record->value.size % sizeof(uint64_t) == 0;
    case COPY_ROW:
        return name.size > 0 && (name.data[0] == SPACE_ELEMENT || name.data[0] == SPACE_ID);
    }
    return false;
}

bool copy_record_read(struct reader *r, struct copy_record *out_record)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_record->kind = (enum copy_record_kind)read_u8(r);
    out_record->collection = read_u32(r);
    out_record->name = read_sized(r);
    out_record->value = read_sized(r);
    r->failed = r->failed || !is_valid(out_record);
    return !r->failed;
}
