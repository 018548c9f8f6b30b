/* Time limits of the phases of a run that follow the faults. A limit is extended while the cluster
 * makes progress on work that is certain to end, such as a backlog. */
#ifndef Q_SIM_WORLD_PHASE_TIME_H
#define Q_SIM_WORLD_PHASE_TIME_H

#include "sim/world/world.h"

#define LIVENESS_US (30 * SECOND)

/* Extends the phase if work has progressed. Must be called at each step of a phase. */
void phase_extend_for_work(struct world *world);
/* Call when the phase's time is up. Extends the phase if a backlog is shrinking, and otherwise
 * returns false. */
bool phase_extend_for_backlog(struct world *world);

#endif
