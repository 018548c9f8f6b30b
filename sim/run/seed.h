/* What runs for one seed: a whole run (sim/world/world.h) and, for shares of the seeds, the
 * scenarios of sim/fault and a run of the operator (sim/operator/operator.h) after it. */
#ifndef Q_SIM_RUN_SEED_H
#define Q_SIM_RUN_SEED_H

#include "sim/world/world.h"

void seed_run(const struct sim_options *options, struct world_result *out_result);

#endif
