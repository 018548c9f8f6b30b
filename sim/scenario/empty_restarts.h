/* A scenario, run after some seeds, in which nodes configured as the profiles `sharded` and
 * `partitioned` restart with empty disks, often most voters of group 0 at once. The cluster map
 * must then be rebuilt (compat/common/node/map_rebuild.h).
 *
 * Just before they lose their disks, those nodes may commit a map that no survivor has seen; their
 * messages arrive in the middle of the rebuild. A survivor may be down or stalled for a while.
 * During the rebuild, messages are lost and delayed, nodes lose power, more nodes are wiped, and an
 * old disk comes back.
 *
 * Every step checks that there is one cluster, that running nodes with the same map version have
 * the same map, that no two rebuilds give the same map version, that no survivor has had a newer
 * map than the one that the rebuild began from, and that no member with its disk stops. No map may
 * be rebuilt while a member is away. At the end every node must be a member, nothing may be moving,
 * every shard must take writes, and every key of a shard with a surviving replica must be there.
 */
#ifndef Q_SIM_SCENARIO_EMPTY_RESTARTS_H
#define Q_SIM_SCENARIO_EMPTY_RESTARTS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns how often the map was rebuilt. */
uint64_t empty_restarts_run(uint64_t seed, struct violation *violation);

#endif
