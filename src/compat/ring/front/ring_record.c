#include "compat/ring/front/ring_record.h"

void ring_record_append(struct buf *record, const struct ring_holding *holding)
{
    buf_append_uint(record, (uint64_t)holding->before, 8);
    buf_append_uint(record, (uint64_t)holding->time, 8);
    buf_append_uint(record, holding->is_held, 1);
    buf_append(record, holding->value);
}

struct ring_holding ring_record_read(struct bytes record)
{
    struct reader r = reader_of(record);
    struct ring_holding holding = {.before = (int64_t)read_u64(&r),
                                   .time = (int64_t)read_u64(&r),
                                   .is_held = read_u8(&r) == 1};
    holding.value = read_bytes(&r, reader_left(&r));
    return r.failed ? (struct ring_holding){0} : holding;
}

struct ring_holding ring_record_held(struct bytes common, struct bytes own)
{
    const struct ring_holding all = ring_record_read(common);
    const struct ring_holding one = ring_record_read(own);
    return own.size > 0 && one.before == all.time ? one : all;
}

bool ring_holding_is_newer(const struct ring_holding *a, const struct ring_holding *b)
{
    if (!a->is_held || !b->is_held) {
        return a->is_held;
    }
    return a->time > b->time || (a->time == b->time && bytes_compare(a->value, b->value) > 0);
}
