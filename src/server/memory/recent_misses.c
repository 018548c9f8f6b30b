#include "server/memory/recent_misses.h"

#include <string.h>

#define MINUTE_MS 60000

struct read_counts read_counts_of(struct write_cache_stats stats)
{
    return (struct read_counts){.reads = stats.hits + stats.misses - stats.put_off,
                                .misses = stats.capacity_misses};
}

void recent_misses_sample(struct recent_misses *recent, struct read_counts totals, uint64_t now_ms)
{
    if (now_ms < recent->next_minute_at_ms) {
        return;
    }
    recent->next_minute_at_ms = now_ms + MINUTE_MS;
    memmove(&recent->totals[1], &recent->totals[0], sizeof recent->totals - sizeof totals);
    recent->totals[0] = totals;
}

struct read_counts recent_misses_of(const struct recent_misses *recent, struct read_counts totals)
{
    const struct read_counts oldest = recent->totals[RECENT_MISSES_MINUTES - 1];
    return (struct read_counts){.reads = totals.reads - oldest.reads,
                                .misses = totals.misses - oldest.misses};
}
