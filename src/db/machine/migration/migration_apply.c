/* Applies the log entries of slot migration, which change the keys that a shard owns.
 * slot_ownership.h has the design.
 *
 * The *giver* is the source shard and the *taker* the target. The giver's slots below `passed` have
 * migrated, and those from there up to `frozen` are being copied and cannot be changed.
 */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "core/hlc/hlc.h"
#include "db/collection/rows.h"
#include "db/cross_shard/locks.h"
#include "db/machine/migration/copy_format.h"
#include "db/machine/migration/staging.h"
#include "db/transaction.h"

/* Limits for one entry that deletes migrated keys: keys deleted, keys visited, and bytes
 * visited. */
#define CLEAN_MAX        1024
#define CLEAN_VISITS_MAX ((size_t)8192)
#define CLEAN_SIZE_MAX   ((size_t)1024 * 1024)

/* ---- the stored row ---- */

int slot_ownership_load(struct machine *machine)
{
    struct storage_key key;
    storage_key_ownership(&key, machine->group);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    struct reader r = reader_of(value.bytes);
    struct slot_ownership loaded = {.index = read_u16(&r), .passed = read_u16(&r)};
    loaded.frozen = read_u16(&r);
    loaded.cleaned = read_u64(&r);
    const struct bytes plan = read_sized(&r);
    loaded.tables = r.failed ? NULL : migration_tables_take(machine->tables, plan);
    const size_t shards = loaded.tables != NULL ? loaded.tables->before.shard_count : 0;
    loaded.received = heap_alloc((shards + 1) * sizeof *loaded.received);
    const size_t count = read_u16(&r);
    for (size_t i = 0; i < count && !r.failed; i++) {
        const uint16_t giver = read_u16(&r);
        const uint16_t end = read_u16(&r);
        r.failed = r.failed || giver >= shards;
        if (!r.failed) {
            loaded.received[giver] = end;
        }
    }
    const bool is_sound = reader_is_done(&r) && loaded.tables != NULL;
    engine_value_release(machine->engine, &value);
    if (!is_sound) {
        slot_ownership_deinit(&loaded);
        return Q_ECORRUPT;
    }
    machine->ownership = loaded;
    return Q_OK;
}

static void store_ownership(struct machine *machine)
{
    const struct slot_ownership *ownership = &machine->ownership;
    struct buf *row = &machine->value;
    buf_clear(row);
    buf_append_uint(row, ownership->index, 2);
    buf_append_uint(row, ownership->passed, 2);
    buf_append_uint(row, ownership->frozen, 2);
    buf_append_uint(row, ownership->cleaned, 8);
    const struct bytes plan = buf_bytes(&ownership->tables->plan);
    buf_append_sized(row, plan);
    const size_t shards = ownership->tables->before.shard_count;
    size_t count = 0;
    for (size_t i = 0; i < shards; i++) {
        count += ownership->received[i] > 0;
    }
    buf_append_uint(row, count, 2);
    for (size_t i = 0; i < shards; i++) {
        if (ownership->received[i] > 0) {
            buf_append_uint(row, i, 2);
            buf_append_uint(row, ownership->received[i], 2);
        }
    }
    struct storage_key key;
    storage_key_ownership(&key, machine->group);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(row));
}

/* ---- which requests the shard may serve ---- */

/* Whether this shard owns the key, and is not migrating it to another shard. */
static bool key_is_usable(void *context, struct bytes key)
{
    const struct slot_ownership *ownership = context;
    const struct migration_tables *tables = ownership->tables;
    const bool is_on_its_way = slot_of_key(key) < ownership->frozen &&
                               placement_index_of_key(&tables->before, key) == ownership->index &&
                               placement_index_of_key(&tables->after, key) != ownership->index;
    return slot_ownership_has(ownership, key) && !is_on_its_way;
}

bool slot_ownership_may_change(const struct machine *machine, struct bytes key)
{
    struct slot_ownership ownership = machine->ownership;
    return ownership.tables == NULL || key_is_usable(&ownership, key);
}

