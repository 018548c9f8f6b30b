/* Which seeds a randomised test runs, from its environment, and saying the seed when a check of the
 * product aborts. */
#ifndef Q_TESTS_HARNESS_SEEDS_H
#define Q_TESTS_HARNESS_SEEDS_H

#include <stdint.h>

struct seeds {
    uint64_t first;
    uint64_t count;
};

/* <PREFIX>_SEED (one), or <PREFIX>_RUNS from <PREFIX>_FIRST on; runs_default from 1 on otherwise.
 */
struct seeds seeds_of(const char *prefix, uint64_t runs_default);
/* How many seeds to run: `long_count` under QUORATE_LONG=1 (`make test-long`). */
uint64_t seeds_count(uint64_t short_count, uint64_t long_count);
/* A failed Q_CHECK aborts: from now on it says this seed. */
void seeds_announce(uint64_t seed);

#endif
