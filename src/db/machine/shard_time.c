#include "db/machine/shard_time.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "core/hlc/hlc.h"
#include "db/machine/machine_private.h"

#define ROW_NAME     "clock"
#define ROW_SIZE_MAX (5 * 8 + ID_RANGES_SIZE_MAX)

uint64_t shard_time_at(const struct shard_time *time, hlc_time stamp)
{
    const uint64_t stamp_ms = hlc_to_ms(stamp);
    return stamp_ms > time->floor_ms + time->offset_ms ? stamp_ms - time->offset_ms
                                                       : time->floor_ms;
}

hlc_time shard_time_stamp(const struct shard_time *time, uint64_t ms)
{
    return hlc_from_ms(ms + time->offset_ms);
}

bool shard_time_has_expired_keys(const struct machine *machine)
{
    return expiry_is_due(machine, machine->meta.shard_time);
}

bool shard_time_may_rewind(const struct machine *machine)
{
    return !shard_time_has_expired_keys(machine) &&
           machine->ownership.passed == machine->ownership.frozen;
}

/* ---- evicted request ids ---- */

bool shard_time_has_evicted(const struct machine *machine, uint64_t id_ms)
{
    return id_ms <= machine->meta.id_evicted_ms &&
           (!machine->time.is_stored || id_ranges_have(&machine->time.evicted, id_ms));
}

void shard_time_note_evicted(struct machine *machine, struct id_range range)
{
    if (range.to_ms > machine->meta.id_evicted_ms) {
        machine->meta.id_evicted_ms = range.to_ms;
    }
    if (machine->time.is_stored) {
        id_ranges_add(&machine->time.evicted, range, machine_ms(machine));
        machine->time.has_changed = true;
    }
}

void shard_time_begin(struct machine *machine)
{
    struct shard_time *time = &machine->time;
    if (time->is_stored) {
        return;
    }
    time->is_stored = true;
    time->id_scan_ms = machine->meta.id_evicted_ms;
    shard_time_note_evicted(machine, (struct id_range){0, machine->meta.id_evicted_ms});
}

/* ---- the entry ---- */

static void raise_offset(struct machine *machine, uint64_t offset_ms, uint64_t floor_ms)
{
    struct shard_time *time = &machine->time;
    time->offset_ms = offset_ms > time->offset_ms ? offset_ms : time->offset_ms;
    time->floor_ms = floor_ms;
    time->has_changed = true;
    Q_CHECK(machine_ms(machine) == floor_ms);
}

int shard_time_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    const uint64_t now_ms = machine_ms(machine);
    const uint64_t to_ms = (uint64_t)request->a;
    const uint64_t offset_ms = (uint64_t)request->b;
    shard_time_begin(machine);
    if (offset_ms > machine->time.offset_ms && offset_ms <= HLC_MS_MAX) {
        Q_MARK(CLOCK_OFFSET_TAKEN);
        raise_offset(machine, offset_ms, now_ms);
    }
    if (to_ms > 0 && to_ms < now_ms && shard_time_may_rewind(machine)) {
        Q_MARK(CLOCK_REWOUND);
        const uint64_t stamp_ms = hlc_to_ms(machine->meta.shard_time);
        raise_offset(machine, stamp_ms > to_ms ? stamp_ms - to_ms : 0, to_ms);
        machine->time.rewound_by_ms = now_ms - to_ms;
        machine->time.rewound_to_ms = to_ms;
    }
    reply_status(reply, "OK");
    return Q_OK;
}

/* ---- stored ---- */

int shard_time_load(struct machine *machine)
{
    struct storage_key key;
    storage_key_named(&key, machine->group, ROW_NAME);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    struct reader r = reader_of(value.bytes);
    struct shard_time *time = &machine->time;
    time->offset_ms = read_u64(&r);
    time->floor_ms = read_u64(&r);
    time->rewound_by_ms = read_u64(&r);
    time->rewound_to_ms = read_u64(&r);
    time->id_scan_ms = read_u64(&r);
    id_ranges_read(&r, &time->evicted);
    time->is_stored = true;
    const bool is_sound =
        reader_is_done(&r) && time->offset_ms <= HLC_MS_MAX && time->floor_ms <= HLC_MS_MAX;
    engine_value_release(machine->engine, &value);
    return is_sound ? Q_OK : Q_ECORRUPT;
}

void shard_time_store(struct machine *machine)
{
    struct shard_time *time = &machine->time;
    if (!time->has_changed) {
        return;
    }
    uint8_t row[ROW_SIZE_MAX];
    struct writer w = writer_of(row, sizeof row);
    write_u64(&w, time->offset_ms);
    write_u64(&w, time->floor_ms);
    write_u64(&w, time->rewound_by_ms);
    write_u64(&w, time->rewound_to_ms);
    write_u64(&w, time->id_scan_ms);
    id_ranges_write(&w, &time->evicted);
    Q_CHECK(!w.failed && time->is_stored);
    struct storage_key key;
    storage_key_named(&key, machine->group, ROW_NAME);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(row, writer_size(&w)));
    time->has_changed = false;
}
