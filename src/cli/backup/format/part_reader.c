#include "cli/backup/format/part_reader.h"

/* `record` is the part's first element. For compound keys and expiring hashes that is a descriptor
 * or an expiry time, which record_read has checked. */
static void begin_part(struct part_reader *reader, const struct record *record)
{
    struct record_part *part = &reader->part;
    *part = (struct record_part){.kind = reader->kind};
    if (reader->kind == RECORD_COMPOUND) {
        struct reader r = reader_of(record->value);
        part->kind = (enum record_kind)read_u8(&r);
        part->expires_ms = read_u64(&r);
    } else if (reader->kind == RECORD_EXPIRING_HASH) {
        struct reader r = reader_of(record->value);
        part->kind = RECORD_HASH;
        part->expires_ms = read_u64(&r);
    } else if (reader->kind == RECORD_STRING || reader->kind == RECORD_SIBLINGS) {
        part->kind = RECORD_STRING;
        /* Only the newest sibling gets it. */
        part->expires_ms = record->is_last ? reader->expires_ms : 0;
    }
    reader->values_due = part_has_name(part->kind) ? 2 : 1;
}

bool part_reader_take(struct part_reader *reader,
                      const struct record *record,
                      struct record_part *out_part)
{
    if (record->kind != RECORD_ELEMENT) {
        reader->kind = record->kind;
        reader->expires_ms = record->expires_ms;
        reader->values_due = 0;
        if (record->kind != RECORD_STRING) {
            return false;
        }
    }
    if (reader->values_due == 0) {
        begin_part(reader, record);
        if (reader->kind == RECORD_COMPOUND || reader->kind == RECORD_EXPIRING_HASH) {
            return false;
        }
    }
    if (--reader->values_due > 0) {
        buf_clear(&reader->name);
        buf_append(&reader->name, record->value);
        reader->part.name = buf_bytes(&reader->name);
        return false;
    }
    *out_part = reader->part;
    out_part->value = record->value;
    return true;
}

void part_reader_deinit(struct part_reader *reader)
{
    buf_deinit(&reader->name);
}
