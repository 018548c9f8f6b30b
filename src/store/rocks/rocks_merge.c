#include "store/rocks/rocks_merge.h"

#include "base/check.h"
#include "base/os/thread.h"
#include "store/rocks/rocks_layout.h"

#include <unistd.h>

#define BOTTOMMOST_FORCE_OPTIMIZED                                                                 \
    3 /* Also compacts the last level, which may have tombstones.                                  \
       */

/* A compaction writes a few MiB in this time. */
#define POLL_US 20000

struct merge {
    rocksdb_t *db;
    struct bytes from;
    struct bytes to;
    atomic_bool is_done;
};

void rocks_compact_range(rocksdb_t *db, struct bytes from, struct bytes to)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
    rocksdb_compact_range_opt(db, options, (const char *)from.data, from.size,
                              (const char *)to.data, to.size);
    rocksdb_compactoptions_destroy(options);
}

static void *run_merge(void *context)
{
    struct merge *merge = context;
    rocks_compact_range(merge->db, merge->from, merge->to);
    atomic_store(&merge->is_done, true);
    return NULL;
}

bool rocks_merge(rocksdb_t *db, struct bytes from, struct bytes to, struct merge_limits limits)
{
    struct merge merge = {.db = db, .from = from, .to = to};
    pthread_t thread;
    if (thread_start(&thread, run_merge, &merge) != 0) {
        return false;
    }
    bool is_abandoned = false;
    while (!is_abandoned && !atomic_load(&merge.is_done)) {
        (void)usleep(POLL_US);
        is_abandoned = atomic_load(limits.is_cancelled) ||
                       rocks_free_space(limits.directory) < limits.free_min;
    }
    if (is_abandoned) {
        /* This waits for the compaction, which may wait for the event loop to grant it memory. */
        rocksdb_disable_manual_compaction(db);
    }
    Q_CHECK(pthread_join(thread, NULL) == 0);
    if (is_abandoned) {
        rocksdb_enable_manual_compaction(db);
        rocks_layout_delete_obsolete(db, limits.directory); /* RocksDB would leave the output. */
    }
    return !is_abandoned;
}
