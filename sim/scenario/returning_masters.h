/* A scenario, run after some seeds, in which nodes with a Redis Cluster port lose power, hang, are
 * isolated, flap, and restart without that port. Clients ask each node for CLUSTER SLOTS. The
 * checker `masters` requires:
 * - A master whose process has ended is replaced at once, also without a majority of group 0.
 * - After each fault all nodes come to name the same masters, which lead their shards.
 * - A node that returns gets no shard of a keyspace with one shard, and a master that stays healthy
 *   loses none. With more shards, the masters are as balanced as before.
 * - A flapping node changes the map only a few times, and a cluster at rest does not.
 * - Below cluster version 6 nothing is recorded, and the masters move back. */
#ifndef Q_SIM_SCENARIO_RETURNING_MASTERS_H
#define Q_SIM_SCENARIO_RETURNING_MASTERS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void returning_masters_run(uint64_t seed, struct violation *violation);

#endif
