/* A scenario of its own, run after some seeds: nodes that are configured as the profiles `sharded`
 * and `partitioned` restart with empty disks, often most voters of the cluster map at once
 * (compat/common/node/map_rebuild.h).
 *
 * Before a loss the doomed nodes may commit a map that no survivor has seen; their messages arrive
 * in the middle of the rebuild. A survivor may be down or stalled for a while. During the rebuild
 * messages are lost and delayed, nodes lose power, more nodes are wiped, and an old disk comes
 * back.
 *
 * Checked at every step: there is one cluster; running nodes with the same map version have the
 * same map; no two rebuilds give one version; no node has had a newer map than the one that was
 * rebuilt; no member with its disk stops. No map is rebuilt while a member is away. In the end
 * every node is a member, nothing moves, every shard takes writes, and every key of a shard with a
 * surviving replica is there.
 */
#ifndef Q_SIM_SCENARIO_EMPTY_RESTARTS_H
#define Q_SIM_SCENARIO_EMPTY_RESTARTS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. Returns how often the map was rebuilt. */
uint64_t empty_restarts_run(uint64_t seed, struct violation *violation);

#endif
