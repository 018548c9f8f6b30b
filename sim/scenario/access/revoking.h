/* A scenario, run after some seeds, in which a user loses its rights while one or two nodes do not
 * hear of that. Those nodes then get chances to lead, and the user's connections to them go on
 * sending. At the end, a majority of group 0 logs such a change without applying it. The checker
 * `revocation` requires:
 * - After the change has been answered, none of these writes or linearizable reads runs.
 * - A single node that is cut off does not keep the change from being answered. */
#ifndef Q_SIM_SCENARIO_ACCESS_REVOKING_H
#define Q_SIM_SCENARIO_ACCESS_REVOKING_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void revoking_run(uint64_t seed, struct violation *violation);

#endif
