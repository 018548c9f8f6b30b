#include "db/machine/migration/staging.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/collection/rows.h"
#include "db/machine/migration/copy_format.h"

/* The collection ids that a copy reserves: one for each value of copy_record.collection. */
#define RESERVED_IDS (UINT64_C(1) << 32)
/* An entry discards this many times the rows of a MAINTAIN entry. */
#define DISCARD_FACTOR 8
#define STAGE_SIZE_MAX 62
/* Used instead of a source's index for the empty row of staging_note_resumed. */
#define RESUMED_ROW UINT16_MAX

/* The stored state of an unfinished copy. */
struct stage {
    uint64_t job;     /* The reshard's number; 0 = there is no copy. */
    uint64_t copy_id; /* 0 = the copy is being discarded. */
    uint64_t base_id; /* The copy's collection ids are above this; 0 = none are reserved. */
    /* Where discarding continues: no staged key is below the scan position `place`, and no staged
     * page below (page_id, page_number). */
    uint64_t place;
    uint64_t page_id;
    uint64_t page_number;
    uint32_t part_count;
    uint16_t end; /* All staged keys are in slots below this one. */
    /* With copy_head.defers_expiry, the earliest expiry of a staged key or field; 0 = none. */
    uint64_t expiring_from_ms;
};

static struct stage load_stage(struct machine *machine, uint16_t source)
{
    struct storage_key key;
    storage_key_stage(&key, machine->group, source);
    struct value row;
    machine_fail(machine, row_read(machine, storage_key_bytes(&key), &row));
    struct stage stage = {0};
    if (row.exists) {
        struct reader r = reader_of(row.contents);
        stage.job = read_u64(&r);
        stage.copy_id = read_u64(&r);
        stage.base_id = read_u64(&r);
        stage.place = read_u64(&r);
        stage.page_id = read_u64(&r);
        stage.page_number = read_u64(&r);
        stage.part_count = read_u32(&r);
        stage.end = read_u16(&r);
        stage.expiring_from_ms = reader_left(&r) > 0 ? read_u64(&r) : 0;
        machine_fail(machine, reader_is_done(&r) ? Q_OK : Q_ECORRUPT);
    }
    value_release(machine, &row);
    return stage.job == migration_job(&machine->ownership) ? stage : (struct stage){0};
}

static void store_stage(struct machine *machine, uint16_t source, const struct stage *stage)
{
    struct storage_key key;
    storage_key_stage(&key, machine->group, source);
    if (stage->job == 0) {
        overlay_delete(&machine->overlay, storage_key_bytes(&key));
        return;
    }
    uint8_t row[STAGE_SIZE_MAX];
    struct writer w = writer_of(row, sizeof row);
    write_u64(&w, stage->job);
    write_u64(&w, stage->copy_id);
    write_u64(&w, stage->base_id);
    write_u64(&w, stage->place);
    write_u64(&w, stage->page_id);
    write_u64(&w, stage->page_number);
    write_u32(&w, stage->part_count);
    write_u16(&w, stage->end);
    if (stage->expiring_from_ms != 0) {
        write_u64(&w, stage->expiring_from_ms);
    }
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(row, writer_size(&w)));
}

/* ---- records ---- */

/* The pages of a staged collection may not form a tree yet, so they are not freed with its key. */
static void put_key(struct machine *machine,
                    const struct stage *stage,
                    const struct copy_record *record)
{
    struct reader r = reader_of(record->value);
    struct value_header header = {0};
    if (record->value.size > 0) {
        value_header_read(&r, &header);
    }
    struct value old;
    machine_fail(machine, value_read_stored(machine, record->name, &old));
    const bool has_staged_pages = value_is_tree(old.type) && stage->base_id != 0 &&
                                  collection_id(old.contents) - stage->base_id < RESERVED_IDS;
    if (old.exists && !has_staged_pages) {
        machine_fail(machine, key_free_elements(machine, record->name, &old));
    }
    machine->meta.list_count += value_has_elements(header.type);
    expiry_move(machine, record->name, old.expires_ms, header.expires_ms);
    field_expiry_move(machine, record->name, old.field_times.due_ms, header.field_times.due_ms);
    struct bytes contents = read_bytes(&r, reader_left(&r));
    if (record->collection != 0) {
        buf_clear(&machine->value);
        collection_change_id(contents, stage->base_id + record->collection, &machine->value);
        contents = buf_bytes(&machine->value);
    }
    if (record->value.size > 0) {
        (void)key_row_put(machine, record->name, &header, contents); /* Raises no event. */
    } else if (old.exists) {
        key_row_delete(machine, record->name);
    }
    value_release(machine, &old);
}

