/* How often a cell's reads have missed a full write-back cache in the last five to six minutes.
 * It serves two metrics, for readers that see one page of metrics and cannot take rates. */
#ifndef Q_SERVER_MEMORY_RECENT_MISSES_H
#define Q_SERVER_MEMORY_RECENT_MISSES_H

#include "store/cache/write_cache.h"

#define RECENT_MISSES_MINUTES 6

struct read_counts {
    uint64_t reads;  /* Reads of rows. */
    uint64_t misses; /* Reads that a larger cache might have answered. */
};

/* Zeroed when the cache is created. */
struct recent_misses {
    /* At the start of each minute; newest first. */
    struct read_counts totals[RECENT_MISSES_MINUTES];
    uint64_t next_minute_at_ms;
};

/* Extracts the running totals from the write-back cache's statistics. */
struct read_counts read_counts_of(struct write_cache_stats stats);
/* Call it at least once a minute, with the cache's running totals. */
void recent_misses_sample(struct recent_misses *recent, struct read_counts totals, uint64_t now_ms);
/* The growth of the totals since the oldest sample. */
struct read_counts recent_misses_of(const struct recent_misses *recent, struct read_counts totals);

#endif
