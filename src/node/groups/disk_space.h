/* Tracks free space on the disks of the cluster, and the sizes of keyspaces, so that writes are
 * refused before a disk is full.
 *
 * DESIGN (docs/decisions/0067-full-disks-and-damage.md) A node measures its own disk and tells its
 * peers while it is short of space. There are two thresholds of free space: the *reserve*, and the
 * lower *floor*. A write is checked here before it is logged, so a refusal means that nothing was
 * done. A shard has room while a majority of its replicas are above their reserve: one full disk
 * must not stop a cluster. A replica stops adding data at its floor, and catches up when it has
 * room again (disk_admission.h).
 *
 * The peers' reports are advisory, and expire. No replicated state depends on them.
 */
#ifndef Q_NODE_GROUPS_DISK_SPACE_H
#define Q_NODE_GROUPS_DISK_SPACE_H

#include "base/cursor.h"
#include "core/cluster/map.h"
#include "node/parts.h"

struct request;

/* These values are sent to peers. */
enum disk_level {
    DISK_OK = 0,
    DISK_LOW = 1,      /* Below the reserve. */
    DISK_EXHAUSTED = 2 /* Below the floor. */
};

/* In bytes. */
struct disk_usage {
    uint64_t free;    /* Free space, once everything in memory has been flushed. */
    uint64_t reserve; /* 0 = writes are never refused. */
    uint64_t floor;   /* Invariant: floor <= reserve. */
    uint64_t data;    /* Size of the engine's files. */
    uint64_t unflushed;
    uint64_t compacting;     /* The part of `free` that a running compaction still occupies. */
    uint64_t margin;         /* The part of the floor that is not for compactions; 0 = not known. */
    uint64_t compaction_max; /* Reserve and floor allow for compacting the data, up to this size. */
    bool is_reclaiming;      /* A compaction that frees space is running, or is about to. */
};

/* Callbacks and settings by which the host (server or simulator) describes the node's storage. */
struct disk_probe {
    void *context;
    struct disk_usage (*measure)(void *context);
    /* Approximate bytes stored under the keys [from, to). */
    uint64_t (*size_of)(void *context, struct bytes from, struct bytes to); /* May be NULL. */
    /* The part of those that a compaction would free. May be NULL. */
    uint64_t (*garbage_of)(void *context, struct bytes from, struct bytes to);
    /* A write to the engine would wait for a flush now. */
    bool (*is_stalled)(void *context);
    /* Compactions are so far behind that more writes may soon stall. May be NULL. */
    bool (*compactions_are_behind)(void *context);
    uint64_t log_shrink_min; /* A smaller log is never truncated to free space. */
    uint32_t idle_after_ms;  /* Idle = under log_shrink_min / 4 bytes logged in this time. */
    uint32_t patience_ms;    /* See disk_space_may_return. */
};

struct disk_status {
    struct disk_usage usage;
    uint64_t retained_bytes; /* Log kept for lagging replicas, when `usage` was measured. */
    uint64_t room;     /* usage.free, less what accepted writes will cost. It sets the level. */
    uint64_t writable; /* Free space, less accepted writes and a running compaction. */
    uint64_t needed;   /* Further space needed to catch up and be above the reserve. */
    enum disk_level level;
    bool is_blocked; /* A replica is blocked, or dropped and still empty (disk_admission.h). */
    bool is_measured;
    bool is_idle;
    bool is_over_quota; /* Some keyspace has reached its quota. */
    uint64_t refusals;  /* Writes refused since the start. */
};

/* Whether the node is below its reserve, or has no room for the data of one of its replicas. */
static inline bool disk_status_is_short(const struct disk_status *status)
{
    return status->level != DISK_OK || status->is_blocked;
}

/* Whether most of the space for a compaction is left. */
static inline bool disk_status_can_compact(const struct disk_status *status)
{
    return status->room >= status->usage.floor / 4 * 3;
}

/* The stored bytes from which a keyspace refuses writes; 0 = no limit. With an eviction policy the
 * quota counts live bytes instead (node/raft/eviction/eviction.h). */
static inline uint64_t stored_quota_of(const struct cluster_keyspace *keyspace)
{
    return keyspace->eviction == EVICTION_NONE ? keyspace->quota : 0;
}

/* Starts measuring the disk. Without this call a node treats its disk as unlimited, but still heeds
 * its peers' reports. */
void node_watch_disk(struct groups *groups, const struct disk_probe *probe);
struct disk_status node_disk_status(const struct groups *groups);
/* Returns the disk level of this node or a peer; DISK_OK if it is not known. */
enum disk_level node_disk_level(const struct groups *groups, node_id id);
/* Whether some peer has been below its reserve in the last seconds. */
bool disk_space_has_short_peer(const struct groups *groups);
/* Returns the bytes of a keyspace, counting one replica of each shard. For a keyspace without a
 * quota the value is up to 10 s old. */
uint64_t node_keyspace_size(const struct groups *groups, keyspace_id id);
/* Brings node_keyspace_size up to date for the shards that have a replica here. Does nothing within
 * a millisecond for each shard after the last time, which bounds the cost of frequent calls. */
void node_measure_keyspaces(struct groups *groups);

void disk_space_init(struct groups *groups);
void disk_space_deinit(struct groups *groups);
/* Measures the disk if that is due. Returns whether disk_space_report is due. */
bool disk_space_poll(struct groups *groups);
/* Measures the keyspaces, reviews the blocked replicas, and reports to the peers. */
void disk_space_report(struct groups *groups, bool receives_snapshot);
uint64_t disk_space_deadline(const struct groups *groups);
void disk_space_receive(struct groups *groups, node_id from, struct reader *r);

#define DISK_REFUSAL_SIZE 256
/* True, with the reason, when the shard has no room for a write that adds `size` bytes. */
bool disk_space_is_short(const struct groups *groups,
                         group_id group,
                         uint64_t size,
                         char out_why[DISK_REFUSAL_SIZE]);
/* Whether the shard's writes that lack room should wait for it: the shortage has begun, or a
 * compaction that can end it has been running, within the last `patience_ms`. */
bool disk_space_may_return(const struct groups *groups, group_id group);
void disk_space_count_refusal(struct groups *groups);
/* Counts bytes that are being stored, and measures the disk early if they could change its level.
 */
void disk_space_charge(struct groups *groups, uint64_t size);
/* The bytes that may be stored between two calls of disk_space_charge. */
uint64_t disk_space_step(const struct groups *groups);
/* Whether a majority of the shard's replicas are reachable and above their reserve. */
bool disk_space_majority_has_room(const struct groups *groups, const struct cluster_shard *shard);
/* True when this node is below its floor, and a majority of the shard has room without it. */
bool disk_space_defers_to_others(const struct groups *groups, group_id group);
/* The engine's estimate of the bytes of the local replica; 0 if there is no estimate. */
uint64_t disk_space_shard_size(const struct groups *groups, group_id group);
/* Returns the size to truncate the log to, if the log takes space that is needed or is large
 * compared with the data of an idle node. Otherwise returns 0. */
uint64_t disk_space_log_target(const struct groups *groups);
bool disk_is_stalled(const struct groups *groups);
bool disk_compactions_are_behind(const struct groups *groups);

#endif