static void put_page(struct machine *machine, uint64_t id, const struct copy_record *record)
{
    struct reader r = reader_of(record->name);
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    const struct bytes key = storage_key_page(room, machine->group, id, read_u64(&r));
    if (record->value.size > 0) {
        overlay_put(&machine->overlay, key, record->value);
    } else {
        overlay_delete(&machine->overlay, key);
    }
}

static void drop_pages(struct machine *machine, uint64_t id)
{
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    overlay_delete_range(&machine->overlay, storage_key_page(rooms[0], machine->group, id, 0),
                         storage_key_page(rooms[1], machine->group, id + 1, 0));
}

static void note_expiry(struct stage *stage, struct bytes row)
{
    const struct value value = value_of_row(row);
    stage->expiring_from_ms = min_nonzero(stage->expiring_from_ms,
                                          min_nonzero(value.expires_ms, value.field_times.due_ms));
}

static int apply_records(struct machine *machine,
                         struct stage *stage,
                         struct bytes records,
                         bool defers_expiry)
{
    struct reader r = reader_of(records);
    struct copy_record record;
    int err = Q_OK;
    while (err == Q_OK && copy_record_read(&r, &record)) {
        const uint64_t id = stage->base_id + record.collection;
        if (defers_expiry && record.kind == COPY_KEY && record.value.size > 0) {
            note_expiry(stage, record.value);
        }
        switch (record.kind) {
        case COPY_KEY: put_key(machine, stage, &record); break;
        case COPY_PAGE: put_page(machine, id, &record); break;
        case COPY_DROP: drop_pages(machine, id); break;
        case COPY_GARBAGE: garbage_add(machine, id, record.value); break;
        case COPY_ROW: err = migration_take_row(machine, record.name, record.value); break;
        }
    }
    return r.failed || err == Q_EPROTO ? Q_ECORRUPT : err;
}

/* ---- discarding; the engine holds the rows of all earlier entries ---- */

static bool discard_keys(struct machine *machine, uint16_t source, struct stage *stage)
{
    const struct slot_ownership *ownership = &machine->ownership;
    const uint64_t end = (uint64_t)stage->end << KEY_PLACE_HASH_BITS;
    for (size_t i = 0; i < DISCARD_FACTOR && stage->place < end; i++) {
        struct key_walk walk;
        key_walk_begin(&walk, machine, stage->place);
        while (key_walk_next(&walk) && walk.place < end) {
            if (placement_index_of_key(&ownership->tables->before, walk.key) == source &&
                !slot_ownership_has(ownership, walk.key)) {
                put_key(machine, stage,
                        &(struct copy_record){
                            .kind = COPY_KEY, .name = walk.key, .value = bytes_of_text("")});
            }
        }
        stage->place = walk.place < end ? walk.place : end;
        machine_fail(machine, key_walk_end(&walk));
    }
    return stage->place >= end;
}

/* Deletes the staged pages one by one: the stack of pages to delete may refer to them, and its
 * reads would not see a range deletion. */
