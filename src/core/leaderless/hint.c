#include "core/leaderless/hint.h"

#include "base/check.h"
#include "base/err.h"

static struct bytes read_plain_record(struct reader *r)
{
    const struct bytes in = read_sized(r);
    struct leaderless_record record;
    r->failed = r->failed || leaderless_record_decode(in, &record) != Q_OK || record.is_head ||
                record.is_merged;
    return in;
}

void hint_write(struct writer *w, const struct hint *hint)
{
    Q_CHECK(hint->target_count > 0 && hint->target_count <= REPLICAS_MAX);
    write_u32(w, hint->group);
    write_u64(w, hint->map_version);
    write_u8(w, (uint8_t)hint->target_count);
    for (size_t i = 0; i < hint->target_count; i++) {
        write_u32(w, hint->targets[i]);
    }
    write_sized(w, hint->record);
}

void hint_read(struct reader *r, struct hint *out_hint)
{
    struct hint hint = {.group = read_u32(r)};
    hint.map_version = read_u64(r);
    hint.target_count = read_u8(r);
    r->failed = r->failed || hint.target_count == 0 || hint.target_count > REPLICAS_MAX;
    for (size_t i = 0; i < hint.target_count && !r->failed; i++) {
        hint.targets[i] = read_u32(r);
        for (size_t k = 0; k < i; k++) {
            r->failed = r->failed || hint.targets[k] == hint.targets[i];
        }
    }
    hint.record = read_plain_record(r);
    if (!r->failed) {
        *out_hint = hint;
    }
}

void hint_batch_write(struct writer *w, const struct hint_batch *batch)
{
    write_u64(w, batch->id);
    write_u32(w, batch->group);
    write_bytes(w, batch->records);
}

void hint_batch_read(struct reader *r, struct hint_batch *out_batch)
{
    struct hint_batch batch = {.id = read_u64(r)};
    batch.group = read_u32(r);
    batch.records = bytes_of(r->at, reader_left(r));
    while (reader_left(r) > 0 && !r->failed) {
        (void)read_plain_record(r); /* Only checked here. */
    }
    if (!r->failed) {
        *out_batch = batch;
    }
}

bool hint_is_needed(struct dot dot,
                    const struct vector *applied,
                    hlc_time stable,
                    const struct holders *holders)
{
    return !vector_covers(applied, dot) && dot.hlc > stable &&
           holders_has_origin(holders, dot.origin);
}
