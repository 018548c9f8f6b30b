/* Workload that writes far more than its quota to the cache (sim/workload/admin/cache_admin.h):
 * keys of every type, with and without a TTL, also by transactions and scripts across shards.
 *
 * Most checks are those of sim/check/eviction.h. The clients check what they can tell from replies:
 * - a key without a TTL stays, unless there was an `allkeys-` policy or a flush;
 * - no write gets OOM, unless there was a `volatile-` policy or a Q.HOLDEXPIRY;
 * - after the faults, a write does not wait for room forever.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_CACHE_WRITER_H
#define Q_SIM_WORKLOAD_COMMANDS_CACHE_WRITER_H

#include "sim/workload/actor.h"

#define CACHE_WRITERS 3
/* A bound on the bytes that the cache holds without a policy. */
#define CACHE_DATA_SIZE ((uint64_t)128 * 1024)

/* What a batch consists of. */
enum cache_step { CACHE_SELECTS, CACHE_FILLS, CACHE_SETS_BRIEF, CACHE_SETS_KEPT, CACHE_READS_KEPT };

struct cache_writer {
    enum cache_step step;
    bool has_kept_key; /* The write of its key without a TTL was acknowledged. */
    bool is_closed;    /* A write was answered after the faults. */
};

struct cache_writers {
    struct cache_writer all[CACHE_WRITERS];
    bool has_sent_flush;
    bool has_sent_hold;
};

void cache_writers_init(struct world *world);

#endif
