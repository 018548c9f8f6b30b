/* The pause between two compactions of all keys that no estimate of garbage calls for.
 *
 * Such a pass rewrites the whole database. A shortage of space can last for days, so the pause
 * doubles while the passes free next to nothing. */
#ifndef Q_STORE_ROCKS_FULL_COMPACTION_BACKOFF_H
#define Q_STORE_ROCKS_FULL_COMPACTION_BACKOFF_H

#include "base/min_max.h"

#include <stdbool.h>
#include <stdint.h>

/* The pause is at least this multiple of the time that the last pass took. */
#define THOROUGH_PAUSE_FACTOR 20
/* It doubles from the first of these up to the second. */
#define THOROUGH_PAUSE_MIN_MS ((uint64_t)500)
#define THOROUGH_PAUSE_MAX_MS ((uint64_t)6 * 3600 * 1000)
/* A compaction has freed space if it has freed this part of the database. */
#define THOROUGH_FREED_PART 100

/* Zeroed: a pass is due. */
struct thorough_pause {
    uint64_t began_ms;
    uint64_t min_ms;
    uint64_t backoff_ms; /* 0 = no pass was in vain. */
};

static inline bool thorough_pause_is_over(const struct thorough_pause *pause, uint64_t now_ms)
{
    return now_ms >= pause->began_ms + max_u64(pause->min_ms, pause->backoff_ms);
}

/* A pass has ended, or has found that the live rows do not fit. */
static inline void thorough_pause_begin(struct thorough_pause *pause,
                                        uint64_t now_ms,
                                        uint64_t took_ms)
{
    pause->began_ms = now_ms;
    pause->min_ms = THOROUGH_PAUSE_FACTOR * took_ms;
    const uint64_t last_ms =
        max_u64(pause->backoff_ms, max_u64(pause->min_ms, THOROUGH_PAUSE_MIN_MS));
    pause->backoff_ms = min_u64(2 * last_ms, THOROUGH_PAUSE_MAX_MS);
}

/* The shortage has ended. */
static inline void thorough_pause_reset(struct thorough_pause *pause)
{
    pause->backoff_ms = 0;
}

/* Call after any compaction, with the database's sizes; for a pass, after thorough_pause_begin. */
static inline void thorough_pause_note_sizes(struct thorough_pause *pause,
                                             uint64_t before,
                                             uint64_t after)
{
    if (minus_u64(before, after) > before / THOROUGH_FREED_PART) {
        thorough_pause_reset(pause);
    }
}

#endif