static bool discard_pages(struct machine *machine, struct stage *stage)
{
    if (stage->base_id == 0) {
        return true;
    }
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(
        machine->engine, NULL,
        storage_key_page(rooms[0], machine->group, stage->page_id, stage->page_number),
        storage_key_page(rooms[1], machine->group, stage->base_id + RESERVED_IDS, 0));
    size_t left = DISCARD_FACTOR * machine_step_limit(machine, MAINTAIN_ROWS);
    size_t size = 0;
    for (; left > 0 && size < SCAN_MET_BYTES && ops->iterator_next(iterator); left--) {
        const struct bytes key = ops->iterator_key(iterator);
        /* Always a page. */
        (void)storage_key_page_split(key, &stage->page_id, &stage->page_number);
        overlay_delete(&machine->overlay, key);
        size += ops->iterator_value(iterator).size;
    }
    machine_fail(machine, ops->iterator_error(iterator));
    ops->iterator_free(iterator);
    return left > 0 && size < SCAN_MET_BYTES;
}

/* Discards some of a staged copy. Returns true when nothing of it is left. */
static bool discard_stage(struct machine *machine, uint16_t source, struct stage *stage)
{
    Q_MARK_IF(STAGED_COPY_DISCARDED, stage->copy_id != 0);
    stage->copy_id = 0;
    const bool is_done = discard_keys(machine, source, stage) && discard_pages(machine, stage);
    stage->job = is_done ? 0 : stage->job;
    store_stage(machine, source, stage);
    return is_done;
}

bool staging_is_open(struct machine *machine, uint16_t source)
{
    return load_stage(machine, source).job != 0;
}

void staging_keep_frozen(struct machine *machine)
{
    const struct slot_ownership *ownership = &machine->ownership;
    store_stage(machine, ownership->index, &(struct stage){.job = migration_job(ownership)});
}

enum deferral staging_deferral(struct machine *machine,
                               struct deferral_cache *cache,
                               struct bytes key)
{
    const struct slot_ownership *ownership = &machine->ownership;
    if (slot_ownership_may_change(machine, key) || slot_ownership_has_gone(ownership, key)) {
        return DEFERRAL_NONE;
    }
    const uint16_t source = (uint16_t)placement_index_of_key(&ownership->tables->before, key);
    const bool is_frozen = source == ownership->index;
    const uint64_t bit = UINT64_C(1) << source % 64;
    if ((cache->is_read[source / 64] & bit) == 0) {
        const struct stage stage = load_stage(machine, source);
        const bool defers = is_frozen ? stage.job != 0 : stage.expiring_from_ms != 0;
        cache->is_read[source / 64] |= bit;
        cache->defers[source / 64] |= defers ? bit : 0;
    }
    if ((cache->defers[source / 64] & bit) == 0) {
        return DEFERRAL_NONE;
    }
    return is_frozen ? DEFERRAL_FROZEN : DEFERRAL_STAGED;
}

bool staging_defers_any_expiry(struct machine *machine)
{
    const struct migration_tables *tables = machine->ownership.tables;
    for (uint16_t source = 0; tables != NULL && source < tables->before.shard_count; source++) {
        if (load_stage(machine, source).expiring_from_ms != 0) {
            return true;
        }
    }
    return false;
}

/* Deletes the row of staging_note_resumed, and returns whether it existed. */
static bool take_resumed(struct machine *machine)
{
    struct storage_key key;
    storage_key_stage(&key, machine->group, RESUMED_ROW);
    struct value row;
    machine_fail(machine, row_read(machine, storage_key_bytes(&key), &row));
    const bool exists = row.exists;
    value_release(machine, &row);
    if (exists) {
        overlay_delete(&machine->overlay, storage_key_bytes(&key));
    }
    return exists;
}

bool staging_discard_all(struct machine *machine)
{
    for (uint16_t source = 0; source < machine->ownership.tables->before.shard_count; source++) {
        struct stage stage = load_stage(machine, source);
        if (stage.job != 0 && !discard_stage(machine, source, &stage)) {
            return false;
        }
    }
    (void)take_resumed(machine); /* No part can follow. */
    return true;
}

/* ---- Q.HOLDEXPIRY ---- */

