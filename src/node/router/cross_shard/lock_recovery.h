/* Finishes the transactions whose coordinator has gone silent, in the shards that a node leads.
 *
 * A transaction commits by a *decision* in its *home* shard, which then holds the writes
 * (*deliveries*) for the other shards. A lock or decision is *idle* when its coordinator has been
 * silent for too long. For an idle lock, the home is asked to abort the transaction, and the lock
 * is released unless the home had already committed it. An idle decision is delivered to its other
 * shards, and forgotten when its coordinator can no longer ask for it. An idle reservation
 * (reservations.h) is simply released. If the coordinator was only slow, the transaction merely has
 * to be attempted again; correctness is not affected.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_LOCK_RECOVERY_H
#define Q_NODE_ROUTER_CROSS_SHARD_LOCK_RECOVERY_H

#include "node/router/cross_shard/host.h"

/* Classes of decisions by the size of their deliveries. No decision waits for one of another
 * class. */
enum delivery_class { DELIVERY_SMALL, DELIVERY_MEDIUM, DELIVERY_LARGE, DELIVERY_CLASSES };

/* Initially zeroed, except for `host`. */
struct lock_recovery {
    const struct cross_shard_host *host; /* Borrowed. */
    uint64_t look_at_ms; /* Time of the next check; 0 = no shard led here has a transaction. */
    size_t in_flight_bytes[DELIVERY_CLASSES];
    uint64_t count; /* Locks and decisions that were acted on. */
};

/* Schedules a check. Call it when a shard that is led here has transactions. */
void lock_recovery_watch(struct lock_recovery *recovery);
void lock_recovery_turn(struct lock_recovery *recovery);

static inline uint64_t lock_recovery_deadline(const struct lock_recovery *recovery)
{
    return recovery->look_at_ms != 0 ? recovery->look_at_ms : UINT64_MAX;
}

#endif
