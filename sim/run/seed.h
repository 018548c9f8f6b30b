/* Runs everything for one seed: the main run (sim/world/world.h) and then, for some seeds, the
 * scenarios of sim/scenario and a run of the operator (sim/operator/operator.h). */
#ifndef Q_SIM_RUN_SEED_H
#define Q_SIM_RUN_SEED_H

#include "sim/world/world.h"

void seed_run(const struct sim_options *options, struct world_result *out_result);

#endif
