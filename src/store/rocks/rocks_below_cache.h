/* Opens RocksDB as the engine below the write-back cache (store/cache/write_cache.h), for few and
 * large batches.
 *
 * A batch must not be empty. It has disjoint range deletions first and then each key once, both
 * ascending. It is persistent when its write returns. RocksDB's write buffers are not used, so the
 * engine's memory is its block cache and what one compaction needs.
 */
#ifndef Q_STORE_ROCKS_ROCKS_BELOW_CACHE_H
#define Q_STORE_ROCKS_ROCKS_BELOW_CACHE_H

#include "store/engine.h"

#include <stdatomic.h>

/* How soon the owner of the write-back cache needs the running flush. */
struct flush_urgency {
    atomic_bool is_urgent;  /* The flush is not paced. */
    atomic_bool is_awaited; /* The owner's thread is blocked until the flush ends. */
};

struct rocks_settings {
    const struct flush_urgency *urgency; /* Borrowed. */
    size_t cache_size;                   /* Bytes of blocks, indexes and filters. */
    bool is_scratch;    /* See store/rocks/rocks_scratch.h. Compactions are not paced. */
    bool starts_paused; /* No compaction begins before rocks_reclaim has found space for it. */
    /* Limits the memory of a compaction of level 0, which holds the largest row of each file there.
     * If level 0 has four or more files and those rows add up to this many bytes, a flush waits for
     * the compaction: for up to 10 s, or 1 s if `is_awaited` is set. 0 = no limit. */
    uint64_t level0_rows_max;
    /* The number of reasons for urgent compaction, over all engines of the process. The engines
     * share one compaction thread, so no compaction may rest while this is above 0. Borrowed; NULL
     * = the thread is not shared. */
    atomic_uint *process_reasons;
};

/* Checks, on a database in memory, the properties and statistics that steer flushes and
 * compactions. Returns Q_EINVAL if the linked RocksDB reports one of them differently than
 * expected, or loses read errors unnoticed; `error` names it. Also provokes a call of each hook
 * (store/rocks/rocks_hook.h). */
int rocks_check_library(char *error, size_t error_size);

/* The hooks that RocksDB needs, but did not call in rocks_check_library. No data depends on them.
 */
struct rocks_missing_hooks {
    size_t count;
    const char *effects[2]; /* What can happen without each. */
};
struct rocks_missing_hooks rocks_missing_hooks(void);

/* `directory` is absolute. On failure `error` says what and where. */
int rocks_open_below_cache(const char *directory,
                           const struct rocks_settings *settings,
                           struct engine **out_engine,
                           char *error,
                           size_t error_size);

/* A row_measure_fn (store/cache/cache_loader.h). */
struct row_total;
bool rocks_measure_rows(struct engine *engine, struct row_total *out_total);

/* What the calling thread has read from RocksDB's files, whether the kernel had cached it or not.
 */
struct rocks_reads {
    uint64_t blocks;
    uint64_t bytes;
};
struct rocks_reads rocks_reads_of_thread(void);

/* Borrowed until the engine is closed. */
struct compaction_gate *rocks_compaction_gate(struct engine *engine);

#endif
