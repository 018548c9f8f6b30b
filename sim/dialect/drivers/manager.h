/* Simulates the replica manager's process in a dialect run. The manager's node N is host N + 1. */
#ifndef Q_SIM_DIALECT_DRIVERS_MANAGER_H
#define Q_SIM_DIALECT_DRIVERS_MANAGER_H

#include "sim/dialect/testbed.h"

/* Creates bed->manager, which starts the hosts. Blocks until it serves. */
void manager_start(struct testbed *bed);
/* Kills the manager with its nodes, and starts it again. Blocks until it serves; clients wait that
 * long. The hosts in `blocked` fail to start until manager_unblock. */
void manager_restart(struct testbed *bed, uint32_t blocked);
void manager_unblock(struct testbed *bed);
/* Returns the hosts that have been running members since before that time. */
uint32_t manager_hosts_since(const struct testbed *bed, uint64_t since_ms);
/* Waits for the manager's requests to end, and frees it. */
void manager_stop(struct testbed *bed);

#endif
