/* Applies the log entries of a cross-shard transaction in one shard: LOCK, ACQUIRE, DECIDE, COMMIT,
 * ABORT and FORGET.
 *
 * An *owner* is the transaction's row in the lock table, a *round* is one of its requests for
 * locks, and its *home* is the shard that stores its decision.
 */
#include "db/cross_shard/participant.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/cross_shard/shard_commands.h"
#include "db/old_data/convert.h"
#include "db/types/fields/fields.h"

/* The most expired fields that one LOCK removes from a hash. */
#define PURGE_FIELDS_MAX 4096

static int reply_answer(struct buf *reply, enum shard_answer what)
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

int answer_waiting(const struct machine *machine, const struct lock_owner *owner, struct buf *reply)
{
    return answer_queued(reply, lock_owner_count_ahead(machine, owner),
                         lock_owner_waits_for_shard(machine, owner));
}

/* Restarts the timer for an abandoned transaction: an entry from its coordinator shows that the
 * coordinator is alive. */
static void restart_recovery(struct lock_owner *owner)
{
    owner->recover_at_ms = 0;
    owner->is_settled = false;
}

/* ---- LOCK and ACQUIRE ---- */

struct lock_round {
    struct lock_head head;
    struct bytes keys;
    struct bytes shared; /* A bit for each key. */
    enum owner_kind kind;
    bool yields;
};

/* Removes a key or its fields if they have expired, so that they cannot reappear at the
 * transaction's time. A collection in release 0.1.0's layout whose elements are needed is
 * converted, by one step in each round. */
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
    if ((machine->meta.list_count == 0 && machine->meta.expiring_count == 0) ||
        row_detail_of(lock) == ROWS_NONE) {
        return Q_OK;
    }
    for (struct reader r = reader_of(lock->args[lock->arg_count - 1]);
         err == Q_OK && *out_are_ready && reader_left(&r) > 0;) {
        err = make_ready(machine, read_sized(&r), row_detail_of(lock), out_are_ready);
    }
    return err;
}

bool shard_has_scope(const struct machine *machine, const struct lock_head *head)
{
    if (head->scope != LOCK_KEYS && migration_job(&machine->ownership) > head->map_version) {
        return false;
    }
    return head->scope != LOCK_SHARD || machine_keys_are_in_place(machine);
}

static int begin_round(struct machine *machine,
                       struct lock_owner *owner,
                       const struct lock_round *round,
                       const struct request *lock)
{
    const enum lock_scope scope = round->head.scope;
    const bool may_yield = round->yields && owner->state == LOCK_HELD;
    if (round->yields || scope != owner->head.scope) {
        lock_owner_set(machine, owner, LOCK_WAITING, scope);
    }
    const uint64_t age = owner->head.age; /* Kept: the key queues are sorted by age. */
    owner->head = round->head;
    owner->head.age = age;
    lock_owner_set_kind(machine, owner, round->kind);
    lock_owner_claim(machine, owner, round->keys, round->shared);
    const bool is_blocked = lock_owner_is_blocked(machine, owner, machine_expiry_ms(machine));
    bool is_ready = true;
    int err = is_blocked || round->kind == OWNER_RESERVES
                  ? Q_OK
                  : make_all_ready(machine, lock, &is_ready);
    if (is_blocked || !is_ready) {
        Q_MARK(LOCK_QUEUED);
        Q_MARK_IF(LOCK_YIELDED, may_yield);
        lock_owner_set(machine, owner, LOCK_WAITING, scope);
        /* An owner that is not blocked polls: each round does a step of converting or purging a
         * key. */
        const bool waits = lock_owner_is_blocked(machine, owner, machine_expiry_ms(machine));
        lock_owner_set_kind(machine, owner, waits ? round->kind : OWNER_POLLS);
        lock_owner_note_waiting(machine, owner);
    } else if (err == Q_OK) {
        err = lock_owner_grant(machine, owner);
    }
    restart_recovery(owner);
    lock_owner_store(machine, owner);
    return err == Q_OK ? locks_grant(machine, 0) : err;
}

