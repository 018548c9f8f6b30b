/* Random distributions for the simulator, in integers only so that every build draws the same. */
#ifndef Q_SIM_WORLD_DRAW_H
#define Q_SIM_WORLD_DRAW_H

#include "base/prng.h"

/* True with probability ppm / 1,000,000. */
bool draw_ppm(struct prng *prng, uint32_t ppm);
/* Returns 0 in half the cases, and otherwise a uniform value below `bound`. */
uint64_t draw_below_or_zero(struct prng *prng, uint64_t bound);
/* Roughly exponential with this mean; 0 for mean 0. At most about 45 times the mean. */
uint64_t draw_exponential(struct prng *prng, uint64_t mean);
/* Returns a value whose order of magnitude is uniform between `low` and `high`; 0 < low <= high.
 * Fault rates of every magnitude matter, and a uniform draw would nearly always give a large
 * one. */
uint64_t draw_log_uniform(struct prng *prng, uint64_t low, uint64_t high);
/* Returns a value of `removed_wait_ms`: its default, one that runs out, or 0. It only reads `prng`,
 * so a seed's other draws stay as they are. */
uint32_t draw_removed_wait_ms(const struct prng *prng);

#endif
