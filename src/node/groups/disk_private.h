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
    uint64_t step;    /* Bytes stored after which the disk is measured early. */
    uint64_t charged; /* Bytes counted towards `step` since the last measurement. */
    uint64_t report_at_ms;
    uint64_t reported_at_ms;
    uint32_t reports_left;
    uint32_t report_count;
    uint64_t short_until_ms;   /* Until then some peer may be short of space. */
    uint64_t patient_until_ms; /* See disk_space_may_return. */
    uint64_t calm_since_ms;    /* Little has been logged since this time. */
    wal_lsn calm_from;         /* The log position at calm_since_ms. */
    uint64_t refill_size;      /* Bytes of the snapshots that dropped replicas wait for. */
    uint64_t stuck_ms;         /* See disk_admission_is_stuck. */
    struct {
        keyspace_id id;
        uint64_t size;
        uint64_t patient_until_ms; /* The same for the keyspace's quota. */
    } sizes[CLUSTER_KEYSPACES_MAX];
    size_t size_count;
    bool has_new_sizes;
    uint64_t sizes_at_ms; /* Earliest next node_measure_keyspaces. */
};

/* Returns the free space needed to leave a disk level that was entered below `threshold`. */
static inline uint64_t disk_with_hysteresis(uint64_t threshold)
{
    return threshold + threshold / 8;
}

/* Returns the space that `size` bytes of new data need, including the space to compact them. */
static inline uint64_t disk_cost_of(const struct disk_usage *usage, uint64_t size)
{
    return size + min_u64(size, minus_u64(usage->compaction_max, usage->data + usage->unflushed));
}

/* Whether the shard's majority depends on this node. Other replicas count only if they are
 * reachable and their disks are not exhausted. */
bool disk_space_is_needed(const struct groups *groups, group_id group);

#endif