static int apply_round(struct machine *machine,
                       const struct request *request,
                       struct lock_round round,
                       struct buf *reply)
{
    struct reader r = reader_of(request->args[0]);
    round.head = lock_head_read(&r);
    round.keys = request->args[request->arg_count - 1];
    const struct lock_head *head = &round.head;
    const bool reserves = round.kind == OWNER_RESERVES;
    struct lock_owner *owner = lock_owner_find(machine, head->id);
    if (!reader_is_done(&r) || !key_list_is_sound(round.keys) || !machine_has_trees(machine) ||
        (reserves && (head->scope != LOCK_KEYS || round.shared.size > 0)) ||
        (owner != NULL && reserves != (owner->kind == OWNER_RESERVES))) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    const bool may_be_aborted = !reserves && head->home == machine->group &&
                                head->id.number <= machine->meta.layout.aborted_to;
    if (owner != NULL ? owner->state == LOCK_COMMITTED : may_be_aborted) {
        return answer_aborted(machine, reply);
    }
    if (!shard_has_scope(machine, head) || !shard_has_keys(machine, round.keys)) {
        return answer_moved(machine, reply);
    }
    /* An earlier round must not take away what a later one has granted. */
    const bool is_new = owner == NULL || head->round > owner->head.round;
    if (is_new) {
        owner = owner != NULL ? owner : lock_owner_add(machine, head);
        const int err = begin_round(machine, owner, &round, request);
        if (err != Q_OK) {
            return err;
        }
    }
    /* A repeated ACQUIRE gets no rows: its first copy may have yielded keys that a release has
     * since given back, and the coordinator must then read them again. */
    const bool is_current =
        is_new || (round.kind == OWNER_POLLS && head->round == owner->head.round);
    if (owner->state != LOCK_HELD || !is_current) {
        return answer_waiting(machine, owner, reply);
    }
    return reserves ? reply_answer(reply, ANSWER_OK)
                    : answer_rows(machine, request, owner->stamp, reply);
}

int cross_shard_lock(struct machine *machine, const struct request *request, struct buf *reply)
{
    return apply_round(machine, request, (struct lock_round){.kind = OWNER_POLLS, .yields = true},
                       reply);
}

int cross_shard_acquire(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reader r = reader_of(request->args[1]);
    const uint8_t flags = read_u8(&r);
    if (r.failed || flags > (ACQUIRE_YIELDS | ACQUIRE_RESERVES)) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    const struct lock_round round = {.shared = read_bytes(&r, reader_left(&r)),
                                     .kind = (flags & ACQUIRE_RESERVES) != 0 ? OWNER_RESERVES
                                                                             : OWNER_AWAITS,
                                     .yields = (flags & ACQUIRE_YIELDS) != 0};
    return apply_round(machine, request, round, reply);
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
    struct delivery_iterator iterator = delivery_iterator_of(deliveries);
    struct delivery delivery;
    while (delivery_next(&iterator, &delivery)) {
    }
    return !iterator.rest.failed;
}

/* Applies the writes of a decision or a commit. Commands add their replies to the answer. */
static int apply_writes(struct machine *machine,
                        const struct outcome *outcome,
                        size_t stamp_size,
                        struct buf *reply)
{
    if (outcome->writes.flags == WRITES_COMMANDS) {
        return shard_commands_apply(machine, outcome->writes.changes, reply);
    }
    (void)answer_with(reply, ANSWER_OK, machine->meta.shard_time, stamp_size);
    return write_set_apply(machine, &outcome->writes, outcome->stamp);
}

static hlc_time version_of(const struct machine *machine, const struct outcome *outcome)
{
    return outcome->writes.flags == WRITES_COMMANDS ? machine->meta.shard_time : outcome->stamp;
}

