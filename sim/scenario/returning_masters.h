/* A scenario, run after some seeds, in which nodes lose power, stop, hang, are isolated, flap, and
 * restart without their Redis Cluster port. Clients ask each node for CLUSTER SLOTS, or ask
 * Sentinel and subscribe to its events, or do both. The checker `masters` requires:
 * - A master whose process has ended is replaced at once, also without a majority of group 0. The
 *   Sentinel shard's is replaced by the winner of the election, if there can be one.
 * - Sentinel names the master that the port shows. It announces one new master when that fails,
 *   names no other in between, and announces nothing else unless balance leaves no choice.
 * - After each fault all nodes come to name the same masters, which lead their shards.
 * - A node that returns gets no shard of a keyspace with one shard, and a master that stays healthy
 *   loses none. With more shards, the masters are as balanced as before.
 * - A flapping node changes the map only a few times, and a cluster at rest does not. */
#ifndef Q_SIM_SCENARIO_RETURNING_MASTERS_H
#define Q_SIM_SCENARIO_RETURNING_MASTERS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void returning_masters_run(uint64_t seed, struct violation *violation);

#endif
