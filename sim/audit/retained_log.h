/* Checks the log that nodes retain for lagging Raft replicas against docs/guide/capacity.md:
 *
 * - For a replica that is away: `log_retain_min` or the node's data, within half of the free space.
 * - For one that is catching up or receiving a snapshot: the free space.
 * - Once all have caught up: nothing.
 *
 * A replica counts as catching up only if the simulated network has delivered its messages.
 */
#ifndef Q_SIM_AUDIT_RETAINED_LOG_H
#define Q_SIM_AUDIT_RETAINED_LOG_H

#include <stdint.h>

struct world;

/* Of one machine. */
struct retained_log {
    uint64_t size;            /* Of its retained files, including those that await deletion. */
    uint64_t refill_until_us; /* Others may treat it as catching up until then. */
    uint64_t snapshot_at_us;  /* When it last answered the sender of a snapshot; 0 = never. */
    uint32_t excess_count;    /* Samples in a row that were over the limit. */
};

/* Updates each machine's part, and reports a node that stays over its limit. */
void retained_log_sample(struct world *world);

#endif