int cross_shard_decide(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct outcome outcome;
    if (!outcome_read(request, &outcome) || !deliveries_are_sound(request->args[2])) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, outcome.id);
    /* A decision that publishes messages is answered with a timestamp by which they are in this log
     * (db/pubsub/logged_messages.h). */
    const size_t stamp_size = (outcome.writes.flags & WRITES_PUBLISH) != 0 ? sizeof(hlc_time) : 0;
    if (owner != NULL && owner->state == LOCK_COMMITTED) {
        return answer_with(reply, ANSWER_OK, machine->meta.shard_time - 1, stamp_size);
    }
    if (owner == NULL || owner->state != LOCK_HELD || owner->stamp != outcome.stamp) {
        return outcome.id.number <= machine->meta.layout.forgotten_to
                   ? reply_answer(reply, ANSWER_FORGOTTEN)
                   : answer_aborted(machine, reply);
    }
    owner->staged_id = 0; /* Keep the staged pages: the write set refers to them. */
    lock_owner_set(machine, owner, LOCK_COMMITTED, owner->head.scope);
    restart_recovery(owner);
    lock_owner_store_decision(machine, owner, request->args[2]);
    const int err = apply_writes(machine, &outcome, stamp_size, reply);
    return err == Q_OK ? locks_grant(machine, version_of(machine, &outcome)) : err;
}

/* With stamp 0 the group has no lock here, and is decided if its keys are free. a = 1: an earlier
 * copy may still arrive, so a refusal must be final. b = the group's patience. */
int cross_shard_decide_commands(struct machine *machine,
                                const struct request *request,
                                struct buf *reply)
{
    struct outcome outcome;
    struct layout *layout = &machine->meta.layout;
    if (!outcome_read(request, &outcome) || !deliveries_are_sound(request->args[2]) ||
        !machine_has_trees(machine)) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    const bool is_repeated = request->a != 0;
    if (outcome.stamp != 0 || lock_owner_find(machine, outcome.id) != NULL ||
        (is_repeated && outcome.id.number <= layout->forgotten_to)) {
        return cross_shard_decide(machine, request, reply);
    }
    if (outcome.id.number <= layout->aborted_to) {
        return answer_aborted(machine, reply);
    }
    if (!shard_commands_are_admitted(machine, outcome.writes.changes)) {
        Q_MARK(GROUP_HOME_LOCKED);
        raise_to(&layout->aborted_to, is_repeated ? outcome.id.number : 0);
        return is_repeated ? answer_aborted(machine, reply) : reply_answer(reply, ANSWER_CHANGED);
    }
    const struct lock_head head = {
        .id = outcome.id, .home = machine->group, .round = 1, .patience_ms = (uint32_t)request->b};
    lock_owner_set(machine, lock_owner_add(machine, &head), LOCK_HELD, LOCK_KEYS);
    return cross_shard_decide(machine, request, reply);
}

/* With stamp 0 a COMMIT only releases the locks. A stamp other than the grant's shows that the
 * writes were applied before, and that a late LOCK has recreated this row. */
int cross_shard_commit(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct outcome outcome;
    if (!outcome_read(request, &outcome)) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, outcome.id);
    if (owner == NULL || owner->state == LOCK_COMMITTED) {
        return reply_answer(reply, ANSWER_OK);
    }
    const bool is_granted = owner->state == LOCK_HELD && owner->stamp == outcome.stamp;
    owner->staged_id = is_granted ? 0 : owner->staged_id;
    lock_owner_remove(machine, owner);
    const int err =
        is_granted ? apply_writes(machine, &outcome, 0, reply) : reply_answer(reply, ANSWER_OK);
    return err == Q_OK ? locks_grant(machine, is_granted ? version_of(machine, &outcome) : 0) : err;
}

int cross_shard_abort(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reader r = reader_of(request->args[0]);
    const struct attempt_id id = attempt_id_read(&r);
    if (!reader_is_done(&r) || !machine_has_trees(machine)) {
        return reply_answer(reply, ANSWER_MALFORMED);
    }
    struct lock_owner *owner = lock_owner_find(machine, id);
    if (owner != NULL && owner->state == LOCK_COMMITTED) {
        return reply_answer(reply, ANSWER_OK);
    }
    raise_to(&machine->meta.layout.aborted_to, id.number); /* Refuses a LOCK in flight. */
    (void)answer_aborted(machine, reply);
    if (owner == NULL) {
        return Q_OK;
    }
    Q_MARK(LOCK_ABORTED);
    lock_owner_remove(machine, owner);
    return locks_grant(machine, 0);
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
    return reply_answer(reply, ANSWER_OK);
}
