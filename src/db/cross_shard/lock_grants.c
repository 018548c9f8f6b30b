/* Grants locks to waiting transactions in the log entry that frees them, and answers AWAIT, the
 * read with which a transaction's coordinator waits for a grant.
 *
 * A *round* is one ACQUIRE of a transaction. Within a round the transaction's row only goes from
 * waiting to held, and its keys do not change while it holds them. So the answer to AWAIT, which is
 * not logged, can stand in for the answer to that round's ACQUIRE.
 */
#include "base/err.h"
#include "base/mark.h"
#include "db/cross_shard/participant.h"

/* When the key or the first of its fields expires; UINT64_MAX = never. */
static uint64_t deadline_of(const struct value *value)
{
    const uint64_t key_ms = value->expires_ms != 0 ? value->expires_ms : UINT64_MAX;
    const uint64_t field_ms = value->field_times.due_ms;
    return field_ms != 0 && field_ms < key_ms ? field_ms : key_ms;
}

int lock_owner_grant(struct machine *machine, struct lock_owner *owner)
{
    lock_owner_set(machine, owner, LOCK_HELD, owner->head.scope);
    owner->stamp = machine->meta.shard_time;
    owner->has_own_stamp = false;
    for (struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        if (claim->shared_until_ms != CLAIM_SHARED) {
            continue;
        }
        Q_MARK_IF(LOCK_SHARED, claim->link.next != claim->link.previous);
        if (machine->meta.expiring_count > 0) {
            struct value value;
            const int err = value_read_stored(machine, claim_key(claim), &value);
            if (err != Q_OK) {
                return err;
            }
            claim->shared_until_ms = deadline_of(&value);
            value_release(machine, &value);
        }
    }
    return Q_OK;
}

/* Whether the shard still owns the owner's keys. A reshard may have frozen them for migration while
 * the owner waited. */
static bool is_still_here(const struct machine *machine, const struct lock_owner *owner)
{
    for (const struct key_claim *claim = owner->claims;
         machine->ownership.tables != NULL && claim != NULL; claim = claim->next) {
        if (!slot_ownership_may_change(machine, claim_key(claim))) {
            return false;
        }
    }
    return shard_has_scope(machine, &owner->head);
}

int locks_grant(struct machine *machine, hlc_time written)
{
    const bool is_taken = written == machine->meta.shard_time;
    struct list *candidates = &machine->locks->candidates;
    struct lock_owner *granted = NULL;
    size_t count = 0;
    int err = Q_OK;
    while (err == Q_OK && !list_is_empty(candidates)) {
        struct lock_owner *owner = LIST_ITEM(candidates->next, struct lock_owner, candidate_link);
        list_remove(&owner->candidate_link);
        if (owner->kind == OWNER_POLLS ||
            lock_owner_is_blocked(machine, owner, machine_expiry_ms(machine))) {
            continue;
        }
        if (owner->kind == OWNER_RESERVES || is_still_here(machine, owner)) {
            Q_MARK(LOCK_GRANTED_AT_RELEASE);
            err = lock_owner_grant(machine, owner);
            owner->stamp += is_taken && owner->head.scope != LOCK_WRITES ? 1 : 0;
            granted = owner;
            count++;
        } else {
            /* Its next round gets ANSWER_MOVED. */
            lock_owner_set_kind(machine, owner, OWNER_POLLS);
        }
        lock_owner_store(machine, owner);
    }
    if (count == 1 && !is_taken) {
        granted->has_own_stamp = true;
    }
    return err;
}

/* ---- AWAIT ---- */

struct await {
    struct lock_owner *owner; /* NULL = the round that the AWAIT names is over. */
    uint32_t wait_ms;
    bool holds;
    bool needs_own_stamp;
    bool is_sound;
};

