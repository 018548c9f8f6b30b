/* Checks the amount of log that nodes retain for lagging Raft replicas against the limits in
 * docs/guide/capacity.md:
 * - For an absent replica: the larger of `log_retain_min` and the node's data, within half of the
 *   free space.
 * - For a replica that is catching up or receiving a snapshot: the free space.
 * - Once all replicas have caught up: nothing.
 *
 * A replica counts as catching up only if the simulated network has delivered its messages.
 */
#ifndef Q_SIM_AUDIT_RETAINED_LOG_H
#define Q_SIM_AUDIT_RETAINED_LOG_H

#include <stdbool.h>
#include <stdint.h>

struct host;
struct world;

/* The checker's state for one machine. */
struct retained_log {
    uint64_t size; /* Bytes of retained log files, including those that await deletion. */
    uint64_t refill_until_us; /* Peers may treat this node as catching up until then. */
    uint64_t snapshot_at_us;  /* When the node last answered a snapshot's sender; 0 = never. */
    uint32_t excess_count;    /* Samples in a row that were over the limit. */
    bool has_trimmed;         /* It has been within the limit since the last sample. */
    uint64_t limit;           /* At that sample. */
};

/* Call after each of the node's log jobs, which delete the segments that it has trimmed. */
void retained_log_note_job(struct host *host);

/* Updates each machine's state, and reports a node that stays over its limit. */
void retained_log_sample(struct world *world);

#endif
