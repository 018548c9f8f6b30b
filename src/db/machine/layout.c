#include "db/machine/layout.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/short_bytes.h"
#include "core/cluster/eviction_policy.h"
#include "db/collection/rows.h"
#include "db/eviction/accesses.h"
#include "db/old_data/convert.h"

/* The most expired keys that machine_count_keys looks at. */
#define DUE_KEYS_MAX 10000

static void write_eviction(const struct layout *layout, struct writer *w)
{
    write_u64(w, layout->eviction_map_version);
    write_u8(w, layout->eviction_policy);
    write_u64(w, layout->live.bytes);
    write_u64(w, layout->live.counted_to);
    write_u64(w, layout->live.unmeasured_keys);
    write_u64(w, layout->live.measure_from);
    write_u8(w, layout->live.must_wrap);
    if (layout->counts_moves) {
        write_u64(w, (uint64_t)layout->live.moved);
    }
}

static void read_eviction(struct reader *r, struct layout *layout)
{
    layout->eviction_map_version = read_u64(r);
    layout->eviction_policy = read_u8(r);
    layout->live.bytes = read_u64(r);
    layout->live.counted_to = read_u64(r);
    layout->live.unmeasured_keys = read_u64(r);
    layout->live.measure_from = read_u64(r);
    const uint8_t must_wrap = read_u8(r);
    layout->live.must_wrap = must_wrap != 0;
    layout->counts_moves = reader_left(r) > 0;
    layout->live.moved = layout->counts_moves ? (int64_t)read_u64(r) : 0;
    r->failed = r->failed || must_wrap > 1 || layout->eviction_policy > EVICTION_POLICY_MAX ||
                layout->live.counted_to > KEY_PLACE_END ||
                layout->live.measure_from >= KEY_PLACE_END;
}

void layout_write(const struct layout *layout, struct writer *w)
{
    if (!layout->is_on) {
        return;
    }
    write_u64(w, layout->key_count);
    write_u64(w, layout->counted_to);
    write_u64(w, layout->last_id);
    write_u64(w, layout->garbage_rows);
    write_u64(w, layout->convert_place);
    write_u64(w, layout->taken_job);
    write_u8(w, layout->is_converting);
    const bool has_eviction = layout->eviction_map_version > 0 || layout->eviction_policy != 0;
    const bool has_later_fields =
        layout->lock_rows > 0 || layout->aborted_to > 0 || layout->memory_limit > 0 || has_eviction;
    if (layout->field_expiry_rows > 0 || layout->expiry_held_ms > 0 || has_later_fields) {
        write_u64(w, layout->field_expiry_rows);
    }
    if (layout->expiry_held_ms > 0 || has_later_fields) {
        write_u64(w, layout->expiry_held_ms);
    }
    if (has_later_fields) {
        write_u64(w, layout->lock_rows);
        write_u64(w, layout->aborted_to);
        write_u64(w, layout->forgotten_to);
    }
    if (layout->memory_limit > 0 || has_eviction) {
        write_u64(w, layout->memory_limit);
    }
    if (has_eviction) {
        write_eviction(layout, w);
    }
}

void layout_read(struct reader *r, struct layout *out_layout)
{
    *out_layout = (struct layout){.is_on = reader_left(r) > 0};
    if (!out_layout->is_on) {
        return;
    }
    out_layout->key_count = read_u64(r);
    out_layout->counted_to = read_u64(r);
    out_layout->last_id = read_u64(r);
    out_layout->garbage_rows = read_u64(r);
    out_layout->convert_place = read_u64(r);
    out_layout->taken_job = read_u64(r);
    out_layout->is_converting = read_u8(r) != 0;
    out_layout->field_expiry_rows = reader_left(r) > 0 ? read_u64(r) : 0;
    out_layout->expiry_held_ms = reader_left(r) > 0 ? read_u64(r) : 0;
    if (reader_left(r) > 0) {
        out_layout->lock_rows = read_u64(r);
        out_layout->aborted_to = read_u64(r);
        out_layout->forgotten_to = read_u64(r);
    }
    out_layout->memory_limit = reader_left(r) > 0 ? read_u64(r) : 0;
    if (reader_left(r) > 0) {
        read_eviction(r, out_layout);
    }
    r->failed = r->failed || out_layout->counted_to > KEY_PLACE_END ||
                out_layout->convert_place >= KEY_PLACE_END;
}

