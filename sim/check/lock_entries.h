/* Bounds the log entries that a transaction spends on its locks in one shard.
 *
 * An attempt needs a round for the keys that it finds, for each older transaction that it yields
 * to, and to renew what it holds. A round of one that is still queued achieves nothing. Nor does a
 * second yield to one attempt, which keeps its place ahead until it ends, or a yield to a younger
 * one: those are the steps of a livelock.
 */
#ifndef Q_SIM_CHECK_LOCK_ENTRIES_H
#define Q_SIM_CHECK_LOCK_ENTRIES_H

#include "db/machine/machine.h"
#include "sim/check/violation.h"

#define LOCK_ENTRY_PLACES 256
#define LOCK_ENTRY_RIVALS 8

/* Zeroed = empty. Attempts that share a place forget each other, which only lowers their counts. */
struct lock_entries {
    struct attempt_rounds {
        uint64_t id_hash;
        group_id group;
        uint32_t round;
        uint32_t wasted_count; /* Rounds that ended in a queue without a reason. */
        uint32_t demand;       /* The most that it has asked for: keys, and exclusive ones twice. */
        uint32_t yield_count;
        uint64_t rivals[LOCK_ENTRY_RIVALS]; /* The last attempts that it has yielded to. */
        bool has_held;                      /* It got its keys in `round`. */
    } places[LOCK_ENTRY_PLACES];
};

/* After a turn of a replica's node. */
void check_lock_entries(struct lock_entries *entries,
                        const struct machine *machine,
                        struct violation *violation);
/* A reshard freezes no key that a transaction holds: its whole range would wait for that lock. */
void check_frozen_locks(const struct machine *machine, struct violation *violation);

#endif
