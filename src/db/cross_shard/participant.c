/* The log entries of a transaction in one shard: LOCK, DECIDE, COMMIT, ABORT and FORGET. */
#include "db/cross_shard/participant.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/types/convert.h"
#include "db/types/fields.h"

/* Expired fields that one LOCK removes from a hash. */
#define PURGE_FIELDS_MAX 4096

static int answer(struct buf *reply, enum shard_answer what)
{
    return answer_with(reply, what, 0, 0);
}

static void raise_to(uint64_t *mark, uint64_t number)
{
    *mark = number > *mark ? number : *mark;
}

static int answer_aborted(const struct machine *machine, struct buf *reply)
{
    return answer_with(reply, ANSWER_ABORTED, machine->meta.layout.aborted_to, 8);
}

/* ---- LOCK ---- */

/* Removes what has expired of a key, so that it cannot come back at the transaction's time. A
 * collection of 0.1.0 whose elements are needed is converted, by one step in each round. */
static int make_ready(struct machine *machine,
                      struct bytes key,
                      enum row_detail detail,
                      bool *out_is_ready)
{
    struct value value;
    int err = value_read(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    const bool has_due_fields = expiry_is_over(machine, value.field_times.due_ms);
    *out_is_ready = detail != ROWS_WHOLE || !value.exists || !value_has_elements(value.type);
    value_release(machine, &value);
    if (!*out_is_ready) {
        return convert_step_at(machine, key);
    }
    if (has_due_fields) {
        const uint16_t tag = machine->overlay.tag;
        uint64_t removed = 0;
        machine->overlay.tag = OP_EXPIRE_FIELDS;
        err = fields_purge(machine, key, PURGE_FIELDS_MAX, &removed);
        machine->overlay.tag = tag;
        *out_is_ready = removed < PURGE_FIELDS_MAX;
    }
    return err;
}

static int make_all_ready(struct machine *machine, const struct request *lock, bool *out_are_ready)
{
    int err = Q_OK;
    *out_are_ready = true;
    if (machine->meta.list_count == 0 && machine->meta.expiring_count == 0) {
        return Q_OK;
    }
    for (struct reader r = reader_of(lock->args[1]);
         err == Q_OK && *out_are_ready && reader_left(&r) > 0;) {
        err = make_ready(machine, read_sized(&r), row_detail_of(lock), out_are_ready);
    }
    return err;
}

/* A coordinator that locks all shards must know them all. */
static bool has_scope(const struct machine *machine, const struct lock_head *head)
{
    if (head->scope != LOCK_KEYS && handover_job(&machine->handover) > head->map_version) {
        return false;
    }
    return head->scope != LOCK_SHARD || machine_keys_are_in_place(machine);
}

static int begin_round(struct machine *machine,
                       struct lock_owner *owner,
                       const struct lock_head *head,
                       const struct request *lock,
                       uint32_t *out_ahead)
{
    lock_owner_set(machine, owner, LOCK_WAITING, head->scope);
    owner->head = *head;
    lock_owner_claim(machine, owner, lock->args[1]);
    bool is_granted = !lock_owner_is_blocked(machine, owner, out_ahead);
    const int err = is_granted ? make_all_ready(machine, lock, &is_granted) : Q_OK;
    Q_MARK_IF(LOCK_QUEUED, !is_granted);
    if (is_granted) {
        lock_owner_set(machine, owner, LOCK_HELD, head->scope);
        owner->stamp = machine->entry_hlc;
    }
    lock_owner_store(machine, owner);
    return err;
}

int cross_shard_lock(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reader r = reader_of(request->args[0]);
    const struct lock_head head = lock_head_read(&r);
    const struct bytes keys = request->args[1];
    if (!reader_is_done(&r) || !key_list_is_sound(keys) || !machine_has_trees(machine)) {
        return answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, head.id);
    const bool may_be_aborted =
        head.home == machine->group && head.id.number <= machine->meta.layout.aborted_to;
    if (owner != NULL ? owner->state == LOCK_COMMITTED : may_be_aborted) {
        return answer_aborted(machine, reply);
    }
    if (!has_scope(machine, &head) || !shard_has_keys(machine, keys)) {
        return answer_moved(machine, reply);
    }
    uint32_t ahead = 0;
    /* An earlier round must not take away what a later one has granted. */
    if (owner == NULL || head.round > owner->head.round) {
        owner = owner != NULL ? owner : lock_owner_add(machine, &head);
        const int err = begin_round(machine, owner, &head, request, &ahead);
        if (err != Q_OK) {
            return err;
        }
    }
    if (owner->state != LOCK_HELD || head.round < owner->head.round) {
        return answer_queued(reply, ahead, lock_owner_waits_for_shard(machine, owner));
    }
    return answer_rows(machine, request, owner->stamp, reply);
}

/* ---- the outcome ---- */

/* The first argument of DECIDE and COMMIT, and the write set in the second. */
struct outcome {
    struct attempt_id id;
    hlc_time stamp;
    struct write_set writes;
};

static bool outcome_read(const struct request *request, struct outcome *out)
{
    struct reader r = reader_of(request->args[0]);
    out->id = attempt_id_read(&r);
    out->stamp = read_u64(&r);
    return reader_is_done(&r) && write_set_read(request->args[1], &out->writes);
}

static bool deliveries_are_sound(struct bytes deliveries)
{
    struct reader r = reader_of(deliveries);
    (void)read_u64(&r); /* The version of the map. */
    while (!r.failed && reader_left(&r) > 0) {
        (void)delivery_read(&r);
    }
    return !r.failed;
}

int cross_shard_decide(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct outcome outcome;
    if (!outcome_read(request, &outcome) || !deliveries_are_sound(request->args[2])) {
        return answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, outcome.id);
    if (owner != NULL && owner->state == LOCK_COMMITTED) {
        return answer(reply, ANSWER_OK);
    }
    if (owner == NULL || owner->state != LOCK_HELD || owner->stamp != outcome.stamp) {
        return outcome.id.number <= machine->meta.layout.forgotten_to
                   ? answer(reply, ANSWER_FORGOTTEN)
                   : answer_aborted(machine, reply);
    }
    lock_owner_set(machine, owner, LOCK_COMMITTED, owner->head.scope);
    buf_append(&owner->deliveries, request->args[2]);
    lock_owner_store(machine, owner);
    (void)answer(reply, ANSWER_OK);
    return write_set_apply(machine, &outcome.writes, outcome.stamp);
}

/* With stamp 0 it only releases. Another stamp than the grant's shows that the writes were applied
 * before, and that a late LOCK has made this row. */
int cross_shard_commit(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct outcome outcome;
    if (!outcome_read(request, &outcome)) {
        return answer(reply, ANSWER_MALFORMED);
    }
    (void)answer(reply, ANSWER_OK);
    struct lock_owner *owner = lock_owner_find(machine, outcome.id);
    if (owner == NULL || owner->state == LOCK_COMMITTED) {
        return Q_OK;
    }
    const bool is_granted = owner->state == LOCK_HELD && owner->stamp == outcome.stamp;
    lock_owner_remove(machine, owner);
    return is_granted ? write_set_apply(machine, &outcome.writes, outcome.stamp) : Q_OK;
}

int cross_shard_abort(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reader r = reader_of(request->args[0]);
    const struct attempt_id id = attempt_id_read(&r);
    if (!reader_is_done(&r) || !machine_has_trees(machine)) {
        return answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, id);
    if (owner != NULL && owner->state == LOCK_COMMITTED) {
        return answer(reply, ANSWER_OK);
    }
    if (owner != NULL) {
        Q_MARK(LOCK_ABORTED);
        lock_owner_remove(machine, owner);
    }
    raise_to(&machine->meta.layout.aborted_to, id.number); /* Its LOCK may be on its way. */
    return answer_aborted(machine, reply);
}

/* a = 1: the coordinator may not know the outcome, and may still ask for it. */
int cross_shard_forget(struct machine *machine, const struct request *request, struct buf *reply)
{
    for (struct reader r = reader_of(request->args[0]); !r.failed && reader_left(&r) > 0;) {
        const struct attempt_id id = attempt_id_read(&r);
        struct lock_owner *owner = r.failed ? NULL : lock_owner_find(machine, id);
        if (owner == NULL || owner->state != LOCK_COMMITTED) {
            continue;
        }
        lock_owner_remove(machine, owner);
        if (request->a != 0) {
            raise_to(&machine->meta.layout.forgotten_to, id.number);
            raise_to(&machine->meta.layout.aborted_to, id.number);
        }
    }
    return answer(reply, ANSWER_OK);
}
