/* Two actors: one replaces or deletes a function library, and the other calls its function, which
 * returns the number of the change that loaded it.
 *
 * A call must see the last change that was acknowledged before it was sent, a later one, or one
 * whose outcome is unknown. The caller is woken when a change is sent and when it is acknowledged,
 * which is when its node's copy of the catalog is most likely to be stale.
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
    struct function_change changes[FUNCTION_CHANGES_MAX]; /* The first is the empty start. */
    uint32_t change_count;
    uint32_t acknowledged; /* The last such change, ... */
    uint32_t expected;     /* ... and what that was when the current call was sent. */
    struct actor *caller;
};

void functions_init(struct world *world);

#endif