/* A request for a whole slot is checked only if the placement keeps each slot in one shard. */
static bool slot_is_usable(const struct slot_ownership *ownership, uint64_t slot)
{
    return !ownership->tables->has_whole_slots || slot >= SLOT_COUNT ||
           slot_ownership_run_end(ownership, (uint16_t)slot) > slot;
}

static bool is_usable(const struct machine *machine, const struct request *request)
{
    struct slot_ownership ownership = machine->ownership;
    if (request->op == OP_SCAN) {
        return slot_is_usable(&ownership, (uint64_t)request->a >> KEY_PLACE_HASH_BITS);
    }
    if (request->op == OP_SLOT_COUNT || request->op == OP_SLOT_KEYS) {
        return slot_is_usable(&ownership, (uint64_t)request->a);
    }
    return request_all_keys(request, machine->args + request->arg_count,
                            REQUEST_ARGS_MAX - request->arg_count, key_is_usable, &ownership);
}

bool machine_has_keys(const struct machine *machine,
                      const struct request *request,
                      struct buf *reply)
{
    if (machine->ownership.tables == NULL || is_usable(machine, request)) {
        return true;
    }
    Q_MARK(MIGRATION_REDIRECTS);
    reply_redirect(reply, (struct reply_redirect){.job = migration_job(&machine->ownership),
                                                  .passed = machine->ownership.passed});
    return false;
}

/* ---- entries ---- */

/* Joins the reshard with this plan, unless the shard has already. Returns false, after replying, if
 * it cannot: the previous reshard is not over here, or the plan is older than the known one. */
static bool take_part(struct machine *machine, struct bytes plan, uint16_t index, struct buf *reply)
{
    struct slot_ownership *ownership = &machine->ownership;
    struct reader r = reader_of(plan);
    const uint64_t job = read_u64(&r);
    if (job != 0 && job == migration_job(ownership)) {
        return true;
    }
    struct migration_tables *tables =
        job > migration_job(ownership) ? migration_tables_take(machine->tables, plan) : NULL;
    if (tables == NULL || (!migration_is_done(ownership) && !migration_is_untouched(ownership)) ||
        (index >= tables->before.shard_count && index >= tables->after.shard_count)) {
        migration_tables_release(tables);
        reply_error(reply, "STALE", "this is no part of the reshard that is known here");
        return false;
    }
    slot_ownership_deinit(ownership);
    ownership->tables = tables;
    ownership->index = index;
    machine->meta.layout.live.moved = 0;
    ownership->received = heap_alloc(tables->before.shard_count * sizeof *ownership->received);
    store_ownership(machine);
    return true;
}

/* As value_read_stored for the iterator's row, without a second read of the engine. */
static int read_walked(struct machine *machine,
                       const struct engine_iterator *iterator,
                       struct bytes key,
                       struct value *out_value)
{
    const struct engine_ops *ops = machine->engine->ops;
    *out_value = value_of_row(ops->iterator_value(iterator));
    struct bytes newer;
    const bool is_current =
        out_value->exists &&
        overlay_get(&machine->overlay, ops->iterator_key(iterator), &newer) == OVERLAY_UNKNOWN;
    return is_current ? Q_OK : value_read_stored(machine, key, out_value);
}

/* Deletes keys that have migrated away, from `cleaned` on. The engine holds the rows of all earlier
 * entries (machine_apply). Entries from before cluster version 4 have no limit on bytes, and must
 * keep behaving so. */
