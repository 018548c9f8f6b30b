/* Focused runs combine the options that some rare bugs need. Independent draws would bring these
 * together in fewer than one seed of a thousand. */
#ifndef Q_SIM_RUN_FOCUSED_H
#define Q_SIM_RUN_FOCUSED_H

#include "sim/run/options.h"

/* Changes the default options in `out` into those of the seed's focused run. Returns false if the
 * seed has none. */
bool focused_draw(struct sim_options *out);
/* Changes the default options into those of a short run with little load besides the mixed clients,
 * which combine many features on one connection. */
void focused_draw_mixed(struct sim_options *out);
/* Whether the seed draws the following run by itself. */
bool focused_is_sequence(uint64_t seed);
/* Changes the default options into those of a short run whose only clients are sequencers, so that
 * they can count and flush all keys. */
void focused_draw_sequence(struct sim_options *out);
/* Adds mixed clients to the drawn options of five seeds in 48. */
void focused_add_mixed(struct sim_options *out);

#endif
