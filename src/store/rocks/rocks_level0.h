/* Decides when RocksDB compacts level 0, and measures the backlog of compactions. Does no I/O.
 * Internal to store/rocks.
 *
 * Each flush adds a file to level 0. It contains a shard's applied index, so it overlaps most of
 * the base level (the next used level), and each compaction of level 0 rewrites that level.
 * Collecting more flushes first saves writes, but costs disk space and read time. A *deferred
 * merge* collects the most, and compacts them straight into the last level
 * (docs/decisions/0179-deferred-merges.md).
 */
#ifndef Q_STORE_ROCKS_ROCKS_LEVEL0_H
#define Q_STORE_ROCKS_ROCKS_LEVEL0_H

#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_properties.h"
#include "store/rocks/rocks_space.h"

/* ---- the files of level 0 ---- */

#define LEVEL0_REMEMBERED_FILES 64

struct level0_file {
    uint64_t size;
    uint64_t largest_row;
};

/* The latest flushes. A compaction of level 0 holds one block of each file in memory, and a block
 * contains whole rows. */
struct level0_history {
    struct level0_file files[LEVEL0_REMEMBERED_FILES]; /* The newest first; zeroed if unused. */
    uint64_t row_bytes_max; /* Limit of the rows that a compaction holds; 0 = none. */
    uint64_t readahead; /* Readahead buffer of each input file, which copies its block; 0 = none. */
};
void rocks_level0_note_file(struct level0_history *history, struct level0_file file);
/* Level 0 had `old_count` files, and after a compaction has files of these sizes, the newest first.
 * RocksDB 9 may merge files within level 0; such a file takes the place of its inputs in the
 * history. Returns how many of the newest files are unchanged flushes. */
size_t rocks_level0_note_compaction(struct level0_history *history,
                                    uint64_t old_count,
                                    const uint64_t *sizes,
                                    size_t count);
/* Estimates the memory that a compaction of the newest `files` files holds before it has written a
 * row. */
uint64_t rocks_level0_compaction_bytes(const struct level0_history *history, uint64_t files);
/* Whether level 0 has enough files for a compaction, and their largest rows together reach
 * `row_bytes_max`. */
bool rocks_level0_is_crowded(const struct level0_history *history, uint64_t files);
/* Whether the files that LEVEL0_BATCHED collects would stay below `row_bytes_max`, judging by the
 * latest flushes. */
bool rocks_level0_may_batch(const struct level0_history *history);

/* ---- when they are compacted ---- */

/* A compaction is due at `trigger`, by the count of files or by their size. */
struct level0_plan {
    enum level0_policy policy;
    struct level0_size trigger;
    uint64_t last_level_size; /* With LEVEL0_DEFERRED, all bytes beyond these count as level 0. */
};

/* Returns the fixed plan of LEVEL0_PROMPT or LEVEL0_BATCHED. For LEVEL0_DEFERRED, whose trigger
 * varies, returns the plan with the largest trigger that the default disk reserve allows. */
struct level0_plan rocks_level0_default_plan(enum level0_policy policy);
/* Returns the plan with the fewest writes that `order`, the free disk space and `row_bytes_max`
 * allow. */
struct level0_plan rocks_level0_plan(const struct level0_history *history,
                                     struct rocks_layout layout,
                                     struct reclaim_order order);
/* Whether a deferred merge should begin. */
bool rocks_level0_is_merge_due(struct level0_plan plan, struct rocks_layout layout);
/* The free bytes below which a deferred merge is abandoned. */
uint64_t rocks_level0_free_min(struct rocks_layout layout, struct reclaim_order order);

enum compaction_backlog {
    BACKLOG_NONE,
    BACKLOG_LATE,   /* Compactions get a larger share of a core. */
    BACKLOG_BEHIND, /* Compactions are not paced. */
    BACKLOG_FULL    /* Flushes wait, too. */
};

/* `pending` is RocksDB's estimate of the bytes that wait for compaction in all levels. */
enum compaction_backlog rocks_level0_backlog(struct level0_size level,
                                             struct level0_size trigger,
                                             uint64_t pending);

#endif
