/* Idempotency ids: the first reply to each, kept in the replicated state (Ongaro section 6.3).
 *
 * An id is `<unix ms>-<name>`. Its time bounds how long it must be remembered: an id older than
 * what is kept is refused, never executed a second time.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/plant.h"
#include "db/machine/machine_private.h"

static bool id_time(struct bytes id, uint64_t *out_ms)
{
    uint64_t ms = 0;
    size_t i = 0;
    while (i < id.size && i < 15 && id.data[i] >= '0' && id.data[i] <= '9') {
        ms = ms * 10 + (uint64_t)(id.data[i] - '0');
        i++;
    }
    if (i == 0 || i >= id.size || id.data[i] != '-') {
        return false;
    }
    *out_ms = ms;
    return true;
}

/* The window in which ids are remembered. */
static bool is_in_window(const struct machine *machine, struct bytes id)
{
    uint64_t ms = 0;
    const uint64_t now = machine_ms(machine);
    const bool well_formed = id_time(id, &ms);
    Q_MARK_IF(ID_TOO_OLD, well_formed && ms + ID_KEEP_MS < now);
    Q_MARK_IF(ID_AHEAD, well_formed && ms > now + ID_AHEAD_MS);
    return well_formed && ms + ID_KEEP_MS >= now && !shard_time_has_evicted(machine, ms) &&
           ms <= now + ID_AHEAD_MS;
}

static struct bytes first_key(const struct request *request)
{
    return request->arg_count > 0 ? request->args[0] : (struct bytes){0};
}

bool ids_admit(const struct machine *machine, struct bytes id, bool is_repeat, struct buf *reply)
{
    if (is_in_window(machine, id)) {
        return true;
    }
    if (is_repeat) {
        reply_error(reply, "OUTCOMEUNKNOWN",
                    "- an earlier try of this request was done, for some of the keys at least; its "
                    "id is too old to tell of the others, and nothing was done now");
    } else {
        reply_error(reply, "REQIDEXPIRED",
                    "the request id's time is outside the window kept; nothing was done");
    }
    return false;
}

/* What is remembered of the request; to be released after Q_OK. */
static int read_row(struct machine *machine, const struct request *request, struct value *out_row)
{
    struct storage_key key;
    storage_key_id(&key, machine->group, first_key(request), request->request_id);
    return row_read(machine, storage_key_bytes(&key), out_row);
}

/* `out_answered`: a reply was appended, from the row or as a refusal; nothing is to be done. */
static int lookup(struct machine *machine,
                  const struct request *request,
                  struct buf *reply,
                  bool *out_answered)
{
    *out_answered = true;
    struct value row;
    const int err = read_row(machine, request, &row);
    if (err != Q_OK) {
        return err;
    }
    if (row.exists && Q_PLANT(B46)) {
        reply_error(reply, "TRYAGAIN", "this request is already being executed");
    } else if (row.exists && !Q_PLANT(B44)) {
        Q_MARK(ID_ANSWERED);
        buf_append(reply, row.contents);
    } else {
        *out_answered = !ids_admit(machine, request->request_id, false, reply);
    }
    value_release(machine, &row);
    return Q_OK;
}

/* `row_key` has no row yet. */
static void remember(struct machine *machine, struct bytes row_key, uint64_t ms, struct bytes row)
{
    overlay_put(&machine->overlay, row_key, row);
    struct storage_key order;
    storage_key_id_order(&order, machine->group, ms, row_key);
    const uint32_t size = (uint32_t)(row.size + row_key.size + order.size);
    uint8_t encoded[4];
    struct writer w = writer_of(encoded, sizeof encoded);
    write_u32(&w, size);
    overlay_put(&machine->overlay, storage_key_bytes(&order), bytes_of(encoded, sizeof encoded));
    machine->oldest_ids.is_stale |= ms <= machine->oldest_ids.last_ms;
    if (ms < machine->time.id_scan_ms) {
        machine->time.id_scan_ms = ms;
        machine->time.has_changed = true;
    }
    machine->meta.id_rows++;
    machine->meta.id_bytes += size;
    machine->overlay_has_ids = true;
}

void ids_remember(struct machine *machine, struct bytes key, struct bytes id, struct bytes reply)
{
    uint64_t ms = 0;
    const bool well_formed = id_time(id, &ms);
    Q_CHECK(well_formed || Q_PLANT(B44));
    struct storage_key row;
    storage_key_id(&row, machine->group, key, id);
    remember(machine, storage_key_bytes(&row), ms, reply);
}

/* Takes the place of a request that has not come, so that its outcome stays what was told. */
static void withdraw(struct machine *machine, const struct request *request)
{
    struct buf row = {0};
    ids_reply_withdrawn(&row);
    ids_remember(machine, first_key(request), request->request_id, buf_bytes(&row));
    buf_deinit(&row);
}

void ids_reply_withdrawn(struct buf *reply)
{
    reply_error(reply, "WITHDRAWN",
                "Q.OUTCOME was asked for this request id before the request came, and has said "
                "that it never happens; nothing was done now");
}

bool ids_is_withdrawn(struct bytes row)
{
    return reply_is_error(row, "WITHDRAWN");
}

int ids_tell_outcome(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value row;
    const int err = read_row(machine, request, &row);
    if (err != Q_OK) {
        return err;
    }
    const bool is_done = row.exists && !ids_is_withdrawn(row.contents);
    const bool is_known = row.exists || is_in_window(machine, request->request_id);
    reply_array(reply, 2);
    reply_status(reply, is_done ? "done" : is_known ? "never" : "expired");
    if (is_done) {
        buf_append(reply, row.contents);
    } else {
        reply_nil(reply);
    }
    if (!row.exists && is_known && !Q_PLANT(OUTCOMELIE)) {
        Q_MARK(ID_WITHDRAWN);
        withdraw(machine, request);
    }
    value_release(machine, &row);
    return Q_OK;
}

int ids_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    uint64_t id_ms = UINT64_MAX;
    (void)id_time(request->request_id, &id_ms); /* A malformed id gets no row. */
    if (ids_are_many(request) || request->op == OP_OUTCOME) {
        const int err = request->op == OP_OUTCOME ? ids_tell_outcome(machine, request, reply)
                                                  : ids_apply_many(machine, request, reply);
        if (err == Q_OK) {
            ids_evict(machine, id_ms);
        }
        return err;
    }
    bool answered = false;
    int err = lookup(machine, request, reply, &answered);
    if (err != Q_OK || answered) {
        return err;
    }
    const size_t before = buf_size(reply);
    err = machine_operate(machine, request, reply);
    if (err != Q_OK) {
        return err;
    }
    const struct bytes all = buf_bytes(reply);
    ids_remember(machine, first_key(request), request->request_id,
                 bytes_of(all.data + before, all.size - before));
    ids_evict(machine, id_ms);
    return Q_OK;
}

int ids_take(struct machine *machine, struct bytes row_key, struct bytes reply)
{
    const size_t prefix = 4 + 1 + 2;
    uint64_t ms = 0;
    if (row_key.size <= prefix ||
        !id_time(bytes_of(row_key.data + prefix, row_key.size - prefix), &ms)) {
        return Q_EPROTO;
    }
    struct value there;
    const int err = row_read(machine, row_key, &there);
    if (err == Q_OK && !there.exists && !Q_PLANT(IDSLEFT)) {
        remember(machine, row_key, ms, reply);
    }
    value_release(machine, &there);
    return err;
}
