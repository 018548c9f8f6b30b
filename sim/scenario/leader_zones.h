/* A scenario of its own, run after some seeds: a cluster in three zones takes steady writes, and
 * its keyspace prefers one zone. The checker `leader_zones` demands:
 *
 * - The leader moves to that zone, and returns there after a power loss.
 * - It stays when all disks are slow.
 * - It leaves when only its own disk is slow, and returns only once that has recovered.
 * - No write fails because of these handovers.
 */
#ifndef Q_SIM_SCENARIO_LEADER_ZONES_H
#define Q_SIM_SCENARIO_LEADER_ZONES_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void leader_zones_run(uint64_t seed, struct violation *violation);

#endif
