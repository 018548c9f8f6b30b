#include "cli/backup/restore/deadline_shift.h"

#include "base/min_max.h"

/* A time in the year 4199. No deadline is moved beyond it, so every data type still accepts the
 * result. */
#define SHIFTED_MS_MAX ((UINT64_C(1) << 46) - 1)

static uint64_t shifted(const struct deadline_shift *shift, uint64_t expires_ms)
{
    return expires_ms == 0 || expires_ms >= SHIFTED_MS_MAX
               ? expires_ms
               : expires_ms + min_u64(shift->by_ms, SHIFTED_MS_MAX - expires_ms);
}

static void shift_head(struct deadline_shift *shift, struct record *record)
{
    uint8_t head[RECORD_HEAD_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    record->expires_ms = shifted(shift, record->expires_ms);
    record_write_head(&w, record);
    shift->kind = record->kind;
    shift->digest = record_digest_head(bytes_of(head, writer_size(&w)));
    shift->values_due = 0;
}

/* The result may borrow from `room`. */
static struct bytes shift_element(struct deadline_shift *shift,
                                  struct bytes element,
                                  uint8_t room[RECORD_DESCRIPTOR_SIZE])
{
    if (shift->kind != RECORD_COMPOUND && shift->kind != RECORD_EXPIRING_HASH) {
        return element;
    }
    if (shift->values_due > 0) {
        shift->values_due--;
        return element;
    }
    struct reader r = reader_of(element);
    struct writer w = writer_of(room, RECORD_DESCRIPTOR_SIZE);
    uint8_t part_kind = RECORD_HASH;
    if (shift->kind == RECORD_COMPOUND) {
        part_kind = read_u8(&r);
        write_u8(&w, part_kind);
    }
    write_u64(&w, shifted(shift, read_u64(&r)));
    shift->values_due = part_kind == RECORD_HASH ? 2 : 1;
    return bytes_of(room, writer_size(&w));
}

int deadline_shift_visit(void *context, const struct record *record)
{
    struct deadline_shift *shift = context;
    struct record moved = *record;
    uint8_t room[RECORD_DESCRIPTOR_SIZE];
    if (record->kind == RECORD_ELEMENT) {
        moved.value = shift_element(shift, record->value, room);
    } else {
        shift_head(shift, &moved);
    }
    if (record->kind == RECORD_ELEMENT || record->kind == RECORD_STRING) {
        shift->digest = record_digest_value(shift->digest, moved.value);
    }
    moved.digest = record->is_last ? shift->digest : 0;
    return shift->visit(shift->context, &moved);
}
