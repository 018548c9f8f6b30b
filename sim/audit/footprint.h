/* Upper bounds on the disk and heap that a run may use, computed from its options and from what it
 * has written.
 *
 * DESIGN
 *
 * Each bound is the sum of all that must be kept, with each part at its limit. That sum is about
 * twice the most that any of 1,000 seeds used, so unbounded growth stands out. For example, a log
 * that was never truncated (seed 408) used seven times as much. The limits of individual queues are
 * checked in check/bounds.c.
 */
#ifndef Q_SIM_AUDIT_FOOTPRINT_H
#define Q_SIM_AUDIT_FOOTPRINT_H

#include "sim/check/violation.h"
#include "sim/run/options.h"

/* What the run has written so far. */
struct footprint_load {
    uint64_t operations;
    uint32_t filler_size;
    uint32_t filler_keys;
    uint64_t model_row_max;    /* The largest row that a model client's BITOP has stored. */
    uint64_t request_size_max; /* The most bytes that one client sent at once. */
    /* The most uncommitted entries and bytes that a leader's log has held. The number of clients
     * does not bound these: a client that times out retries, and its first attempt stays in the log
     * until committed. Only the leader's own limit does (see check/bounds.c). Seed 714153 showed
     * that, with 6 % message loss and one entry per message for 50 s. */
    uint64_t uncommitted_count;
    uint64_t uncommitted_bytes;
    /* The sum of all groups' newest terms. Each term is a log record, and a node cannot truncate
     * its log past an uncommitted entry, so all later term records stay (seed 4200484: 17 groups,
     * 120 terms). */
    uint64_t terms;
    /* Bytes of the largest log that a node has retained for lagging replicas. Simulated files
     * are on the heap. retained_log.h checks this size. */
    uint64_t log_retained;
    /* With the option purge_max: the largest state of a node. The pages of deleted collections then
     * stay for minutes, and snapshots carry them (seed 99100033). */
    uint64_t unpurged_size;
};

struct footprint {
    uint64_t disk_max; /* Bytes of one machine's files, without its retained log. */
    uint64_t heap_max; /* Heap bytes of the whole simulation: machines, network, histories. */
};

struct world;

void footprint_of_world(const struct world *world, struct footprint *out);
void footprint_of(const struct sim_options *options,
                  const struct footprint_load *load,
                  struct footprint *out);
/* Reports a violation if a machine's files exceed `disk_max`. */
void footprint_check_disk(struct violation *violation,
                          const struct footprint *footprint,
                          node_id node,
                          uint64_t used);
/* Reports a violation if the heap's peak exceeds `heap_max`. */
void footprint_check_heap(struct violation *violation,
                          const struct footprint *footprint,
                          uint64_t peak);

#endif
