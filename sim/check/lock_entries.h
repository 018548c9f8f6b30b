/* Limits the log entries that a transaction spends on acquiring its locks in one shard.
 *
 * Each such entry starts a round of the transaction's attempt. An attempt needs a new round when it
 * discovers more keys, when it yields its locks to an older transaction, and to renew its locks. A
 * round is wasted if the attempt was still queued from its last round, if it yields to a younger
 * attempt, or if it yields to the same older attempt again, since one yield keeps that attempt
 * ahead until it ends. Many wasted rounds indicate a livelock.
 */
#ifndef Q_SIM_CHECK_LOCK_ENTRIES_H
#define Q_SIM_CHECK_LOCK_ENTRIES_H

#include "db/machine/machine.h"
#include "sim/check/violation.h"

#define LOCK_ENTRY_PLACES 256
#define LOCK_ENTRY_RIVALS 8

/* A hash table of attempts; zeroed = empty. Attempts that collide overwrite each other, which only
 * lowers their counts. */
struct lock_entries {
    struct attempt_rounds {
        uint64_t id_hash;
        group_id group;
        uint32_t round;
        uint32_t wasted_count; /* Rounds that needlessly ended in a queue. */
        uint32_t demand;       /* Most keys requested; exclusive locks count twice. */
        uint32_t yield_count;
        uint64_t rivals[LOCK_ENTRY_RIVALS]; /* The last attempts that this one yielded to. */
        bool has_held;                      /* The attempt got its locks in `round`. */
    } places[LOCK_ENTRY_PLACES];
};

/* Call after each turn of the replica's node. */
void check_lock_entries(struct lock_entries *entries,
                        const struct machine *machine,
                        struct violation *violation);
/* Checks that a reshard freezes no key that a transaction has locked. Frozen keys refuse requests
 * until they have migrated, and the whole frozen range would have to wait for that lock. */
void check_frozen_locks(const struct machine *machine, struct violation *violation);

#endif
