/* A scenario, run after some seeds, in which a minority of the nodes has disks that are too small
 * for what clients write to a Raft and a leaderless keyspace. Then most keys are deleted or expire.
 *
 * No disk may overflow. While the live data does not fit, those nodes must wait and report how much
 * space they need. Afterwards they must return by themselves, with every acknowledged write. To get
 * space, a node may drop a replica. Power cuts, partitions and delays are timed to hit the steps of
 * each drop, and sim/check/drops.h checks that each drop is safe.
 */
#ifndef Q_SIM_SCENARIO_SMALL_DISKS_H
#define Q_SIM_SCENARIO_SMALL_DISKS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns the number of dropped replicas. */
uint64_t small_disks_run(uint64_t seed, struct violation *violation);

#endif
