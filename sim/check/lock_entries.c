#include "sim/check/lock_entries.h"

#include "db/cross_shard/lock_table.h"

/* The limit for one attempt, however long it waits. */
#define WASTED_ROUNDS_MAX 24

/* Returns true if the owner wants more keys or stronger locks than before. */
static bool note_demand(struct attempt_rounds *seen, const struct lock_owner *owner)
{
    uint32_t demand = 0;
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        demand += claim->shared_until_ms == CLAIM_EXCLUSIVE ? 2 : 1;
    }
    const bool has_grown = demand > seen->demand;
    seen->demand = has_grown ? demand : seen->demand;
    return has_grown;
}

static bool compete(const struct lock_owner *a, const struct lock_owner *b)
{
    for (const struct key_claim *own = a->claims; own != NULL; own = own->next) {
        for (const struct key_claim *other = b->claims; other != NULL; other = other->next) {
            if (own->queue == other->queue) {
                return true;
            }
        }
    }
    return lock_owner_is_wide(a) || lock_owner_is_wide(b);
}

/* True if an older attempt wants the owner's keys, and has not caused a yield before. */
static bool note_rival(struct attempt_rounds *seen,
                       const struct machine *machine,
                       const struct lock_owner *owner)
{
    for (size_t row = 0; row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *rival = lock_owner_at(machine, row);
        bool is_new = rival != NULL && rival->state != LOCK_COMMITTED &&
                      lock_owner_is_older(rival, owner) && compete(rival, owner);
        for (size_t i = 0; is_new && i < LOCK_ENTRY_RIVALS; i++) {
            is_new = seen->rivals[i] != rival->link.hash;
        }
        if (is_new) {
            seen->rivals[seen->yield_count++ % LOCK_ENTRY_RIVALS] = rival->link.hash;
            return true;
        }
    }
    return false;
}

void check_lock_entries(struct lock_entries *entries,
                        const struct machine *machine,
                        struct violation *violation)
{
    for (size_t row = 0; row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *owner = lock_owner_at(machine, row);
        if (owner == NULL || owner->kind == OWNER_POLLS) {
            continue;
        }
        struct attempt_rounds *seen =
            &entries->places[(owner->link.hash + machine->group) % LOCK_ENTRY_PLACES];
        const bool is_known = seen->group == machine->group && seen->id_hash == owner->link.hash;
        if (owner->state != LOCK_WAITING) {
            seen->has_held |= is_known && owner->head.round >= seen->round;
            continue;
        }
        if (!is_known) {
            *seen = (struct attempt_rounds){.id_hash = owner->link.hash, .group = machine->group};
        }
        if (owner->head.round <= seen->round) {
            continue;
        }
        seen->round = owner->head.round;
        const bool asks_for_more = note_demand(seen, owner);
        seen->wasted_count +=
            !seen->has_held || !(asks_for_more || note_rival(seen, machine, owner));
        seen->has_held = false;
        if (seen->wasted_count > WASTED_ROUNDS_MAX) {
            violation_report(violation, "lock_entries",
                             "attempt %llu has logged %u entries to wait for its locks in group %u",
                             (unsigned long long)owner->head.id.number, seen->wasted_count,
                             seen->group);
        }
    }
}

void check_frozen_locks(const struct machine *machine, struct violation *violation)
{
    const struct slot_ownership *ownership = &machine->ownership;
    if (ownership->frozen > ownership->passed && locks_hold_frozen_keys(machine)) {
        violation_report(violation, "frozen_locks",
                         "group %u has frozen the slots %u to %u, in which a key is locked",
                         machine->group, ownership->passed, ownership->frozen - 1U);
    }
}
