/* A fault that hits a replica just as a forwarded write reaches it, which random faults rarely do.
 * The write must still succeed, and quickly. The round's history shows whether the write ran
 * twice. */
#ifndef Q_SIM_DIALECT_WRITE_FAULT_H
#define Q_SIM_DIALECT_WRITE_FAULT_H

#include "sim/dialect/clients.h"

#define WRITE_FAULT_ROUNDS 2

/* Whether the run's interface hedges forwarded writes, that is, also sends a slow one to another
 * replica. */
bool write_fault_applies(const struct testbed *bed);
/* Sends a forwarded write to a converged cluster and injects the fault. Returns when the fault has
 * ended. */
void write_fault_run(struct testbed *bed, struct dialect_clients *clients);

#endif
