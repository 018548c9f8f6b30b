/* A scenario, run after some seeds, in which a cluster in three zones takes steady writes, and its
 * keyspace prefers one zone. The checker `leader_zones` requires:
 * - The leadership moves to that zone, and returns there after a power loss.
 * - The leader stays when all disks are slow.
 * - The leadership leaves when only the leader's disk is slow, and returns only once that disk has
 *   recovered.
 * - No write fails because of these leadership transfers. */
#ifndef Q_SIM_SCENARIO_LEADER_ZONES_H
#define Q_SIM_SCENARIO_LEADER_ZONES_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void leader_zones_run(uint64_t seed, struct violation *violation);

#endif
