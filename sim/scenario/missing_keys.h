/* A scenario, run after some seeds, in which replicas of a Raft shard silently lose a key each.
 *
 * Checksums are off, so only the count of keys in a backup or a snapshot can find that. One, two or
 * all three replicas are damaged, and backups are taken under message loss and a power cut. The
 * checker `missing_keys` demands that:
 *
 *   - no backup of a damaged replica completes, and no snapshot spreads the damage;
 *   - no sound replica is quarantined, and never all replicas, so the shard still takes writes;
 *   - if a replica is sound, a backup succeeds in the end, and quarantined replicas are rebuilt.
 */
#ifndef Q_SIM_SCENARIO_MISSING_KEYS_H
#define Q_SIM_SCENARIO_MISSING_KEYS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns how many replicas were rebuilt. */
uint64_t missing_keys_run(uint64_t seed, struct violation *violation);

#endif
