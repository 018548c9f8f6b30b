/* Bounds the log entries that a transaction spends on its locks in one shard.
 *
 * An attempt needs a round for the keys that it finds, for each older transaction that it yields
 * to, and to renew what it holds. A round of one that is still queued achieves nothing.
 */
#ifndef Q_SIM_CHECK_LOCK_ENTRIES_H
#define Q_SIM_CHECK_LOCK_ENTRIES_H

#include "db/machine/machine.h"
#include "sim/check/violation.h"

#define LOCK_ENTRY_PLACES 256

/* Zeroed = empty. Attempts that share a place forget each other, which only lowers their counts. */
struct lock_entries {
    struct attempt_rounds {
        uint64_t id_hash;
        group_id group;
        uint32_t round;
        uint32_t queued_count; /* Rounds that were seen to begin and end in a queue. */
        bool has_held;         /* It got its keys in `round`, so the next is not wasted. */
    } places[LOCK_ENTRY_PLACES];
};

/* After a turn of a replica's node. */
void check_lock_entries(struct lock_entries *entries,
                        const struct machine *machine,
                        struct violation *violation);

#endif