static int delete_moved_keys(struct machine *machine, int64_t flags)
{
    const bool is_bounded = (flags & MIGRATION_BOUNDED) != 0;
    const unsigned halvings = clean_halvings_of(flags);
    struct slot_ownership *ownership = &machine->ownership;
    const uint64_t end = (uint64_t)ownership->passed << KEY_PLACE_HASH_BITS;
    if (is_bounded && ownership->cleaned < end) {
        const uint16_t slot = (uint16_t)(ownership->cleaned >> KEY_PLACE_HASH_BITS);
        const uint64_t next = (uint64_t)slot_ownership_next_leaving(ownership, slot)
                              << KEY_PLACE_HASH_BITS;
        if (next > ownership->cleaned) {
            ownership->cleaned = next < end ? next : end;
        }
    }
    if (ownership->cleaned >= end) {
        return Q_OK;
    }
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        space_iterate(machine->engine, machine->group, SPACE_KEY, ownership->cleaned);
    const size_t most = machine_step_limit(machine, CLEAN_MAX >> halvings);
    size_t removed = 0;
    size_t size = 0;
    size_t visited = 0;
    uint64_t place = 0;
    uint64_t last_place = KEY_PLACE_END;
    int err = Q_OK;
    ownership->cleaned = end;
    while (err == Q_OK && ops->iterator_next(iterator)) {
        struct bytes key;
        const bool is_key = storage_key_split(ops->iterator_key(iterator), &place, &key);
        if (!is_key || place >= end) {
            break;
        }
        /* Stop only between places (positions in scan order): if keys of one place were split, the
         * next entry could restart at them forever. */
        if ((removed >= most || visited >= CLEAN_VISITS_MAX >> halvings ||
             size >= CLEAN_SIZE_MAX >> halvings) &&
            place != last_place) {
            Q_MARK(MIGRATION_CLEANS_LATER);
            ownership->cleaned = place;
            break;
        }
        visited++;
        size += is_bounded ? ops->iterator_value(iterator).size : 0;
        last_place = place;
        if (!slot_ownership_has_gone(ownership, key)) {
            continue;
        }
        struct value value;
        err = read_walked(machine, iterator, key, &value);
        if (err == Q_OK && value.exists) {
            err = key_remove(machine, key, &value);
            removed++;
        }
        value_release(machine, &value);
    }
    err = err == Q_OK ? ops->iterator_error(iterator) : err;
    ops->iterator_free(iterator);
    return err;
}

int migration_clean(struct machine *machine, const struct request *request, struct buf *reply)
{
    reply_status(reply, "OK");
    if (machine->ownership.tables == NULL) {
        return Q_OK;
    }
    const int err = delete_moved_keys(machine, request->b | MIGRATION_BOUNDED);
    store_ownership(machine);
    return err;
}

int migration_advance(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct slot_ownership *ownership = &machine->ownership;
    const uint64_t passed = (uint64_t)request->b & 0xffff;
    const uint64_t frozen = (uint64_t)request->b >> 16 & 0xffff;
    const bool settles = (request->b & MIGRATION_SETTLE) != 0;
    if (request->arg_count != 1 || passed > frozen || frozen > SLOT_COUNT || request->a < 0 ||
        request->a >= CLUSTER_SHARDS_MAX) {
        reply_error(reply, "ERR", "malformed slot migration request");
        return Q_OK;
    }
    if (!take_part(machine, request->args[0], (uint16_t)request->a, reply)) {
        return Q_OK;
    }
    if (ownership->frozen == 0 && frozen > 0 && !settles) {
        /* Nothing is frozen until all request ids can be found by slot: the leader asks again. */
        bool is_unpacked = false;
        const int err = id_store_unpack(machine, &is_unpacked);
        if (err != Q_OK || !is_unpacked) {
            reply_status(reply, "OK");
            return err;
        }
    }
    if (settles && !staging_discard_all(machine)) {
        reply_status(reply, "OK"); /* The leader asks again. */
        return Q_OK;
    }
    /* An earlier leader may have gone further already. */
    ownership->passed = passed > ownership->passed ? (uint16_t)passed : ownership->passed;
    ownership->frozen = frozen > ownership->frozen ? (uint16_t)frozen : ownership->frozen;
    if ((request->b & MIGRATION_KEEPS_FROZEN) != 0 && ownership->frozen > ownership->passed) {
        staging_keep_frozen(machine);
    }
    for (size_t i = 0; settles && i < ownership->tables->before.shard_count; i++) {
        ownership->received[i] = SLOT_COUNT;
    }
    const int err = delete_moved_keys(machine, request->b);
    store_ownership(machine);
    reply_status(reply, "OK");
    return err;
}

