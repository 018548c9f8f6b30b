/* Simulates the replica manager's process in a dialect run. The manager's node N is host N + 1. */
#ifndef Q_SIM_DIALECT_DRIVERS_MANAGER_H
#define Q_SIM_DIALECT_DRIVERS_MANAGER_H

#include "sim/dialect/testbed.h"

/* Creates bed->manager, which starts the hosts. Blocks until it serves. */
void manager_start(struct testbed *bed);
/* Waits for the manager's requests to end, and frees it. */
void manager_stop(struct testbed *bed);

#endif
