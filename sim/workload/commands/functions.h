/* Workload that checks the consistency of function libraries across nodes.
 *
 * One actor replaces or deletes a library. Another actor calls the library's function, which
 * returns the number of the change that loaded it. A call must see the last change that was
 * acknowledged before the call was sent, a later change, or a change whose outcome is unknown. The
 * caller is woken when a change is sent and when it is acknowledged, because its node's copy of the
 * function catalog is then most likely to be stale.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_FUNCTIONS_H
#define Q_SIM_WORKLOAD_COMMANDS_FUNCTIONS_H

#include "sim/workload/actor.h"

#define FUNCTION_CHANGES_MAX 64

struct function_change {
    enum { FUNCTION_CHANGE_DONE, FUNCTION_CHANGE_REFUSED, FUNCTION_CHANGE_UNKNOWN } outcome;
    bool deletes;
};

struct functions {
    struct function_change changes[FUNCTION_CHANGES_MAX]; /* Entry 0 is the empty start. */
    uint32_t change_count;
    uint32_t acknowledged; /* Index of the last acknowledged change. */
    uint32_t expected;     /* Value of `acknowledged` when the current call was sent. */
    struct actor *caller;
};

void functions_init(struct world *world);

#endif
