/* A scenario, run after some seeds, in which disks run short of space and get it back, engines
 * stall, and event loops are held up (node/groups/disk_space.h, node/raft/stall_keepalive.h).
 * Meanwhile messages are lost, and nodes lose power while their logs shrink.
 *
 * It checks a Raft and a leaderless keyspace. A write must be accepted exactly when a majority of
 * its shard has room, and reads and deletions always. No acknowledged write may be lost, and no
 * refused one may take effect. A stalled leader that sends keepalives must keep its term. At the
 * end all logs must be small.
 */
#ifndef Q_SIM_SCENARIO_DISK_PRESSURE_H
#define Q_SIM_SCENARIO_DISK_PRESSURE_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns how many writes were refused for want of space. */
uint64_t disk_pressure_run(uint64_t seed, struct violation *violation);

#endif
