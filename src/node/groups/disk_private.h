/* The state that disk_space.c and disk_admission.c share. */
#ifndef Q_NODE_GROUPS_DISK_PRIVATE_H
#define Q_NODE_GROUPS_DISK_PRIVATE_H

#include "base/min_max.h"
#include "node/groups/disk_space.h"
#include "store/wal/wal.h"

struct disk_space {
    struct disk_probe probe;
    struct disk_status status;
    uint64_t measure_at_ms;
    uint64_t step;    /* The disk is measured early after so many bytes, ... */
    uint64_t charged; /* ... of which these have been counted. */
    uint64_t report_at_ms;
    uint64_t reported_at_ms;
    uint32_t reports_left;
    uint32_t report_count;
    uint64_t short_until_ms; /* Until then some peer may be short of space. */
    uint64_t calm_since_ms;  /* Little was logged since then, ... */
    wal_lsn calm_from;       /* ... when the log had come so far. */
    uint64_t refill_size;    /* Of the snapshots that dropped replicas wait for. */
    uint64_t stuck_ms;       /* See disk_admission_is_stuck. */
    struct {
        keyspace_id id;
        uint64_t size;
    } sizes[CLUSTER_KEYSPACES_MAX];
    size_t size_count;
    bool has_new_sizes;
};

/* The free space at which a level is left again. */
static inline uint64_t disk_with_hysteresis(uint64_t threshold)
{
    return threshold + threshold / 8;
}

/* `size` bytes of new data, and the space to compact them. */
static inline uint64_t disk_cost_of(const struct disk_usage *usage, uint64_t size)
{
    return size + min_u64(size, minus_u64(usage->compaction_max, usage->data + usage->unflushed));
}

/* Whether the other replicas that are heard and above their floor are no majority of the shard. */
bool disk_space_is_needed(const struct groups *groups, group_id group);

#endif
