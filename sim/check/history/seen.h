/* A set of the configurations that a search has met, each identified by a 128-bit mark.
 *
 * A mark is combined from random numbers, one or more for each part of the configuration. Even
 * among 2^24 configurations, the probability of a collision is about 2^-80.
 */
#ifndef Q_SIM_CHECK_HISTORY_SEEN_H
#define Q_SIM_CHECK_HISTORY_SEEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A zeroed struct is an empty set. */
struct seen {
    /* Owned. */
    uint64_t (*slots)[2]; /* A slot is free if its second word is 0. */
    size_t slot_count;    /* A power of two. */
    size_t count;
};

void seen_deinit(struct seen *seen);
/* Adds the mark (a, b). Returns false if it was already there. The lowest bit of `b` is ignored. */
bool seen_add(struct seen *seen, uint64_t a, uint64_t b);

#endif
