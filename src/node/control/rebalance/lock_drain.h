/* Lets the transactions in a range of slots finish before a reshard freezes it.
 *
 * A freeze blocks writes to the range until its keys have migrated. It cannot be undone, and frozen
 * keys move only once they are unlocked, so one long lock would stall the whole range. The leader
 * therefore first stops new locks in the range (router/cross_shard/lock_gate.h). If a lock outlasts
 * an election timeout, new locks are admitted again, except in that lock's slot. Once the wait for
 * that lock has taken as long as copying the range's rows did, the range is shortened to end before
 * that slot. The slot migrates alone afterwards. So overlapping long transactions cannot starve a
 * reshard.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_LOCK_DRAIN_H
#define Q_NODE_CONTROL_REBALANCE_LOCK_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

enum drain_phase {
    DRAIN_IDLE,    /* All locks are admitted. */
    DRAIN_RANGE,   /* The range admits no new locks. */
    DRAIN_BLOCKED, /* One slot has a long-held lock, and admits no new ones. */
    DRAIN_RELEASED /* That lock is gone. Its slot stays closed while the copy catches up. */
};

/* Starts zeroed, except for `replica`. */
struct lock_drain {
    struct replica *replica; /* Borrowed: the leader of the source shard. */
    enum drain_phase phase;
    uint64_t until_ms;  /* When DRAIN_RANGE or DRAIN_RELEASED ends. */
    uint64_t began_ms;  /* Time of the first step for this range; 0 = none yet. */
    uint64_t cut_at_ms; /* When to shorten the blocked range; 0 = it has not been blocked. */
    uint16_t end;       /* End of the range, unless the phase is DRAIN_IDLE. */
    uint16_t lone_end;  /* The slot before this one moves alone; 0 = none does. */
};

/* Call at each step for the range from the first unmoved slot to `end`. `is_ready` means that only
 * locks can still delay its freeze. If it returns true, propose the freeze now, and reset the drain
 * when that is answered. */
bool lock_drain_step(struct lock_drain *drain, uint16_t end, bool is_ready);
/* Admits all locks again. A shortened range stays shortened. */
void lock_drain_reset(struct lock_drain *drain);
/* Returns the end of the current range if it was shortened, else 0. */
uint16_t lock_drain_cut(const struct lock_drain *drain);

#endif
