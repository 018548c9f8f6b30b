/* A scenario of its own, run after some seeds: disks run short of space and get it back, engines
 * stall, and event loops are held up (node/groups/disk_space.h, node/raft/stall_keepalive.h).
 * Meanwhile messages are lost and nodes lose power while their logs shrink.
 *
 * In a Raft and in a leaderless keyspace: a write is taken exactly when a majority of its shard has
 * room; reads and deletions always are; no acknowledged write is lost, and no refused one takes
 * effect. A leader that says it is busy keeps its term. In the end all logs are small.
 */
#ifndef Q_SIM_SCENARIO_DISK_PRESSURE_H
#define Q_SIM_SCENARIO_DISK_PRESSURE_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns how many writes were refused for want of space. */
uint64_t disk_pressure_run(uint64_t seed, struct violation *violation);

#endif
