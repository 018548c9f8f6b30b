/* Decides when keys have expired, and finds and removes them.
 *
 * Time is shard time, which only applied entries advance (shard_time.h), so that every replica
 * removes a key at the same entry. Each key that expires has one row in the EXPIRY space, in order
 * of time, and so has each hash whose fields expire (docs/decisions/0059). The META
 * row holds the number of those rows and a lower bound on their times, so that an entry reads the
 * engine only when something may be due.
 *
 * Q.HOLDEXPIRY stops the time for expiry (a *hold*) in a shard that replays the writes of another
 * server, which decides when keys expire (docs/decisions/0108-following-redis.md).
 *
 * During slot migration, a key is *frozen* in the shard that it leaves, and *staged* in the shard
 * that has received it but does not own it yet.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/cross_shard/locks.h"
#include "db/machine/machine_private.h"
#include "db/machine/migration/copy_format.h"
#include "db/machine/migration/staging.h"
#include "db/machine/row_scan.h"
#include "db/types/fields/fields.h"

/* How long the removal of fields waits while their hash moves to another shard. */
#define POSTPONE_MS 250
/* A purge skips this many locked or frozen keys before further ones count against its limit. */
#define LOCKED_KEYS_PASSED_MAX 256
/* After this many staged keys, a purge stops at the next millisecond. */
#define STAGED_KEYS_PASSED_MAX 256
/* Outside a log entry, a search of the index steps over at most this many deleted rows. */
#define SEARCH_SKIPS_MAX 16384

uint64_t machine_ms(const struct machine *machine)
{
    return shard_time_at(&machine->time, machine->meta.shard_time);
}

/* The time up to which keys have expired when a clock says `ms`. */
static uint64_t limit_by_hold(const struct machine *machine, uint64_t ms)
{
    const uint64_t held_ms = machine->meta.layout.expiry_held_ms;
    return held_ms != 0 && held_ms < ms ? held_ms : ms;
}

uint64_t machine_expiry_ms(const struct machine *machine)
{
    return limit_by_hold(machine, machine_ms(machine));
}

/* From cluster version 5 on, `b` is the version of the cluster map with which the command was sent
 * to all shards. A later reshard may have passed this shard's hold to a shard that the command does
 * not reach. */
static bool refuse_if_resharded(const struct machine *machine,
                                const struct request *request,
                                struct buf *reply)
{
    if (request->b == 0 || (uint64_t)request->b >= migration_job(&machine->ownership)) {
        return false;
    }
    reply_error(reply, "TRYAGAIN", "the keyspace was resharded meanwhile; ask once more");
    return true;
}

int expiry_hold(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (refuse_if_resharded(machine, request, reply)) {
        return Q_OK;
    }
    struct layout *layout = &machine->meta.layout;
    if (!layout->is_on) {
        reply_error(reply, "TRYAGAIN", "the shard has not switched its storage layout yet");
        return Q_OK;
    }
    reply_integer(reply, layout->expiry_held_ms == 0);
    if (layout->expiry_held_ms == 0) {
        /* Keys that have expired must stay gone, so hold at the current time. If no key has an
         * expiry time, hold at 1, because the other server's clock may be far behind. */
        layout->expiry_held_ms = machine->meta.expiring_count > 0 ? machine_ms(machine) : 1;
    }
    return Q_OK;
}

int expiry_resume(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (refuse_if_resharded(machine, request, reply)) {
        return Q_OK;
    }
    if (request->a == RESUME_AT_NEW_SHARD) {
        staging_note_resumed(machine);
    }
    reply_integer(reply, machine->meta.layout.expiry_held_ms != 0);
    machine->meta.layout.expiry_held_ms = 0;
    return Q_OK;
}

bool expiry_is_over(struct machine *machine, uint64_t expires_ms)
{
    if (expires_ms == 0) {
        return false;
    }
    if (expires_ms <= machine_expiry_ms(machine)) {
        machine->has_met_overdue = true;
        return true;
    }
    if (expires_ms > limit_by_hold(machine, machine->read_now_ms)) {
        return false;
    }
    if (expires_ms > machine->read_due_ms) {
        machine->read_due_ms = expires_ms;
    }
    return false;
}

