/* The process of the replica manager in a dialect run. Its node N is host N + 1. */
#ifndef Q_SIM_DIALECT_DRIVERS_MANAGER_H
#define Q_SIM_DIALECT_DRIVERS_MANAGER_H

#include "sim/dialect/testbed.h"

/* Creates bed->manager, which starts the hosts. Blocks until it serves. */
void manager_start(struct testbed *bed);
/* Waits for its requests, and frees it. */
void manager_stop(struct testbed *bed);

#endif
