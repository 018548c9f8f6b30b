/* Keys that expire: when they are gone, and how they are found and removed.
 *
 * Time is shard time, which only applied entries move (shard_time.h), so that every replica forgets
 * at the same entry. Each key that expires has one row in the EXPIRY space, in order of time. META
 * knows how many there are and a time before which there is none, so that an entry looks into the
 * engine only when something may be due.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/machine_private.h"

uint64_t machine_ms(const struct machine *machine)
{
    return shard_time_at(&machine->time, machine->meta.shard_time);
}

bool expiry_is_over(struct machine *machine, uint64_t expires_ms)
{
    const uint64_t now_ms = machine_ms(machine);
    if (expires_ms == 0 || expires_ms <= now_ms) {
        return expires_ms != 0;
    }
    if (expires_ms > machine->read_now_ms) {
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
    /* The fronts refuse what could overflow; whatever comes here must mean the same everywhere. */
    if (__builtin_add_overflow((int64_t)machine_ms(machine), request->a, &time)) {
        return INT64_MAX;
    }
    return time;
}

void expiry_move(struct machine *machine, struct bytes key, uint64_t from_ms, uint64_t to_ms)
{
    if (from_ms == to_ms) {
        return;
    }
    struct shard_meta *meta = &machine->meta;
    struct storage_key row;
    if (from_ms != 0) {
        storage_key_expiry(&row, machine->group, from_ms, key);
        overlay_delete(&machine->overlay, storage_key_bytes(&row));
        meta->expiring_count--;
    }
    if (to_ms != 0) {
        storage_key_expiry(&row, machine->group, to_ms, key);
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

bool expiry_is_due(const struct machine *machine, hlc_time shard_time)
{
    return machine->meta.expiring_count > 0 &&
           machine->meta.expiring_from_ms <= shard_time_at(&machine->time, shard_time);
}

static struct engine_iterator *index_iterator(struct machine *machine, uint64_t from_ms)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_expiry_from(&from, machine->group, from_ms);
    storage_key_space(&to, machine->group, SPACE_PAGE);
    return machine->engine->ops->iterator_new(machine->engine, NULL, storage_key_bytes(&from),
                                              storage_key_bytes(&to));
}

/* Removes the key that a row names. A row without its key would be removed by one replica only. */
static int purge_key(struct machine *machine, struct bytes key, uint64_t expires_ms)
{
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    const bool matches = value.exists && value.expires_ms == expires_ms;
    err = matches ? key_remove(machine, key, &value) : Q_ECORRUPT;
    value_release(machine, &value);
    return err;
}

int expiry_purge(struct machine *machine, size_t limit)
{
    const struct engine_ops *ops = machine->engine->ops;
    const uint64_t now_ms = machine_ms(machine);
    struct engine_iterator *iterator = index_iterator(machine, machine->meta.expiring_from_ms);
    size_t purged = 0;
    uint64_t from_ms = UINT64_MAX;
    int err = Q_OK;
    while (err == Q_OK && from_ms == UINT64_MAX && ops->iterator_next(iterator)) {
        uint64_t ms = 0;
        struct bytes key;
        if (!storage_key_expiry_split(ops->iterator_key(iterator), &ms, &key)) {
            err = Q_ECORRUPT;
        } else if (ms > now_ms || purged == limit) {
            Q_MARK_IF(MACHINE_PURGE_STOPS, ms <= now_ms);
            from_ms = ms;
        } else {
            err = purge_key(machine, key, ms);
            purged++;
        }
    }
    if (err == Q_OK) {
        err = ops->iterator_error(iterator);
    }
    ops->iterator_free(iterator);
    Q_MARK_IF(MACHINE_PURGED, purged > 0);
    /* The count and the rows must agree: both say whether anything is left. */
    if (err == Q_OK && (from_ms == UINT64_MAX) != (machine->meta.expiring_count == 0)) {
        err = Q_ECORRUPT;
    }
    machine->meta.expiring_from_ms = from_ms == UINT64_MAX ? 0 : from_ms;
    return err;
}

/* The first time in the index from `from_ms` on; UINT64_MAX = none. */
static int first_row(struct machine *machine, uint64_t from_ms, uint64_t *out_ms)
{
    *out_ms = UINT64_MAX;
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator = index_iterator(machine, from_ms);
    struct bytes key;
    const bool found = ops->iterator_next(iterator);
    int err = ops->iterator_error(iterator);
    if (found && !storage_key_expiry_split(ops->iterator_key(iterator), out_ms, &key)) {
        err = Q_ECORRUPT;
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
        const int err =
            first_row(machine, machine->meta.expiring_from_ms, &machine->next_expiry_ms);
        if (err != Q_OK) {
            return err;
        }
        machine->next_expiry_index = machine->meta.applied_index;
    }
    *out_ms = machine->next_expiry_ms;
    return Q_OK;
}

int machine_last_due(struct machine *machine, uint64_t now_ms, uint64_t *out_due_ms)
{
    *out_due_ms = 0;
    const struct shard_meta *meta = &machine->meta;
    if (meta->expiring_count == 0 || meta->expiring_from_ms > now_ms ||
        now_ms <= machine_ms(machine)) {
        return Q_OK;
    }
    uint64_t first_ms = 0;
    const int err = first_row(machine, machine_ms(machine) + 1, &first_ms);
    *out_due_ms = err == Q_OK && first_ms <= now_ms ? now_ms : 0;
    return err;
}