static struct await await_read(const struct machine *machine, const struct request *request)
{
    struct reader r = reader_of(request->args[0]);
    const struct lock_head head = lock_head_read(&r);
    struct reader options = reader_of(request->args[1]);
    const uint8_t flags = read_u8(&options);
    struct await await = {.wait_ms = read_u32(&options),
                          .holds = (flags & AWAIT_HOLDS) != 0,
                          .needs_own_stamp = (flags & AWAIT_NEEDS_OWN_STAMP) != 0};
    await.is_sound = reader_is_done(&r) && reader_is_done(&options) &&
                     flags <= (AWAIT_HOLDS | AWAIT_NEEDS_OWN_STAMP);
    struct lock_owner *owner = await.is_sound ? lock_owner_find(machine, head.id) : NULL;
    if (owner != NULL && owner->head.round == head.round &&
        (owner->state == LOCK_HELD || (owner->state == LOCK_WAITING && !await.holds))) {
        await.owner = owner;
    }
    return await;
}

static bool has_answer(const struct await *await)
{
    const struct lock_owner *owner = await->owner;
    return owner == NULL ||
           (await->holds ? owner->may_be_wanted
                         : owner->state == LOCK_HELD || owner->kind == OWNER_POLLS);
}

uint32_t locks_begin_await(const struct machine *machine, const struct request *await)
{
    const struct await asked = await_read(machine, await);
    struct lock_owner *owner = asked.owner;
    if (owner != NULL) {
        owner->recover_at_ms = owner->is_settled ? owner->recover_at_ms : 0;
        owner->may_be_wanted = asked.holds && lock_owner_is_wanted(machine, owner);
    }
    return has_answer(&asked) ? 0 : asked.wait_ms;
}

bool locks_can_answer(const struct machine *machine, const struct request *await)
{
    const struct await asked = await_read(machine, await);
    return has_answer(&asked);
}

/* Whether a key of the request needs a log entry before its row can be sent. Only a log entry can
 * remove what has expired, or convert a collection of release 0.1.0. */
static int needs_entry(struct machine *machine, const struct request *request, bool *out_needs)
{
    const bool may_need = machine->meta.list_count > 0 || machine->meta.expiring_count > 0;
    *out_needs = false;
    for (struct reader r = reader_of(request->args[2]);
         may_need && !*out_needs && reader_left(&r) > 0;) {
        struct value value;
        const int err = value_read_stored(machine, read_sized(&r), &value);
        if (err != Q_OK) {
            return err;
        }
        *out_needs = deadline_of(&value) <= machine_expiry_ms(machine) ||
                     (row_detail_of(request) == ROWS_WHOLE && value.exists &&
                      value_has_elements(value.type));
        value_release(machine, &value);
    }
    return Q_OK;
}

int cross_shard_await(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct await await = await_read(machine, request);
    const struct lock_owner *owner = await.owner;
    if (!await.is_sound || !key_list_is_sound(request->args[2])) {
        return answer_with(reply, ANSWER_MALFORMED, 0, 0);
    }
    if (owner == NULL) {
        return answer_with(reply, ANSWER_ABORTED, machine->meta.layout.aborted_to, 8);
    }
    if (await.holds || owner->state == LOCK_WAITING) {
        const bool stays =
            await.holds ? !lock_owner_is_wanted(machine, owner)
                        : owner->kind != OWNER_POLLS &&
                              lock_owner_is_blocked(machine, owner, machine_expiry_ms(machine));
        return stays ? answer_waiting(machine, owner, reply)
                     : answer_with(reply, ANSWER_CHANGED, 0, 0);
    }
    bool asks_again = (await.needs_own_stamp && !owner->has_own_stamp) ||
                      !lock_owner_has_claimed(machine, owner, request->args[2]);
    const int err = asks_again ? Q_OK : needs_entry(machine, request, &asks_again);
    if (err != Q_OK) {
        return err;
    }
    return asks_again ? answer_with(reply, ANSWER_CHANGED, 0, 0)
                      : answer_rows(machine, request, owner->stamp, reply);
}
