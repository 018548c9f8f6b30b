/* A scenario, run after some seeds, in which leaderless strings expire while a disk is short of
 * space, so that replicas free the space by overwriting each with an "empty copy", a write without
 * a value (node/leaderless/storage/expired_values.h).
 *
 * Meanwhile clients delete, set and increment the same keys. One replica misses those writes, and
 * its empty copies arrive late: after restarts, truncations of its log, and the purging of
 * tombstones. At the end all replicas must hold the same values, with every acknowledged write.
 */
#ifndef Q_SIM_SCENARIO_LATE_COPIES_H
#define Q_SIM_SCENARIO_LATE_COPIES_H

#include "sim/check/violation.h"

#include <stdint.h>

/* Returns the number of keys that had both an empty copy and an acknowledged increment. */
uint64_t late_copies_run(uint64_t seed, struct violation *violation);

#endif
