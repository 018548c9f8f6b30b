/* Decides how much memory a cell's write-back cache may take for its rows, and resizes the cache to
 * that (docs/internals/memory.md).
 *
 * The cache takes what nothing else needs. Its limit is the lowest of:
 * - its planned size (server/config/memory_budget.h), less what the memory ledger gives to others;
 * - what the host and the enclosing cgroups can spare (server/memory/pressure.h);
 * - what leaves room for the data files, if they fit and the rows do not
 * (server/memory/file_room.h);
 * - half of what everything else leaves of each hard limit (server/memory/hard_limits.h);
 * - for a while after a refused allocation, half of its size then (server/memory/out_of_memory.h);
 * - what CONFIG SET maxmemory leaves. That setting also lowers the size of the log in memory.
 *
 * A higher limit takes effect at once. A large cache approaches a lower one in steps, unless a
 * command that cannot wait needs the memory.
 */
#ifndef Q_SERVER_MEMORY_ROW_LIMIT_H
#define Q_SERVER_MEMORY_ROW_LIMIT_H

#include "server/config/config.h"
#include "server/memory/file_room.h"
#include "server/memory/hard_limits.h"
#include "server/memory/pressure.h"

#include <stdatomic.h>

/* A smaller cache uses no slabs (store/cache/row_slabs.h), and shrinks at once. */
#define ROW_LIMIT_LARGE ((size_t)48 * 1024 * 1024)

struct server;

/* CONFIG SET maxmemory limits the whole process, so its cells share this. */
struct process_memory {
    _Atomic uint64_t max[PROCESS_CELLS_MAX]; /* Each cell's setting; 0 = none. The lowest counts. */
    _Atomic uint64_t shrinkable;             /* The sum of the cells' `shrinkable`. */
};

struct row_limit {
    struct cgroup_paths cgroups;
    struct memory_pressure pressure; /* The last sample of host and cgroup memory. */
    struct file_room file_room;
    const char *unreadable;  /* Static: a file that the last sample could not read, or NULL. */
    uint64_t current;        /* The limit that the cache has. */
    uint64_t by_pressure;    /* The limit from `pressure` and `file_room`. */
    uint64_t by_maxmemory;   /* The limit from the last sample of maxmemory. */
    uint64_t by_hard_limits; /* The limit from the last sample of the hard limits. */
    struct hard_limit hard;  /* The hard limit that gave it; zeroed = none is set. */
    uint64_t by_failure;     /* The limit after a refused allocation, until `failure_ends_ms`. */
    uint64_t failure_ends_ms;
    unsigned known_failures; /* The last value of out_of_memory_failures. */
    uint64_t peak_size;      /* The largest size that the cache has had. */
    uint64_t shrinkable;     /* Bytes of this cell's rows and logs when they were last counted. */
    uint64_t applied_ms;     /* When the cache was last resized. */
    uint64_t sample_at_ms;
    uint64_t kernel_sampled_ms;
    bool has_locked_program;
    uint64_t step_at_ms;
    bool is_shrinking; /* `current` is still above the limit. */
    bool has_work;     /* write_cache_maintain has more to do. */
    bool is_watching;  /* The kernel's limits may bind, so even an idle cell must sample them. */
};

/* Call it when the engines are open. */
void row_limit_init(struct server *server);
/* The limit that the cache would have without maxmemory, on a host with memory to spare. */
uint64_t row_limit_by_budget(const struct server *server);
/* Resizes the cache, or makes one step towards a lower limit. */
void row_limit_apply(struct server *server);
/* Call it after each turn of the node. */
void row_limit_turn(struct server *server, uint64_t now_ms);
/* When the next turn is needed. UINT64_MAX = none is. */
uint64_t row_limit_deadline(const struct server *server);
/* Returns the bytes of all cells' cached rows and logs, which can shrink to meet maxmemory.
 * `context` is the server. */
uint64_t row_limit_shrinkable(void *context);

#endif
