/* Selects a planted bug: a deliberate defect that checks whether the tests catch it. Planted bugs
 * exist only in the patches in tests/mutants.
 *
 * A patch adds `if (Q_PLANT(B01)) { wrong thing }`. The build with QUORATE_PLANTS applies all
 * patches and activates one at run time (`quorate-sim --plant B01`, or QUORATE_PLANT=B01).
 * base/plants.def lists them.
 */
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
/* A real clock that bypasses the simulator, for the planted bug NONDETCLOCK. The patch of
 * base/os/clock.c defines it. */
unsigned long long plant_clock_ns(void);
#endif

#endif
