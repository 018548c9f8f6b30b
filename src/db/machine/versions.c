#include "db/machine/versions.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "core/hlc/hlc.h"

#define VALUE_TOMBSTONE    'T'
#define GONE_SINCE_1970_MS 1
#define HEAD_MAX           (VALUE_HEADER_SIZE_MAX + 13 + LEADERLESS_STAMP_SIZE + DEPS_SIZE_MAX)

enum row_flag { ROW_HAS_TOKEN = 1, ROW_HAS_STAMP = 2, ROW_HAS_PART = 4 };

/* ---- rows ---- */

/* Returns the time of a record's row in EXPIRY, in ms; 0 = it has none. That is when a part of it
 * expires, or else the earliest time at which it may be purged. */
static uint64_t purge_ms(const struct leaderless_record *record)
{
    const struct version *version = &record->version;
    if (record->part_expires != 0) {
        return hlc_to_ms(record->part_expires) + 1;
    }
    if (!version_exists(version) || (!version->is_tombstone && version->expires == 0)) {
        return 0;
    }
    const hlc_time time = version->expires > version->dot.hlc ? version->expires : version->dot.hlc;
    return hlc_to_ms(time) + 1;
}

/* Parses the part of a row after its header. */
static int parse_row(const struct value *row,
                     struct bytes key,
                     struct leaderless_record *out_record)
{
    struct reader r = reader_of(row->contents);
    const bool is_merged = value_is_merged(row->type);
    const bool is_tombstone =
        row->type == VALUE_TOMBSTONE || (is_merged && row->expires_ms == GONE_SINCE_1970_MS);
    *out_record = (struct leaderless_record){.is_merged = is_merged};
    out_record->version.is_tombstone = is_tombstone;
    out_record->version.expires = is_tombstone ? 0 : hlc_from_ms(row->expires_ms);
    out_record->version.dot.origin = read_u32(&r);
    out_record->version.dot.hlc = row->hlc;
    const uint8_t flags = read_u8(&r);
    if ((flags & ROW_HAS_STAMP) != 0) {
        leaderless_stamp_decode(&r, &out_record->version);
    }
    out_record->part_expires = (flags & ROW_HAS_PART) != 0 ? read_u64(&r) : 0;
    if ((flags & ROW_HAS_TOKEN) != 0) {
        out_record->deps = deps_take(&r);
    }
    out_record->key = key;
    out_record->value = read_bytes(&r, reader_left(&r));
    struct crdt crdt;
    const bool is_sound = !is_merged || crdt_read(out_record->value, &crdt);
    return r.failed || row->hlc == 0 || !is_sound ? Q_ECORRUPT : Q_OK;
}

void stored_skip_head(struct reader *r)
{
    (void)read_u32(r);
    const uint8_t flags = read_u8(r);
    (void)read_bytes(r, (flags & ROW_HAS_STAMP) != 0 ? LEADERLESS_STAMP_SIZE : 0);
    (void)read_bytes(r, (flags & ROW_HAS_PART) != 0 ? 8 : 0);
    if ((flags & ROW_HAS_TOKEN) != 0) {
        (void)deps_take(r);
    }
}

int stored_read(struct machine *machine, struct bytes key, struct stored_version *out_stored)
{
    out_stored->record = (struct leaderless_record){.key = key};
    int err = value_read_stored(machine, key, &out_stored->row);
    if (err == Q_OK && out_stored->row.exists) {
        err = parse_row(&out_stored->row, key, &out_stored->record);
        if (err != Q_OK) {
            value_release(machine, &out_stored->row);
        }
    }
    return err;
}

void stored_release(struct machine *machine, struct stored_version *stored)
{
    value_release(machine, &stored->row);
}

static uint8_t tag_of(const struct leaderless_record *record)
{
    struct crdt crdt;
    struct crdt_view view;
    if (!record->is_merged) {
        return record->version.is_tombstone ? VALUE_TOMBSTONE : VALUE_STRING;
    }
    const bool is_sound = crdt_read(record->value, &crdt);
    Q_CHECK(is_sound);
    crdt_view(&crdt, 0, &view);
    return view.kind == CRDT_SET ? VALUE_SET : view.kind == CRDT_HASH ? VALUE_MAP : VALUE_CRDT;
}

void stored_write(struct machine *machine,
                  const struct leaderless_record *record,
                  const struct leaderless_record *before)
{
    const struct version *version = &record->version;
    const struct value_header header = {
        .type = tag_of(record),
        .hlc = version->dot.hlc,
        .expires_ms = version->is_tombstone ? GONE_SINCE_1970_MS : hlc_to_ms(version->expires)};
    uint8_t head[HEAD_MAX];
    struct writer w = writer_of(head, sizeof head);
    value_header_write(&w, &header);
    write_u32(&w, version->dot.origin);
    write_u8(&w, (uint8_t)((record->deps.size > 0 ? ROW_HAS_TOKEN : 0) |
                           (version->stamp.hlc != 0 ? ROW_HAS_STAMP : 0) |
                           (record->part_expires != 0 ? ROW_HAS_PART : 0)));
    if (version->stamp.hlc != 0) {
        leaderless_stamp_encode(version, &w);
    }
    if (record->part_expires != 0) {
        write_u64(&w, record->part_expires);
    }
    write_bytes(&w, record->deps);
    Q_CHECK(!w.failed);
    struct buf *row = &machine->value;
    buf_clear(row);
    buf_append(row, bytes_of(head, writer_size(&w)));
    buf_append(row, record->value);
    struct storage_key key;
    storage_key_of(&key, machine->group, record->key);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(row));
    machine->meta.list_count += record->is_merged;
    machine->meta.list_count -= before->is_merged;
    expiry_move(machine, record->key, purge_ms(before), purge_ms(record));
}

