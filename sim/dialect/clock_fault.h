/* A round in which all hosts restart, and one comes first, alone and with its wall clock changed.
 *
 * That host takes a write while it cannot know the time. Once the others are back, a write at any
 * host must reach all replicas within the older systems' five seconds, and every node must have the
 * right time for the expiry of keys. The clock may stay wrong for the rest of the run.
 */
#ifndef Q_SIM_DIALECT_CLOCK_FAULT_H
#define Q_SIM_DIALECT_CLOCK_FAULT_H

#include "sim/dialect/clients.h"

/* Blocks. */
void clock_fault_run(struct testbed *bed, struct dialect_clients *clients);

#endif
