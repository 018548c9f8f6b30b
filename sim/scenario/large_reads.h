/* A scenario, run after some seeds, in which frames are small, and all nodes read values that need
 * many of them, from a shard of either engine. The checker `large_reads` requires:
 *
 * - Each read gets its own value: on a slow link, under message loss, and, for Raft, when a link
 *   breaks or the leader loses power during the transfer.
 * - On a slow link a single read is forwarded only once.
 * - A node takes no large reply before it has reserved the memory.
 */
#ifndef Q_SIM_SCENARIO_LARGE_READS_H
#define Q_SIM_SCENARIO_LARGE_READS_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void large_reads_run(uint64_t seed, struct violation *violation);

#endif
