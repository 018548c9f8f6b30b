#include "sim/run/feature_pairs.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const NAMES[FEATURE_COUNT] = {"resp2",    "resp3",    "subscription", "tracking",
                                                 "pipeline", "blocking", "multi",        "script",
                                                 "strict",   "reqid",    "user",         "closing"};

/* A connection speaks one protocol at a time. Each other pair counts once, in ascending order. */
static bool is_legal(size_t a, size_t b)
{
    return a < b && !(a == FEATURE_RESP2 && b == FEATURE_RESP3);
}

void feature_pairs_add(struct feature_pairs *pairs, feature_set together)
{
    for (size_t a = 0; a < FEATURE_COUNT; a++) {
        pairs->partners[a] |= (together >> a & 1) != 0 ? together : 0;
    }
}

void pair_counts_add(struct pair_counts *counts, const struct feature_pairs *seed)
{
    for (size_t a = 0; a < FEATURE_COUNT; a++) {
        for (size_t b = 0; b < FEATURE_COUNT; b++) {
            counts->seeds[a][b] += seed->partners[a] >> b & 1;
        }
    }
}

void pair_counts_print(const struct pair_counts *counts)
{
    for (size_t a = 0; a < FEATURE_COUNT; a++) {
        for (size_t b = 0; b < FEATURE_COUNT; b++) {
            if (is_legal(a, b)) {
                (void)printf("pair %s+%s seeds=%" PRIu64 "\n", NAMES[a], NAMES[b],
                             counts->seeds[a][b]);
            }
        }
    }
}

bool pair_counts_check(const struct pair_counts *counts)
{
    bool is_complete = true;
    for (size_t a = 0; a < FEATURE_COUNT; a++) {
        for (size_t b = 0; b < FEATURE_COUNT; b++) {
            if (is_legal(a, b) && counts->seeds[a][b] == 0) {
                (void)printf("%s  pair %s+%s: no connection has used both together\n",
                             is_complete ? "VIOLATION checker=pairs\n" : "", NAMES[a], NAMES[b]);
                is_complete = false;
            }
        }
    }
    return is_complete;
}