int64_t expiry_of_request(const struct machine *machine, const struct request *request)
{
    if ((request->flags & REQUEST_ABSOLUTE) != 0) {
        return request->a;
    }
    int64_t time = 0;
    /* The front ends refuse times that could overflow; any that get here must give the same result
     * on all replicas. */
    if (__builtin_add_overflow((int64_t)machine_ms(machine), request->a, &time)) {
        return INT64_MAX;
    }
    return time;
}

typedef void (*row_key_fn)(struct storage_key *, group_id, uint64_t, struct bytes);

Q_NOINLINE static void move_row(
    struct machine *machine, row_key_fn row_key, struct bytes key, uint64_t from_ms, uint64_t to_ms)
{
    struct shard_meta *meta = &machine->meta;
    struct storage_key row;
    if (from_ms != 0) {
        row_key(&row, machine->group, from_ms, key);
        overlay_delete(&machine->overlay, storage_key_bytes(&row));
        meta->expiring_count--;
    }
    if (to_ms != 0) {
        row_key(&row, machine->group, to_ms, key);
        overlay_put(&machine->overlay, storage_key_bytes(&row), (struct bytes){0});
        meta->expiring_count++;
        if (meta->expiring_from_ms == 0 || to_ms < meta->expiring_from_ms) {
            meta->expiring_from_ms = to_ms;
        }
    }
    if (meta->expiring_count == 0) {
        meta->expiring_from_ms = 0;
    }
    machine->overlay_has_expiry = true;
}

void expiry_move(struct machine *machine, struct bytes key, uint64_t from_ms, uint64_t to_ms)
{
    if (from_ms != to_ms) {
        move_row(machine, storage_key_expiry, key, from_ms, to_ms);
    }
}

void field_expiry_move(struct machine *machine, struct bytes key, uint64_t from_ms, uint64_t to_ms)
{
    machine->meta.layout.field_expiry_rows += to_ms != 0;
    machine->meta.layout.field_expiry_rows -= from_ms != 0;
    if (from_ms != to_ms) {
        move_row(machine, storage_key_field_expiry, key, from_ms, to_ms);
    }
}

bool expiry_is_due(const struct machine *machine, hlc_time shard_time)
{
    return machine->meta.expiring_count > 0 &&
           machine->meta.expiring_from_ms <=
               limit_by_hold(machine, shard_time_at(&machine->time, shard_time));
}

/* The storage keys of the index from a time on. */
struct index_range {
    struct storage_key from;
    struct storage_key to;
};

static void index_range_init(struct index_range *range, group_id group, uint64_t from_ms)
{
    storage_key_expiry_from(&range->from, group, from_ms);
    storage_key_space(&range->to, group, SPACE_PAGE);
}

int expiry_remove_key(struct machine *machine, struct bytes key, const struct value *value)
{
    const uint16_t tag = machine->overlay.tag;
    const uint64_t own_ms = key_own_expiry(value->expires_ms, &value->field_times);
    machine->overlay.tag = own_ms == value->expires_ms ? tag : OP_EXPIRE_FIELDS;
    if (!slot_ownership_has(&machine->ownership, key)) {
        machine->overlay.tag = OP_CLEAN; /* The shard that owns the key raises the event. */
    }
    const int err = key_remove(machine, key, value);
    machine->overlay.tag = tag;
    return err;
}

/* Delays the removal of expired fields from a hash that is being migrated: its pages must not
 * change, and may not all have arrived. The hash keeps its version. */
static void postpone_fields(struct machine *machine, struct bytes key, struct value *value)
{
    const hlc_time entry_hlc = machine->entry_hlc;
    const uint64_t due_ms = machine_ms(machine) + POSTPONE_MS;
    field_expiry_move(machine, key, value->field_times.due_ms, due_ms);
    value->field_times.due_ms = due_ms;
    machine->overlay.tag = OP_MAINTAIN;
    machine->entry_hlc = value->hlc;
    value_rewrite(machine, key, value);
    machine->entry_hlc = entry_hlc;
}

/* Removes expired fields of the hash that an EXPIRY row names, and adds the work, counted in keys,
 * to *purged. */
