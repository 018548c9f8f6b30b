/* Decides which transactions must wait for which in a shard's lock table. An *owner* is a
 * transaction, a *claim* is its hold on or wait for one key, and a *wide* owner locks the whole
 * shard. */
#include "db/cross_shard/lock_table.h"
#include "db/machine/contention.h"

bool lock_owner_is_older(const struct lock_owner *a, const struct lock_owner *b)
{
    if (a->head.age != b->head.age) {
        return a->head.age < b->head.age;
    }
    return a->head.id.process != b->head.id.process ? a->head.id.process < b->head.id.process
                                                    : a->head.id.number < b->head.id.number;
}

bool claims_conflict(const struct key_claim *a, const struct key_claim *b, uint64_t now_ms)
{
    if (a->owner->kind == OWNER_RESERVES && b->owner->kind == OWNER_RESERVES) {
        return false;
    }
    return a->shared_until_ms <= now_ms || b->shared_until_ms <= now_ms;
}

/* ---- keys ---- */

/* All holders of a key have the same lock mode, so checking the first holder other than `own` is
 * enough. */
static bool conflicts_with_holder(const struct key_claim *own, uint64_t now_ms)
{
    const struct list *holders = &own->queue->holders;
    struct list *first = holders->next == &own->link ? own->link.next : holders->next;
    return first != holders && claims_conflict(claim_at(first), own, now_ms);
}

static bool conflicts_with_older_waiter(const struct key_claim *own, uint64_t now_ms)
{
    const struct list *waiters = &own->queue->waiters;
    for (struct list *link = waiters->next;
         link != waiters && lock_owner_is_older(claim_at(link)->owner, own->owner);
         link = link->next) {
        if (claims_conflict(claim_at(link), own, now_ms)) {
            return true;
        }
    }
    return false;
}

static bool claim_is_blocked(const struct key_claim *own, uint64_t now_ms)
{
    return conflicts_with_holder(own, now_ms) ||
           (!own->is_held && conflicts_with_older_waiter(own, now_ms));
}

static uint32_t count_before(const struct list *claims, const struct key_claim *own)
{
    uint32_t count = 0;
    for (const struct list *link = claims->next; link != claims && link != &own->link;
         link = link->next) {
        count++;
    }
    return count;
}

/* ---- whole shards ---- */

static bool goes_before(const struct lock_owner *other, const struct lock_owner *owner)
{
    return other != NULL && other != owner &&
           (other->state == LOCK_HELD ||
            (other->state == LOCK_WAITING && lock_owner_is_older(other, owner)));
}

bool lock_owner_waits_for_shard(const struct machine *machine, const struct lock_owner *owner)
{
    const struct list *wide = &machine->locks->wide;
    for (struct list *link = wide->next; link != wide; link = link->next) {
        if (goes_before(LIST_ITEM(link, struct lock_owner, wide_link), owner)) {
            return true;
        }
    }
    return false;
}

/* Counts, up to `most`, the owners that `owner` must wait for because one of the two locks the
 * whole shard. */
static uint32_t count_wide_conflicts(const struct machine *machine,
                                     const struct lock_owner *owner,
                                     uint32_t most)
{
    if (!lock_owner_is_wide(owner)) {
        return lock_owner_waits_for_shard(machine, owner);
    }
    uint32_t count = 0;
    for (size_t row = 0; row < machine->meta.layout.lock_rows && count < most; row++) {
        count += goes_before(machine->locks->owners[row], owner);
    }
    return count;
}

/* ---- owners ---- */

bool lock_owner_is_blocked(const struct machine *machine,
                           const struct lock_owner *owner,
                           uint64_t now_ms)
{
    if (owner == machine->locks->wide_holder) {
        return false;
    }
    for (const struct key_claim *own = owner->claims; own != NULL; own = own->next) {
        if (claim_is_blocked(own, now_ms)) {
            return true;
        }
    }
    return owner->state != LOCK_HELD && count_wide_conflicts(machine, owner, 1) > 0;
}

uint32_t lock_owner_count_ahead(const struct machine *machine, const struct lock_owner *owner)
{
    if (owner->state != LOCK_WAITING) {
        return 0;
    }
    /* A coordinator that polls sleeps longer for each owner that is ahead of it. */
    uint32_t longest =
        count_wide_conflicts(machine, owner, owner->kind == OWNER_POLLS ? 1 : UINT32_MAX);
    const uint64_t now_ms = machine_expiry_ms(machine);
    for (const struct key_claim *own = owner->claims; own != NULL; own = own->next) {
        if (claim_is_blocked(own, now_ms)) {
            const uint32_t length =
                count_before(&own->queue->holders, own) + count_before(&own->queue->waiters, own);
            longest = length > longest ? length : longest;
        }
    }
    return longest;
}

static void note_wanted(struct lock_owner *holder, const struct lock_owner *waiter)
{
    if (holder != NULL && holder->state == LOCK_HELD && lock_owner_is_older(waiter, holder)) {
        holder->may_be_wanted = true;
    }
}

void lock_owner_note_waiting(const struct machine *machine, const struct lock_owner *owner)
{
    const uint64_t now_ms = machine_expiry_ms(machine);
    for (const struct key_claim *own = owner->claims; own != NULL; own = own->next) {
        if (!claim_is_blocked(own, now_ms)) {
            continue;
        }
        machine_note_conflict(machine, claim_key(own));
        const struct list *holders = &own->queue->holders;
        for (struct list *link = holders->next; link != holders; link = link->next) {
            note_wanted(claim_at(link)->owner, owner);
        }
    }
    note_wanted(machine->locks->wide_holder, owner);
    for (size_t row = 0; lock_owner_is_wide(owner) && row < machine->meta.layout.lock_rows; row++) {
        note_wanted(machine->locks->owners[row], owner);
    }
}

bool lock_owner_is_wanted(const struct machine *machine, const struct lock_owner *holder)
{
    const uint64_t now_ms = machine_expiry_ms(machine);
    for (const struct key_claim *own = holder->claims; own != NULL; own = own->next) {
        if (conflicts_with_older_waiter(own, now_ms)) {
            return true;
        }
    }
    return count_wide_conflicts(machine, holder, 1) > 0;
}
