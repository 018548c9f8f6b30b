/* A scenario, run after some seeds, in which a replica leaves a leaderless shard of an otherwise
 * idle cluster. In an ordinary run, other writes keep replication moving, and so hide bugs in these
 * cases. The checker `departures` requires:
 *
 * - A replica is lost with a write that only it had, and is removed or comes back with an empty
 *   disk. A client whose token names that write is served again, without any other traffic.
 * - A replica is moved away and loses power before it learns that it was dropped. A key is deleted
 *   and purged, and the shard is moved back. The key stays deleted.
 */
#ifndef Q_SIM_SCENARIO_DEPARTURES_H
#define Q_SIM_SCENARIO_DEPARTURES_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void departures_run(uint64_t seed, struct violation *violation);

#endif