void staging_note_resumed(struct machine *machine)
{
    if (migration_is_untouched(&machine->ownership)) {
        struct storage_key key;
        storage_key_stage(&key, machine->group, RESUMED_ROW);
        overlay_put(&machine->overlay, storage_key_bytes(&key), (struct bytes){0});
    }
}

/* A *hold* (Q.HOLDEXPIRY) stops expiry at some time. A shard with a later hold than the source
 * would purge the source's held keys, so it adopts the source's time. Returns false if it has to
 * finish a purge first, or its own expired keys would reappear. */
static bool lower_hold(struct machine *machine, uint64_t source_held_ms)
{
    uint64_t *held_ms = &machine->meta.layout.expiry_held_ms;
    if (source_held_ms == 0 || *held_ms <= source_held_ms) {
        return true;
    }
    if (expiry_is_due(machine, machine->meta.shard_time)) {
        return false;
    }
    *held_ms = source_held_ms;
    return true;
}

/* A new shard inherits the source's hold with its first slots. */
static void inherit_hold(struct machine *machine, uint64_t source_held_ms)
{
    const struct slot_ownership *ownership = &machine->ownership;
    uint64_t *held_ms = &machine->meta.layout.expiry_held_ms;
    const bool is_new = ownership->index >= ownership->tables->before.shard_count &&
                        migration_is_untouched(ownership);
    if (is_new && !take_resumed(machine)) {
        *held_ms = min_nonzero(*held_ms, source_held_ms);
    }
}

/* ---- parts ---- */

/* Replaces the stage by that of a new copy, unless more of the old one has to be discarded. */
static void begin_stage(struct machine *machine,
                        uint16_t source,
                        const struct copy_head *head,
                        struct stage *stage)
{
    struct layout *layout = &machine->meta.layout;
    const struct stage empty = {.job = migration_job(&machine->ownership),
                                .place = (uint64_t)head->from << KEY_PLACE_HASH_BITS};
    layout->is_on = true;
    layout->taken_job = empty.job;
    if (stage->job == 0) {
        *stage = empty;
    }
    stage->end = head->frozen > stage->end ? head->frozen : stage->end;
    if (discard_stage(machine, source, stage)) {
        *stage = empty;
        stage->copy_id = head->copy_id;
        stage->base_id = layout->last_id + 1;
        stage->page_id = stage->base_id;
        layout->last_id += RESERVED_IDS;
    }
}

int staging_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct migration_head head;
    struct copy_head copy;
    if (request->arg_count < 4 || !copy_head_read(request->args[2], &copy)) {
        reply_error(reply, "ERR", "this part of a slot copy is malformed");
        return Q_OK;
    }
    if (!migration_admits_part(machine, request, &head, reply)) {
        return Q_OK;
    }
    const uint16_t received = machine->ownership.received[head.giver];
    if (copy.from < received) {
        reply_integer(reply, -(int64_t)received);
        return Q_OK;
    }
    struct stage stage = load_stage(machine, head.giver);
    const bool is_ready = lower_hold(machine, copy.expiry_held_ms);
    if (is_ready && stage.copy_id != copy.copy_id && copy.part == 0) {
        begin_stage(machine, head.giver, &copy, &stage);
    }
    if (!is_ready || stage.copy_id != copy.copy_id || stage.part_count != copy.part) {
        reply_integer(reply, stage.copy_id == copy.copy_id ? stage.part_count : 0);
        return Q_OK;
    }
    migration_take_evicted(machine, &head);
    if (head.is_last) {
        inherit_hold(machine, copy.expiry_held_ms);
    }
    const int err = apply_records(machine, &stage, request->args[3], copy.defers_expiry);
    stage.end = head.end > stage.end ? head.end : stage.end;
    reply_integer(reply, ++stage.part_count);
    if (head.is_last) {
        migration_take_slots(machine, &head);
        if (machine->meta.expiring_count > 0) {
            machine->meta.expiring_from_ms =
                min_nonzero(machine->meta.expiring_from_ms, stage.expiring_from_ms);
        }
        stage.job = 0;
    }
    store_stage(machine, head.giver, &stage);
    return err;
}