/* ---- walking the keys ---- */

void key_walk_begin(struct key_walk *walk, const struct machine *machine, uint64_t place)
{
    *walk = (struct key_walk){.machine = machine, .place = place};
    walk->iterator = space_iterate(machine->engine, machine->group, SPACE_KEY, place);
}

bool key_walk_next(struct key_walk *walk)
{
    const struct machine *machine = walk->machine;
    const struct engine_ops *ops = machine->engine->ops;
    while (ops->iterator_next(walk->iterator)) {
        const uint64_t before = walk->place;
        const struct bytes row = ops->iterator_key(walk->iterator);
        if (!storage_key_split(row, &walk->place, &walk->key)) {
            continue;
        }
        /* Stop only between places (positions in scan order): if keys of one place were split, the
         * next walk could restart at them forever. */
        if (walk->place != before && (walk->visits >= machine_step_limit(machine, MAINTAIN_ROWS) ||
                                      walk->bytes >= SCAN_MET_BYTES)) {
            return false;
        }
        struct bytes value = ops->iterator_value(walk->iterator);
        walk->visits++;
        walk->bytes += value.size;
        if (overlay_get(&machine->overlay, row, &value) != OVERLAY_DELETED) {
            walk->row = value;
            walk->tag = value.size > 0 ? value.data[0] : 0;
            return true;
        }
    }
    walk->place = KEY_PLACE_END;
    return false;
}

int key_walk_end(struct key_walk *walk)
{
    const struct engine_ops *ops = walk->machine->engine->ops;
    const int err = ops->iterator_error(walk->iterator);
    ops->iterator_free(walk->iterator);
    return err;
}

/* ---- counting ---- */

static int count_more(struct machine *machine)
{
    struct layout *layout = &machine->meta.layout;
    struct key_walk walk;
    key_walk_begin(&walk, machine, layout->counted_to);
    while (key_walk_next(&walk)) {
        layout->key_count++;
    }
    layout->counted_to = walk.place;
    return key_walk_end(&walk);
}

Q_NOINLINE int layout_begin(struct machine *machine)
{
    machine->meta.layout.is_on = true;
    return count_more(machine);
}

int machine_find_any_key(const struct machine *machine)
{
    struct key_walk walk;
    key_walk_begin(&walk, machine, 0);
    const bool has_key = key_walk_next(&walk);
    const int err = key_walk_end(&walk);
    return err == Q_OK && !has_key ? Q_ENOTFOUND : err;
}

bool machine_keys_are_in_place(const struct machine *machine)
{
    const struct slot_ownership *ownership = &machine->ownership;
    return migration_is_settled(ownership) ||
           (migration_is_untouched(ownership) &&
            machine->meta.layout.taken_job != migration_job(ownership));
}

/* False: too many, or the engine failed. */
static bool count_due(struct machine *machine, uint64_t *out_count)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_expiry_from(&from, machine->group, machine->meta.expiring_from_ms);
    storage_key_expiry_from(&to, machine->group, machine_expiry_ms(machine) + 1);
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(machine->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    uint64_t count = 0;
    size_t rows = 0;
    for (; rows <= DUE_KEYS_MAX && ops->iterator_next(iterator); rows++) {
        count += !storage_key_is_field_expiry(ops->iterator_key(iterator));
    }
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    machine->has_met_overdue |= rows > 0;
    *out_count = count;
    return err == Q_OK && rows <= DUE_KEYS_MAX;
}

