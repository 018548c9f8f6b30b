/* Workload that checks the killing of long-running scripts.
 *
 * One actor runs scripts that are suspended many times, and another actor kills them. Each run adds
 * its own bit to two counters, with a loop in between. The counters must always be equal, a killed
 * run must never appear in them, and a KILL that succeeds must have killed a run. The scripts run
 * as functions (FCALL) and are killed with FUNCTION KILL, which does not affect the EVAL scripts of
 * other workloads.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_SCRIPT_KILL_H
#define Q_SIM_WORKLOAD_COMMANDS_SCRIPT_KILL_H

#include "sim/workload/actor.h"

#define KILL_CLIENT_KILLS_MAX 64

struct kill_client {
    struct actor *actor;
    uint32_t run_count;
    uint64_t seen;       /* A bit for each run that has taken effect. */
    uint64_t undone;     /* A bit for each run that was killed or refused. */
    uint64_t candidates; /* The runs that the KILL in flight may end. */
    /* For each KILL that succeeded, the runs of which at least one must not take effect. */
    uint64_t victims[KILL_CLIENT_KILLS_MAX];
    uint32_t victim_count;
    bool is_loaded;
};

void kill_client_init(struct world *world);

#endif
