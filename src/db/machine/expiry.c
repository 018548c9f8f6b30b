/* Keys that expire: when they are gone, how they are found and removed, and the commands for it.
 *
 * Time is shard time, which only applied entries move (shard_time.h), so that every replica forgets
 * at the same entry. Each key that expires has one row in the EXPIRY space, in order of time. META
 * knows how many there are and a time before which there is none, so that an entry looks into the
 * engine only when something may be due.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/plant.h"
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
    if (Q_PLANT(EXPIRYCLOCK)) {
        return true;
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
    storage_key_space(&to, machine->group, SPACE_END);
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
        now_ms <= machine_ms(machine) || Q_PLANT(EXPIRYCLOCK)) {
        return Q_OK;
    }
    uint64_t first_ms = 0;
    const int err = first_row(machine, machine_ms(machine) + 1, &first_ms);
    *out_due_ms = err == Q_OK && first_ms <= now_ms ? now_ms : 0;
    return err;
}

/* ---- operations ---- */

/* Whether the conditions of EXPIRE hold; a key that never expires does so after any time. */
static bool expire_may(const struct request *request, uint64_t old_ms, int64_t time)
{
    if ((request->flags & REQUEST_NX) != 0 && old_ms != 0) {
        return false;
    }
    if ((request->flags & REQUEST_XX) != 0 && old_ms == 0) {
        return false;
    }
    if ((request->flags & REQUEST_GT) != 0 && (old_ms == 0 || time <= (int64_t)old_ms)) {
        return false;
    }
    return (request->flags & REQUEST_LT) == 0 || old_ms == 0 || time < (int64_t)old_ms;
}

/* Gives a key that exists another time; one that has passed removes it. Q_OK or the engine's error.
 */
static int set_expiry(struct machine *machine,
                      struct bytes key,
                      const struct value *value,
                      int64_t time)
{
    if (time <= 0 || expiry_is_over(machine, (uint64_t)time)) {
        Q_MARK(MACHINE_EXPIRE_REMOVES);
        return key_remove(machine, key, value);
    }
    expiry_move(machine, key, value->expires_ms, (uint64_t)time);
    value_write_expiry(machine, key, value, (uint64_t)time);
    return Q_OK;
}

static void clear_expiry(struct machine *machine, struct bytes key, const struct value *value)
{
    expiry_move(machine, key, value->expires_ms, 0);
    value_write_expiry(machine, key, value, 0);
}

int key_expire(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const int64_t time = expiry_of_request(machine, request);
    const bool does = value.exists && expire_may(request, value.expires_ms, time);
    if (does) {
        err = set_expiry(machine, request->args[0], &value, time);
    }
    reply_integer(reply, does ? 1 : 0);
    value_release(machine, &value);
    return err;
}

int key_persist(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const bool does = value.exists && value.expires_ms != 0;
    if (does) {
        clear_expiry(machine, request->args[0], &value);
    }
    reply_integer(reply, does ? 1 : 0);
    value_release(machine, &value);
    return Q_OK;
}

int64_t expiry_left(const struct request *request, uint64_t expires_ms, uint64_t now_ms)
{
    uint64_t ms = expires_ms;
    if (expires_ms == 0) {
        return -1;
    }
    if ((request->flags & REQUEST_ABSOLUTE) == 0) {
        ms = ms > now_ms ? ms - now_ms : 0;
    }
    return (int64_t)(request->a == 1000 ? (ms + 500) / 1000 : ms);
}

int key_ttl(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const uint64_t shard_ms = machine_ms(machine);
    const uint64_t now_ms = machine->read_now_ms > shard_ms ? machine->read_now_ms : shard_ms;
    reply_integer(reply, value.exists ? expiry_left(request, value.expires_ms, now_ms) : -2);
    value_release(machine, &value);
    return Q_OK;
}

int string_get_expire(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    bool is_string = false;
    int err = string_reply(machine, request->args[0], &value, &is_string, reply);
    if (err != Q_OK) {
        return err;
    }
    if (is_string && (request->flags & REQUEST_EXPIRES) != 0) {
        err = set_expiry(machine, request->args[0], &value, expiry_of_request(machine, request));
    } else if (is_string && (request->flags & REQUEST_PERSIST) != 0 && value.expires_ms != 0) {
        clear_expiry(machine, request->args[0], &value);
    }
    value_release(machine, &value);
    return err;
}

int string_get_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    bool is_string = false;
    int err = string_reply(machine, request->args[0], &value, &is_string, reply);
    if (err != Q_OK) {
        return err;
    }
    if (is_string) {
        err = key_remove(machine, request->args[0], &value);
    }
    value_release(machine, &value);
    return err;
}