bool machine_count_keys(struct machine *machine, uint64_t *out_keys, uint64_t *out_expiring)
{
    const struct shard_meta *meta = &machine->meta;
    uint64_t due = 0;
    if (meta->layout.counted_to < KEY_PLACE_END || !machine_keys_are_in_place(machine) ||
        (expiry_is_due(machine, meta->shard_time) && !count_due(machine, &due))) {
        return false;
    }
    *out_keys = meta->layout.key_count - due;
    *out_expiring = machine_expiring_keys(machine) - due;
    return true;
}

/* ---- the rows of keys ---- */

Q_NOINLINE static bool row_exists(struct machine *machine, struct bytes row)
{
    struct value value;
    machine_fail(machine, row_read(machine, row, &value));
    const bool exists = value.exists;
    value_release(machine, &value);
    return exists;
}

/* Whether the key's row exists. Commands read a key before they write it, so this seldom has to
 * read. */
static bool is_stored(struct machine *machine, struct bytes key, uint64_t place, struct bytes row)
{
    const struct met_key *met = &machine->met_key;
    const bool is_met = met->is_known && met->place == place && met->key.data == key.data &&
                        met->key.size == key.size;
    return is_met ? met->is_stored : row_exists(machine, row);
}

static struct bytes reserve_key(struct machine *machine, uint64_t place, struct bytes key)
{
    Q_CHECK(key.size <= STORAGE_KEY_MAX - STORAGE_KEY_PREFIX_SIZE);
    uint8_t *room = overlay_reserve(&machine->overlay, STORAGE_KEY_PREFIX_SIZE + key.size);
    return storage_key_into(room, machine->group, place, key);
}

static void put_value(struct overlay *overlay,
                      struct bytes row,
                      const struct value_header *header,
                      struct bytes contents)
{
    uint8_t head[VALUE_HEADER_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    value_header_write(&w, header);
    Q_CHECK(!w.failed);
    const size_t head_size = writer_size(&w);
    if (contents.size > OVERLAY_RECYCLED_MAX &&
        overlay_put_again(overlay, row, head_size, contents)) {
        memcpy(overlay_edit(overlay, bytes_of(contents.data - head_size, head_size)), head,
               head_size);
        return;
    }
    uint8_t *room = overlay_reserve(overlay, head_size + contents.size);
    (void)short_bytes_copy(room, bytes_of(head, head_size));
    (void)short_bytes_copy(room + head_size, contents);
    overlay_add(overlay,
                (struct engine_operation){ENGINE_PUT, row, {room, head_size + contents.size}});
}

Q_FLATTEN bool key_row_put(struct machine *machine,
                           struct bytes key,
                           const struct value_header *header,
                           struct bytes contents)
{
    struct layout *layout = &machine->meta.layout;
    const uint64_t place = machine_key_place(machine, key);
    const struct bytes row = reserve_key(machine, place, key);
    const bool is_new = layout->is_on && !is_stored(machine, key, place, row);
    layout->key_count += is_new && place < layout->counted_to;
    if (place < layout->live.counted_to) {
        const uint64_t old_expires_ms = is_new ? 0 : live_bytes_subtract(machine, key, row);
        const struct live_size size = live_size_of(key, header->type, contents);
        live_bytes_add(machine, key, place, size);
        if (machine->accesses != NULL) {
            accesses_note_write(machine, (struct placed_key){key, place}, header, old_expires_ms,
                                size.bytes);
        }
    }
    machine->met_key.is_known = false;
    if (contents.size > METER_COPY_MAX && !meter_expect(machine, 2 * contents.size)) {
        contents.size = 0; /* The command will be undone. */
    }
    put_value(&machine->overlay, row, header, contents);
    return is_new;
}

void key_row_delete(struct machine *machine, struct bytes key)
{
    struct layout *layout = &machine->meta.layout;
    const uint64_t place = machine_key_place(machine, key);
    const struct bytes row = reserve_key(machine, place, key);
    layout->key_count -= place < layout->counted_to;
    if (place < layout->live.counted_to) {
        (void)live_bytes_subtract(machine, key, row); /* The expiry time goes with the key. */
        if (machine->accesses != NULL) {
            accesses_note_delete(machine, place);
        }
    }
    machine->met_key.is_known = false;
    overlay_add(&machine->overlay, (struct engine_operation){.kind = ENGINE_DELETE, .key = row});
}

/* ---- entries ---- */

static bool may_convert(const struct machine *machine)
{
    return machine->meta.list_count > 0 && machine_keys_are_in_place(machine);
}

bool machine_needs_maintenance(const struct machine *machine)
{
    const struct layout *layout = &machine->meta.layout;
    return layout->is_on && (layout->garbage_rows > 0 || layout->counted_to < KEY_PLACE_END ||
                             live_bytes_are_behind(machine) || may_convert(machine));
}

/* machine_apply has switched the layout on, and committed the earlier entries. */
int layout_maintain(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)request;
    reply_status(reply, "OK");
    Q_MARK_IF(LAYOUT_SWEEPS, machine->meta.layout.garbage_rows > 0);
    const int err = garbage_sweep(machine, machine_step_limit(machine, MAINTAIN_ROWS));
    if (err != Q_OK) {
        return err;
    }
    if (machine->meta.layout.counted_to < KEY_PLACE_END) {
        return count_more(machine);
    }
    if (live_bytes_are_behind(machine)) {
        return live_bytes_catch_up(machine);
    }
    return may_convert(machine) ? convert_step(machine) : Q_OK;
}