/* Stores a migrated key that is a collection. Collection ids are local to a shard, so it gets a new
 * id, or the one from an earlier try. */
static void take_tree(struct machine *machine,
                      struct bytes key,
                      const struct value_header *header,
                      struct bytes contents,
                      const struct value *old)
{
    machine->meta.layout.is_on = true;
    uint64_t id = old->exists ? collection_id(old->contents) : 0;
    if (id == 0 && collection_id(contents) != 0) {
        id = ++machine->meta.layout.last_id;
    }
    struct buf *row = &machine->value;
    buf_clear(row);
    collection_change_id(contents, id, row);
    (void)key_row_put(machine, key, header, buf_bytes(row));
}

/* Stores the migrated row of a key, and updates the counters as if the key had been written
 * here. */
static int take_key(struct machine *machine, struct bytes storage_key, struct bytes value)
{
    uint64_t place = 0;
    struct bytes key;
    struct reader r = reader_of(value);
    struct value_header header;
    value_header_read(&r, &header);
    if (r.failed || !storage_key_split(storage_key, &place, &key)) {
        return Q_EPROTO;
    }
    struct value old;
    int err = value_read_stored(machine, key, &old);
    const bool is_tree = value_is_tree(header.type);
    const struct bytes contents = read_bytes(&r, reader_left(&r));
    if (old.exists && (is_tree || value_is_tree(old.type)) &&
        (old.type != header.type || old.hlc != header.hlc)) {
        err = key_remove(machine, key, &old);
        value_release(machine, &old);
    }
    /* An expired collection must not return once purged, or pages could arrive without their
     * parents. */
    if (err != Q_OK || (is_tree && expiry_is_over(machine, header.expires_ms))) {
        value_release(machine, &old);
        return err;
    }
    /* An earlier try of this part may have brought the key already. */
    machine->meta.list_count += value_has_elements(header.type) && !old.exists;
    expiry_move(machine, key, old.expires_ms, header.expires_ms);
    field_expiry_move(machine, key, old.field_times.due_ms, header.field_times.due_ms);
    if (is_tree) {
        take_tree(machine, key, &header, contents, &old);
    } else {
        (void)key_row_put(machine, key, &header, contents);
    }
    value_release(machine, &old);
    return Q_OK;
}

/* Stores a migrated page. `name` is the page's number u64, and the key. The key's row came before,
 * and may have expired. */
static int take_page(struct machine *machine, struct bytes name, struct bytes page)
{
    struct reader r = reader_of(name);
    const uint64_t number = read_u64(&r);
    if (r.failed || reader_left(&r) > KEY_SIZE_MAX) {
        return Q_EPROTO;
    }
    struct value value;
    const int err = value_read_stored(machine, read_bytes(&r, reader_left(&r)), &value);
    if (value_is_tree(value.type)) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        const uint64_t id = collection_id(value.contents);
        overlay_put(&machine->overlay, storage_key_page(room, machine->group, id, number), page);
    }
    value_release(machine, &value);
    return err;
}

static int take_element(struct machine *machine, struct bytes storage_key, struct bytes value)
{
    struct bytes key;
    if (!storage_key_element_split(storage_key, &key)) {
        return Q_EPROTO;
    }
    overlay_put_member(&machine->overlay, storage_key, value);
    return Q_OK;
}

