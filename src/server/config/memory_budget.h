/* One memory budget for a process, and the sizes of the caches and buffers that follow from it.
 *
 * The budget is --memory, as a size or a percentage, or else the cgroup's limit. The write-back
 * cache may take most of it, or half of the host's memory if there is no budget. Each other part
 * gets a share as its largest size. At run time, the memory ledger lowers the cache's limit by what
 * those parts use (base/resources/ledger.h). A part that has a setting of its own gets its share as
 * that setting's default, so an explicit value wins and --print-config shows the result.
 */
#ifndef Q_SERVER_CONFIG_MEMORY_BUDGET_H
#define Q_SERVER_CONFIG_MEMORY_BUDGET_H

#include "server/config/options.h"

/* The smallest budget of a process with one cell, and the addition for each further cell. */
#define MEMORY_MIN      ((uint64_t)80 * 1024 * 1024)
#define MEMORY_CELL_MIN ((uint64_t)48 * 1024 * 1024)

/* Sizes of the parts that have no setting, in bytes; 0 = the part's own default. */
struct memory_budget {
    uint64_t size;      /* For the whole process; 0 = there is no budget. */
    const char *source; /* "setting", "cgroup" or "none". */
    uint64_t split;     /* The setting memory-split: --memory is so many times `size`. */
    size_t block_cache; /* Never 0. */
    size_t rows;        /* The write-back cache with its flushed rows; at least table-memory. */
    size_t log;         /* Hard limit of the logs in memory. */
    size_t requests;    /* Requests in flight. */
    size_t log_pending;
    size_t changes;
    size_t stream_history;
    size_t command;         /* For the running command (db/machine/memory/meter.h). */
    size_t peer_queue;      /* Send queue of each link. */
    size_t peer_window;     /* Unacknowledged bytes of a shard or transfer, per peer. */
    size_t peer_pieces;     /* Large messages that wait for one peer. */
    size_t bulk;            /* The buffers of snapshots, transfers, reshards and backups. */
    size_t compaction_rows; /* Input rows of a compaction; cells share one compaction thread. */
};

/* Determines the budget and makes its shares the defaults in `options`. Returns false, with
 * `error`, if the budget is below the minimum. */
bool memory_budget_plan(struct options *options,
                        uint64_t cgroup_limit,
                        struct memory_budget *out_budget,
                        char *error,
                        size_t error_size);
/* Only checks the minimum, for a process that starts nodes but is not a node itself. */
bool memory_budget_check(const struct options *options,
                         uint64_t cgroup_limit,
                         char *error,
                         size_t error_size);
/* Reduces the parts to the share of one of `cell_count` cells. */
void memory_budget_divide(struct memory_budget *budget, size_t cell_count);

#endif
