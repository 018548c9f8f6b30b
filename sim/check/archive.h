/* Checks the simulated log archive. Its entries must be the committed ones. When it claims to be
 * complete up to some time (its watermark), it must have all entries committed before then. Every
 * gap must have a cause, and restores to several points in time must give consistent states. */
#ifndef Q_SIM_CHECK_ARCHIVE_H
#define Q_SIM_CHECK_ARCHIVE_H

#include "db/archive/log_tracker.h"
#include "sim/world/limits.h"

/* Entries beyond this size are checked, but not kept for restores. */
#define ARCHIVE_LOG_SIZE_MAX ((size_t)4 * 1024 * 1024)

struct world;

struct archive_base {
    keyspace_id keyspace;
    struct engine *rows; /* Owned. */
    uint64_t time_ms;    /* The latest time of the base backup's shard snapshots. */
};

struct archive_progress {
    raft_index last[SIM_GROUPS_MAX]; /* UINT64_MAX = the group is not followed. */
    uint64_t entry_count;
    size_t log_size;
    uint64_t complete_ms;
};

struct archive_check {
    struct world *world;
    bool has_begun; /* The archiver has saved its log positions at least once. */
    struct archive_progress delivered;
    struct archive_progress saved;
    struct cluster_members founders[SIM_GROUPS_MAX];
    struct buf log;       /* Owned: group u32, index u64 and the entry, for each one. */
    struct buf checksums; /* Owned: each archived struct log_checksum. */
    struct buf commits;   /* Owned: the commit indexes at each request. */
};

void archive_check_init(struct archive_check *check, struct world *world);
void archive_check_deinit(struct archive_check *check);

/* These three callbacks receive what the archiver's log tracker delivers. `context` is the struct
 * archive_check. */
void archive_check_entries(void *context, const struct log_batch *batch);
void archive_check_map(void *context, const struct cluster_map *map, uint64_t time_ms);
void archive_check_checksum(void *context, const struct log_checksum *checksum);

/* Records the groups' commit indexes at the time when the archiver sends a request. */
void archive_check_asked(struct archive_check *check);
void archive_check_saved(struct archive_check *check, struct bytes positions);
void archive_check_crashed(struct archive_check *check);
/* Checks the claim that the archive has every entry committed up to `complete_ms`, in simulated
 * time. */
void archive_check_watermark(const struct archive_check *check, uint64_t complete_ms);
/* Returns a description of what may have destroyed entries of the group that the archive lacks, or
 * NULL. */
const char *archive_check_gap_cause(const struct archive_check *check, group_id group);
void archive_check_gap(const struct archive_check *check, group_id group, const char *why);

/* Defined in archive_restore.c. */
void archive_check_restores(const struct archive_check *check,
                            const struct archive_base *base,
                            bool has_caught_up);

#endif
