/* The pause between two full compactions ("passes"), which are run when disk space is short
 * although the estimate of garbage shows nothing to free.
 *
 * A pass rewrites the whole database. A shortage of space can last for days, so the pause doubles
 * while the passes free next to nothing.
 */
#ifndef Q_STORE_ROCKS_FULL_COMPACTION_BACKOFF_H
#define Q_STORE_ROCKS_FULL_COMPACTION_BACKOFF_H

#include "base/min_max.h"

#include <stdbool.h>
#include <stdint.h>

/* The pause is at least this multiple of the time that the last pass took. */
#define FULL_COMPACTION_BACKOFF_FACTOR 20
/* The pause doubles from MIN_MS up to MAX_MS. */
#define FULL_COMPACTION_BACKOFF_MIN_MS ((uint64_t)500)
#define FULL_COMPACTION_BACKOFF_MAX_MS ((uint64_t)6 * 3600 * 1000)
/* A compaction counts as having freed space if the database shrank by over
 * 1/FULL_COMPACTION_FREED_PART. */
#define FULL_COMPACTION_FREED_PART 100

/* Zeroed: a pass is due. */
struct full_compaction_backoff {
    uint64_t began_ms;
    uint64_t min_ms;
    uint64_t backoff_ms; /* 0 = no pass has failed to free space. */
};

static inline bool full_compaction_backoff_is_over(const struct full_compaction_backoff *pause,
                                                   uint64_t now_ms)
{
    return now_ms >= pause->began_ms + max_u64(pause->min_ms, pause->backoff_ms);
}

/* Starts the pause. Call it after a pass has ended, or was skipped because its output would not fit
 * on the disk. */
static inline void full_compaction_backoff_begin(struct full_compaction_backoff *pause,
                                                 uint64_t now_ms,
                                                 uint64_t took_ms)
{
    pause->began_ms = now_ms;
    pause->min_ms = FULL_COMPACTION_BACKOFF_FACTOR * took_ms;
    const uint64_t last_ms =
        max_u64(pause->backoff_ms, max_u64(pause->min_ms, FULL_COMPACTION_BACKOFF_MIN_MS));
    pause->backoff_ms = min_u64(2 * last_ms, FULL_COMPACTION_BACKOFF_MAX_MS);
}

/* Call when the shortage of space has ended. */
static inline void full_compaction_backoff_reset(struct full_compaction_backoff *pause)
{
    pause->backoff_ms = 0;
}

/* Ends the doubling if a compaction has freed space. Call it after any compaction, with the
 * database's sizes before and after. After a pass, call full_compaction_backoff_begin first. */
static inline void full_compaction_backoff_note_sizes(struct full_compaction_backoff *pause,
                                                      uint64_t before,
                                                      uint64_t after)
{
    if (minus_u64(before, after) > before / FULL_COMPACTION_FREED_PART) {
        full_compaction_backoff_reset(pause);
    }
}

#endif
