/* The switch of planted bugs, which exist only in the patches of tests/mutants.
 *
 * A patch adds `if (Q_PLANT(B01)) { wrong thing }`. The build with QUORATE_PLANTS applies them all
 * and chooses one at run time (`quorate-sim --plant B01`, or QUORATE_PLANT=B01). base/plants.def
 * lists them. */
#ifndef Q_BASE_PLANT_H
#define Q_BASE_PLANT_H

#include <stdbool.h>

#if defined(QUORATE_PLANTS)
enum plant {
#define X(name, tool, text) PLANT_##name,
#include "base/plants.def"
#undef X
    PLANT_COUNT
};

extern enum plant plant_active; /* Defined in plant.c; set once before anything runs. */
#define Q_PLANT(name) (plant_active == PLANT_##name)
/* For NONDETCLOCK: a clock that no simulator knows of. In the patch of base/os/clock.c. */
unsigned long long plant_clock_ns(void);
#endif

#endif
