/* Pairwise coverage of the features that a client can use on one connection. */
#ifndef Q_SIM_RUN_FEATURE_PAIRS_H
#define Q_SIM_RUN_FEATURE_PAIRS_H

#include <stdbool.h>
#include <stdint.h>

enum feature {
    FEATURE_RESP2,
    FEATURE_RESP3,
    FEATURE_SUBSCRIPTION,
    FEATURE_TRACKING,
    FEATURE_PIPELINE,
    FEATURE_BLOCKING,
    FEATURE_MULTI,
    FEATURE_SCRIPT,
    FEATURE_STRICT,
    FEATURE_REQID,
    FEATURE_USER,
    FEATURE_CLOSING,
    FEATURE_COUNT
};

/* One bit for each enum feature. */
typedef uint32_t feature_set;

static inline feature_set feature_if(enum feature feature, bool is_used)
{
    return (feature_set)is_used << feature;
}

/* The pairs that one seed has reached. */
struct feature_pairs {
    feature_set partners[FEATURE_COUNT];
};

/* The number of seeds that have reached each pair. */
struct pair_counts {
    uint64_t seeds[FEATURE_COUNT][FEATURE_COUNT];
};

/* Records every pair of the set. */
void feature_pairs_add(struct feature_pairs *pairs, feature_set together);
void pair_counts_add(struct pair_counts *counts, const struct feature_pairs *seed);
/* Prints one line for each legal pair. */
void pair_counts_print(const struct pair_counts *counts);
/* True if every legal pair was reached. Otherwise prints a violation that names the others. */
bool pair_counts_check(const struct pair_counts *counts);

#endif