/* ---- purging ---- */

/* Deletes all rows of a key whose stored version is `before`. */
static void delete_version(struct machine *machine,
                           struct bytes key,
                           const struct leaderless_record *before)
{
    struct storage_key row;
    storage_key_of(&row, machine->group, key);
    overlay_delete(&machine->overlay, storage_key_bytes(&row));
    machine->meta.list_count -= before->is_merged;
    expiry_move(machine, key, purge_ms(before), 0);
}

/* Stores `before` with its next `part_expires`. Returns the new time of its row in EXPIRY. */
static uint64_t pass_part(struct machine *machine, const struct leaderless_record *before)
{
    struct crdt crdt = {0};
    (void)crdt_read(before->value, &crdt); /* Checked when the row was read. */
    struct leaderless_record after = *before;
    after.part_expires = crdt_next_expiry(&crdt, before->part_expires, before->version.expires);
    stored_write(machine, &after, before);
    return purge_ms(&after);
}

/* Handles a row of EXPIRY whose time is stable. Returns Q_EAGAIN if its key has yet to expire.
 * Lowers *moved_ms to the time of a row that replaces it. */
static int purge_expired_row(struct machine *machine,
                             struct bytes key,
                             uint64_t at_ms,
                             struct stored_purge *purge,
                             uint64_t *moved_ms)
{
    struct stored_version stored;
    int err = stored_read(machine, key, &stored);
    if (err != Q_OK) {
        return err;
    }
    if (purge_ms(&stored.record) != at_ms) {
        expiry_move(machine, key, at_ms, 0);
        purge->stale_count++;
    } else if (stored.record.part_expires != 0 && stored.record.part_expires <= purge->now) {
        purge->tell(purge->context, &stored.record);
        *moved_ms = min_nonzero(*moved_ms, pass_part(machine, &stored.record));
    } else if (!version_is_gone(&stored.record.version, purge->now)) {
        err = Q_EAGAIN;
    } else if (version_may_be_purged(&stored.record.version, purge->stable, false)) {
        Q_MARK(LEADERLESS_PURGED);
        delete_version(machine, key, &stored.record);
        purge->tell(purge->context, &stored.record);
    }
    stored_release(machine, &stored);
    return err;
}

int stored_purge(struct machine *machine, struct stored_purge *purge)
{
    struct shard_meta *meta = &machine->meta;
    const uint64_t stable_ms = hlc_to_ms(purge->stable);
    if (meta->expiring_count == 0 || meta->expiring_from_ms > stable_ms) {
        return Q_OK;
    }
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        space_iterate(machine->engine, machine->group, SPACE_EXPIRY, meta->expiring_from_ms);
    uint64_t next_ms = 0;
    uint64_t moved_ms = 0;
    size_t looked_at = 0;
    int err = Q_OK;
    while (err == Q_OK && next_ms == 0 && ops->iterator_next(iterator)) {
        uint64_t ms = 0;
        struct bytes key;
        if (!storage_key_expiry_split(ops->iterator_key(iterator), &ms, &key)) {
            err = Q_ECORRUPT;
        } else if (ms > stable_ms || looked_at == purge->limit) {
            next_ms = ms;
        } else {
            err = purge_expired_row(machine, key, ms, purge, &moved_ms);
            next_ms = err == Q_EAGAIN ? ms : 0;
            looked_at++;
        }
    }
    err = err == Q_OK || next_ms != 0 ? ops->iterator_error(iterator) : err;
    ops->iterator_free(iterator);
    if (err == Q_OK && meta->expiring_count > 0) {
        meta->expiring_from_ms = min_nonzero(next_ms, moved_ms);
    }
    return err == Q_OK ? machine_commit(machine) : err;
}

/* ---- walking ---- */

struct walk {
    const struct engine_ops *ops;
    struct engine_iterator *iterator;
    uint64_t place;
    struct leaderless_record record;
};

/* Parses the next key of the walk. Returns false at the end, or after an error in *out_err. */
static bool next_row(struct walk *walk, int *out_err)
{
    const struct engine_ops *ops = walk->ops;
    if (!ops->iterator_next(walk->iterator)) {
        *out_err = ops->iterator_error(walk->iterator);
        return false;
    }
    const struct value row = value_of_row(ops->iterator_value(walk->iterator));
    struct bytes key;
    if (!row.exists || !storage_key_split(ops->iterator_key(walk->iterator), &walk->place, &key)) {
        *out_err = Q_ECORRUPT;
        return false;
    }
    struct token deps;
    *out_err = parse_row(&row, key, &walk->record);
    if (*out_err == Q_OK && !deps_decode(walk->record.deps, &deps)) {
        *out_err = Q_ECORRUPT; /* A peer would refuse the whole page, again and again. */
    }
    return *out_err == Q_OK;
}