static int purge_fields(
    struct machine *machine, struct bytes key, uint64_t due_ms, size_t limit, size_t *purged)
{
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    const uint16_t tag = machine->overlay.tag;
    uint64_t removed = 0;
    if (!value.exists || value.field_times.due_ms != due_ms) {
        err = Q_ECORRUPT;
    } else if (expiry_is_over(machine, value.expires_ms)) {
        err = expiry_remove_key(machine, key, &value);
    } else if (!slot_ownership_may_change(machine, key)) {
        postpone_fields(machine, key, &value);
    } else {
        Q_MARK(MACHINE_FIELDS_PURGED);
        machine->overlay.tag = OP_EXPIRE_FIELDS;
        err = fields_purge(machine, key, (limit - *purged) * PURGE_FIELDS_PER_KEY, &removed);
    }
    machine->overlay.tag = tag;
    *purged += removed > 0 ? (removed + PURGE_FIELDS_PER_KEY - 1) / PURGE_FIELDS_PER_KEY : 1;
    value_release(machine, &value);
    return err;
}

/* Removes the key that an EXPIRY row names. A row that does not match its key is corruption:
 * silently removing it would make this replica differ from the others. */
static int purge_key(struct machine *machine, struct bytes key, uint64_t expires_ms)
{
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    const bool matches = value.exists && value.expires_ms == expires_ms;
    err = matches ? expiry_remove_key(machine, key, &value) : Q_ECORRUPT;
    value_release(machine, &value);
    return err;
}

/* Whether the running purge has changed the row; the iterator does not see such changes. */
static bool has_moved(const struct machine *machine, struct bytes row)
{
    struct bytes value;
    return overlay_get(&machine->overlay, row, &value) != OVERLAY_UNKNOWN;
}

/* Ends the scan. */
static int purge_rows(struct machine *machine, struct row_scan *scan, size_t limit)
{
    const uint64_t now_ms = machine_expiry_ms(machine);
    size_t purged = 0;
    uint64_t from_ms = UINT64_MAX;
    uint64_t locked_ms = UINT64_MAX; /* The next purge returns to locked and frozen keys. */
    size_t locked_count = 0;
    size_t staged_count = 0;
    struct deferral_cache stages = {0};
    uint64_t last_ms = 0;
    int err = Q_OK;
    /* A hash can have two rows, and removing the hash through either deletes both. */
    const bool has_hashes = machine->meta.layout.field_expiry_rows > 0;
    machine->meta.expiring_from_ms = 0; /* Becomes the earliest time of the new rows. */
    while (err == Q_OK && from_ms == UINT64_MAX && row_scan_next(scan)) {
        const struct bytes row = scan->key;
        uint64_t ms = 0;
        struct bytes key;
        if (has_hashes && has_moved(machine, row)) {
            continue;
        }
        if (!storage_key_expiry_split(row, &ms, &key)) {
            err = Q_ECORRUPT;
            break;
        }
        if (ms > now_ms || purged == limit ||
            (staged_count >= STAGED_KEYS_PASSED_MAX && ms != last_ms)) {
            Q_MARK_IF(MACHINE_PURGE_STOPS, ms <= now_ms);
            from_ms = ms;
            break;
        }
        const enum deferral deferral = staging_deferral(machine, &stages, key);
        if (deferral == DEFERRAL_STAGED) {
            staged_count++;
        } else if (deferral == DEFERRAL_FROZEN ||
                   (machine->has_locks && locks_hold_key(machine, key))) {
            locked_ms = ms < locked_ms ? ms : locked_ms;
            purged += ++locked_count > LOCKED_KEYS_PASSED_MAX;
        } else if (storage_key_is_field_expiry(row)) {
            err = purge_fields(machine, key, ms, limit, &purged);
            /* If the row has not moved, more fields of that time are left. */
            from_ms = has_moved(machine, row) ? from_ms : ms;
        } else {
            err = purge_key(machine, key, ms);
            purged++;
        }
        last_ms = ms;
    }
    const int scan_err = row_scan_end(scan);
    err = err == Q_OK ? scan_err : err;
    Q_MARK_IF(MACHINE_PURGED, purged > 0);
    const uint64_t added_ms = machine->meta.expiring_from_ms;
    from_ms = added_ms != 0 && added_ms < from_ms ? added_ms : from_ms;
    from_ms = locked_ms < from_ms ? locked_ms : from_ms;
    if (from_ms == UINT64_MAX && machine->meta.expiring_count > 0 &&
        staging_defers_any_expiry(machine)) {
        from_ms = INT64_MAX; /* Only staged keys are left. */
    }
    /* The count and the rows must agree: both say whether anything is left. */
    if (err == Q_OK && (from_ms == UINT64_MAX) != (machine->meta.expiring_count == 0)) {
        err = Q_ECORRUPT;
    }
    machine->meta.expiring_from_ms = from_ms == UINT64_MAX ? 0 : from_ms;
    return err;
}

