/* Estimates the *cutoff*: the score (heat.h) up to which a key is among the least used of its
 * shard. It is a quantile of a sample of all keys, so it does not depend on the order in which the
 * picker meets them, or on which of them share a hash slot.
 *
 * The heat table gives the sample of the keys that it knows. The others are sampled as the picker
 * meets them, and count in proportion to their number.
 */
#ifndef Q_DB_EVICTION_CUTOFF_H
#define Q_DB_EVICTION_CUTOFF_H

#include "db/eviction/accesses.h"

#define CUTOFF_UNKNOWN_KEYS_MAX 64

/* A zeroed struct is ready for use. */
struct cutoff {
    uint64_t score;
    uint64_t usual_score; /* What `score` would be without `doublings`. */
    uint64_t computed_at_ms;
    size_t visits_left; /* Until the score is computed again. */
    /* A wrong estimate could spare all keys. So the quantile is doubled after each period in which
     * too few of the visited keys were at or below the cutoff. */
    unsigned doublings;
    uint64_t period_visits;
    uint64_t period_hits;
    /* When some keys without an entry in the table were written, on the heat_clock. */
    uint64_t unknown_at_ms[CUTOFF_UNKNOWN_KEYS_MAX];
    uint64_t unknown_count; /* All that were offered. */
};

/* Computes the score again if it is outdated. `key_count` is the number of covered keys. */
void cutoff_update(struct cutoff *cutoff, struct accesses *accesses, uint64_t key_count);
/* Offers a key without an entry for the sample. Older offers fade within `window` further ones. */
void cutoff_offer(struct cutoff *cutoff,
                  struct accesses *accesses,
                  uint64_t written_at_ms,
                  uint64_t window);

/* Counts a visit to a key, which was at or below the cutoff if `is_hit`. */
static inline void cutoff_count(struct cutoff *cutoff, bool is_hit)
{
    cutoff->visits_left -= cutoff->visits_left > 0;
    cutoff->period_visits++;
    cutoff->period_hits += is_hit;
}

#endif
