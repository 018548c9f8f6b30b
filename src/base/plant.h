/* Planted bugs: real bugs of other systems that our tests must catch. base/plants.def lists them.
 *
 * `if (Q_PLANT(B01)) { wrong thing }`. In ordinary builds Q_PLANT is the constant false. A build
 * with QUORATE_PLANTS chooses one at run time (`quorate-sim --plant B01`, or QUORATE_PLANT=B01). */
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
/* For NONDETCLOCK: a clock that no simulator knows of. Lives in base/os/clock.c. */
unsigned long long plant_clock_ns(void);
#else
#define Q_PLANT(name)    false
#define plant_clock_ns() 0ULL
#endif

#endif