Q_NOINLINE int expiry_purge(struct machine *machine, size_t limit)
{
    struct index_range range;
    struct row_scan scan;
    index_range_init(&range, machine->group, machine->meta.expiring_from_ms);
    row_scan_begin(&scan, machine, NULL, storage_key_bytes(&range.from),
                   storage_key_bytes(&range.to));
    const uint16_t outer_op = slice_enter(&machine->slice, OP_TICK);
    return slice_leave(&machine->slice, outer_op, purge_rows(machine, &scan, limit));
}

struct first_row {
    uint64_t ms;         /* UINT64_MAX = none. */
    bool is_lower_bound; /* The search has stopped at `ms`, among deleted rows. */
};

/* Returns the time at which a bound within the index lies. A bound may be shorter than any row. */
static uint64_t time_of_bound(struct bytes bound)
{
    uint8_t padded[32] = {0};
    memcpy(padded, bound.data, min_u64(bound.size, sizeof padded));
    uint64_t ms = 0;
    struct bytes key;
    Q_CHECK(storage_key_expiry_split(bytes_of(padded, sizeof padded), &ms, &key));
    return ms;
}

/* Finds the first time in the expiry index from `from_ms` on. */
static int find_first_row(struct machine *machine, uint64_t from_ms, struct first_row *out_first)
{
    const struct engine_ops *ops = machine->engine->ops;
    struct index_range range;
    index_range_init(&range, machine->group, from_ms);
    struct engine_iterator *iterator =
        engine_iterator_new_limited(machine->engine, NULL, storage_key_bytes(&range.from),
                                    storage_key_bytes(&range.to), SEARCH_SKIPS_MAX);
    const bool found = ops->iterator_next(iterator);
    const struct bytes rest = found ? (struct bytes){0} : engine_iterator_rest(ops, iterator);
    int err = ops->iterator_error(iterator);
    struct bytes key;
    *out_first = (struct first_row){UINT64_MAX, rest.size > 0};
    if (found && !storage_key_expiry_split(ops->iterator_key(iterator), &out_first->ms, &key)) {
        err = Q_ECORRUPT;
    } else if (rest.size > 0) {
        out_first->ms = time_of_bound(rest);
    }
    ops->iterator_free(iterator);
    return err;
}

int machine_next_expiry(struct machine *machine, uint64_t *out_ms)
{
    *out_ms = UINT64_MAX;
    if (machine->meta.expiring_count == 0) {
        return Q_OK;
    }
    if (machine->next_expiry_index != machine->meta.applied_index) {
        struct first_row first;
        const int err = find_first_row(machine, machine->meta.expiring_from_ms, &first);
        if (err != Q_OK) {
            return err;
        }
        machine->next_expiry_ms = first.ms;
        machine->next_expiry_index = machine->meta.applied_index;
    }
    const uint64_t next_ms = machine->next_expiry_ms;
    *out_ms = limit_by_hold(machine, next_ms) == next_ms ? next_ms : UINT64_MAX;
    return Q_OK;
}

int machine_last_due(struct machine *machine, uint64_t now_ms, uint64_t *out_due_ms)
{
    *out_due_ms = 0;
    const struct shard_meta *meta = &machine->meta;
    if (meta->expiring_count == 0 || meta->expiring_from_ms > now_ms ||
        limit_by_hold(machine, now_ms) <= machine_ms(machine)) {
        return Q_OK;
    }
    struct first_row first;
    int err = find_first_row(machine, machine_ms(machine) + 1, &first);
    if (err == Q_OK && first.is_lower_bound && first.ms <= now_ms) {
        /* The caller may wait for a tick, which the leader proposes by machine_next_expiry. */
        err = machine_next_expiry(machine, &first.ms);
    }
    *out_due_ms = err == Q_OK && first.ms <= now_ms ? now_ms : 0;
    return err;
}
