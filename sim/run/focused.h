/* Runs that combine the options which some rare bugs need. Independent draws bring these together
 * in fewer than one seed of a thousand. */
#ifndef Q_SIM_RUN_FOCUSED_H
#define Q_SIM_RUN_FOCUSED_H

#include "sim/run/options.h"

/* Changes plain options into those of the seed's focused run. False if the seed has none. */
bool focused_draw(struct sim_options *out);
/* Changes plain options into those of a short run with little load besides the mixed clients. */
void focused_draw_mixed(struct sim_options *out);
/* Adds mixed clients to the drawn options of five seeds in 48. */
void focused_add_mixed(struct sim_options *out);

#endif