static void hide_spaces(struct machine *machine, enum space first, enum space end)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, machine->group, first);
    storage_key_space(&to, machine->group, end);
    overlay_hide_range(&machine->overlay, storage_key_bytes(&from), storage_key_bytes(&to));
}

void machine_remove_all_keys(struct machine *machine)
{
    struct shard_meta *meta = &machine->meta;
    meta->layout.expiry_held_ms = 0;
    if (meta->layout.counted_to == KEY_PLACE_END && meta->layout.key_count == 0) {
        return;
    }
    hide_spaces(machine, SPACE_KEY, SPACE_ID);
    hide_spaces(machine, SPACE_EXPIRY, SPACE_END);
    if (machine->accesses != NULL) {
        accesses_note_flush(machine);
    }
    meta->list_count = 0;
    meta->expiring_count = 0;
    meta->expiring_from_ms = 0;
    const bool has_policy = meta->layout.eviction_policy != EVICTION_NONE;
    meta->layout = (struct layout){.counted_to = KEY_PLACE_END,
                                   .last_id = meta->layout.last_id,
                                   .taken_job = meta->layout.taken_job,
                                   .lock_rows = meta->layout.lock_rows,
                                   .aborted_to = meta->layout.aborted_to,
                                   .forgotten_to = meta->layout.forgotten_to,
                                   .memory_limit = meta->layout.memory_limit,
                                   .eviction_map_version = meta->layout.eviction_map_version,
                                   .live.counted_to = has_policy ? KEY_PLACE_END : 0,
                                   .eviction_policy = meta->layout.eviction_policy,
                                   .counts_moves = meta->layout.counts_moves,
                                   .is_on = true};
    machine->met_key.is_known = false;
}

int machine_flush(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)request;
    if (!machine_keys_are_in_place(machine)) {
        reply_error(reply, "TRYAGAIN",
                    "the keyspace is being resharded; this shard was not flushed");
    } else if (machine->has_locks) {
        reply_error(reply, "TRYAGAIN", "a transaction holds locks; this shard was not flushed");
    } else {
        reply_status(reply, "OK");
        machine_remove_all_keys(machine);
    }
    return Q_OK;
}

bool machine_has_flushed(const struct machine *machine)
{
    return machine->overlay.hidden[0] > machine->entry_start;
}