int migration_take_row(struct machine *machine, struct bytes rest, struct bytes value)
{
    struct storage_key key;
    storage_key_space(&key, machine->group, SPACE_META);
    key.size--; /* `rest` begins with the space. */
    if (rest.size < 2 || rest.size > sizeof key.data - key.size) {
        return Q_EPROTO;
    }
    memcpy(key.data + key.size, rest.data, rest.size);
    key.size += rest.size;
    switch (rest.data[0]) {
    case SPACE_KEY: return take_key(machine, storage_key_bytes(&key), value);
    case SPACE_ELEMENT: return take_element(machine, storage_key_bytes(&key), value);
    case SPACE_ID: return ids_take(machine, storage_key_bytes(&key), value);
    case SPACE_PAGE: return take_page(machine, bytes_of(rest.data + 1, rest.size - 1), value);
    default: return Q_EPROTO;
    }
}

static int take_rows(struct machine *machine, struct bytes rows)
{
    struct reader r = reader_of(rows);
    int err = Q_OK;
    while (err == Q_OK && reader_left(&r) > 0) {
        const struct bytes key = read_sized(&r);
        const struct bytes value = read_sized(&r);
        err = r.failed ? Q_EPROTO : migration_take_row(machine, key, value);
    }
    return err;
}

uint64_t migration_giver_ms(const struct request *take)
{
    const uint64_t stamp_ms = hlc_to_ms((hlc_time)take->a);
    return stamp_ms > (uint64_t)take->b ? stamp_ms - (uint64_t)take->b : 0;
}

void migration_take_evicted(struct machine *machine, const struct migration_head *head)
{
    machine->oldest_ids.is_stale |= head->id_evicted_ms > machine->meta.id_evicted_ms;
    if (head->evicted.count == 0) {
        shard_time_note_evicted(machine, (struct id_range){0, head->id_evicted_ms});
        return;
    }
    shard_time_begin(machine);
    for (size_t i = 0; i < head->evicted.count; i++) {
        shard_time_note_evicted(machine, head->evicted.of[i]);
    }
}

void migration_take_slots(struct machine *machine, const struct migration_head *head)
{
    machine->ownership.received[head->giver] = head->end;
    store_ownership(machine);
}

bool migration_admits_part(struct machine *machine,
                           const struct request *request,
                           struct migration_head *out_head,
                           struct buf *reply)
{
    if (request->arg_count < 3 || !migration_head_read(request->args[1], out_head)) {
        reply_error(reply, "ERR", "malformed slot migration request");
        return false;
    }
    if (machine->time.offset_ms > 0 && machine_ms(machine) < migration_giver_ms(request)) {
        /* Keys that have expired in the source shard would reappear here. */
        reply_error(reply, "TRYAGAIN", "this shard was rewound while the keys were on their way");
        return false;
    }
    if (locks_hold_shard(machine)) {
        reply_error(reply, "TRYAGAIN", "a transaction has locked this shard");
        return false;
    }
    if (!take_part(machine, request->args[0], out_head->index, reply)) {
        return false;
    }
    if (out_head->giver >= machine->ownership.tables->before.shard_count) {
        reply_error(reply, "ERR", "this shard is not known to hand over anything");
        return false;
    }
    return true;
}

int migration_take(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct slot_ownership *ownership = &machine->ownership;
    struct migration_head head;
    if (!migration_admits_part(machine, request, &head, reply)) {
        return Q_OK;
    }
    if (head.end > ownership->received[head.giver] && staging_is_open(machine, head.giver)) {
        /* Only in old logs: the sender had yet to learn of cluster version 4. */
        reply_error(reply, "TRYAGAIN", "a copy of these slots is being staged");
        return Q_OK;
    }
    reply_status(reply, "OK");
    if (head.end <= ownership->received[head.giver]) {
        Q_MARK(MIGRATION_TAKEN_ALREADY);
        return Q_OK;
    }
    migration_take_evicted(machine, &head);
    const int err = take_rows(machine, request->args[2]);
    if (machine_has_trees(machine) && request->args[2].size > 0) {
        machine->meta.layout.taken_job = migration_job(ownership);
    }
    if (err == Q_EPROTO) {
        return Q_ECORRUPT; /* The log entry and its message had valid checksums. */
    }
    if (head.is_last) {
        migration_take_slots(machine, &head);
    }
    return err;
}
