#include "sim/check/lock_entries.h"

#include "db/cross_shard/lock_table.h"

/* However long the attempt waits. */
#define QUEUED_ROUNDS_MAX 24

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
        seen->queued_count += !seen->has_held;
        seen->has_held = false;
        if (seen->queued_count > QUEUED_ROUNDS_MAX) {
            violation_report(violation, "lock_entries",
                             "attempt %llu has logged %u entries to wait for its locks in group %u",
                             (unsigned long long)owner->head.id.number, seen->queued_count,
                             seen->group);
        }
    }
}