static struct walk walk_from(struct engine *engine, group_id group, uint64_t place)
{
    return (struct walk){.ops = engine->ops,
                         .iterator = space_iterate(engine, group, SPACE_KEY, place)};
}

int stored_walk(struct engine *engine,
                group_id group,
                uint64_t *place,
                size_t keys_max,
                stored_visit_fn visit,
                void *context)
{
    struct walk walk = walk_from(engine, group, *place);
    uint64_t last_place = 0;
    size_t looked_at = 0;
    bool goes_on = true;
    int err = Q_OK;
    *place = 0;
    while (next_row(&walk, &err)) {
        /* Stop only between places (positions in scan order): a cursor cannot point between keys of
         * one place. */
        if ((!goes_on || looked_at >= keys_max) && walk.place != last_place) {
            *place = walk.place;
            break;
        }
        looked_at++;
        last_place = walk.place;
        goes_on = visit(context, &walk.record) && goes_on;
    }
    engine->ops->iterator_free(walk.iterator);
    return err;
}

int stored_walk_expiring(struct machine *machine,
                         struct buf *position,
                         uint64_t from_ms,
                         uint64_t until_ms,
                         stored_visit_fn visit,
                         void *context)
{
    const struct engine_ops *ops = machine->engine->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_expiry_from(&from, machine->group, from_ms);
    storage_key_expiry_from(&to, machine->group, until_ms + 1);
    const bool resumes = bytes_compare(buf_bytes(position), storage_key_bytes(&from)) > 0;
    const struct bytes start = resumes ? buf_bytes(position) : storage_key_bytes(&from);
    if (bytes_compare(start, storage_key_bytes(&to)) >= 0) {
        return Q_OK;
    }
    struct engine_iterator *iterator =
        ops->iterator_new(machine->engine, NULL, start, storage_key_bytes(&to));
    bool goes_on = true;
    int err = Q_OK;
    while (err == Q_OK && goes_on && ops->iterator_next(iterator)) {
        uint64_t ms = 0;
        struct bytes key;
        struct stored_version stored;
        err = storage_key_expiry_split(ops->iterator_key(iterator), &ms, &key)
                  ? stored_read(machine, key, &stored)
                  : Q_ECORRUPT;
        if (err == Q_OK) {
            goes_on = visit(context, &stored.record);
            stored_release(machine, &stored);
        }
    }
    err = err == Q_OK ? ops->iterator_error(iterator) : err;
    if (err == Q_OK) {
        buf_clear(position);
        buf_append(position, goes_on ? storage_key_bytes(&to) : ops->iterator_key(iterator));
    }
    ops->iterator_free(iterator);
    return err;
}

/* Hashes only what reads can see. Some replicas have already purged what was removed from a CRDT
 * value, and others have not; and what one replica holds as a plain version may consist of CRDT
 * entries on another. */
uint64_t stored_hash_one(const struct leaderless_record *record, hlc_time now, uint64_t hash)
{
    struct crdt crdt = {0};
    struct crdt_view view = {.text = record->value, .expires = record->version.expires};
    struct dot dot = record->version.dot;
    struct crdt_entry entry;
    char number[24];
    if (record->is_merged) {
        const bool is_sound = crdt_read(record->value, &crdt); /* Checked when the row was read. */
        Q_CHECK(is_sound);
        crdt_view(&crdt, now, &view);
        dot = crdt_shown_dot(&crdt, now);
    }
    const uint64_t parts[] = {dot.hlc, dot.origin, view.expires};
    const struct bytes text = record->is_merged ? crdt_text(&view, number) : view.text;
    hash = hash_bytes_seeded(record->key, hash);
    hash = hash_bytes_seeded(bytes_of(parts, sizeof parts), hash);
    hash = hash_bytes_seeded(text, hash);
    struct reader r = reader_of(crdt.bytes);
    while (crdt_next(&r, &entry)) {
        if (crdt_is_element(&entry, now)) {
            hash = hash_bytes_seeded(entry.name, hash ^ entry.born.hlc ^ entry.kind);
            hash = hash_bytes_seeded(entry.text, hash);
        }
    }
    return hash;
}

int stored_hash(struct machine *machine, hlc_time now, uint64_t *out_hash)
{
    struct walk walk = walk_from(machine->engine, machine->group, 0);
    uint64_t hash = 1; /* The hash of no keys. */
    int err = Q_OK;
    while (next_row(&walk, &err)) {
        if (!version_is_gone(&walk.record.version, now)) {
            hash = stored_hash_one(&walk.record, now, hash);
        }
    }
    machine->engine->ops->iterator_free(walk.iterator);
    *out_hash = hash;
    return err;
}
