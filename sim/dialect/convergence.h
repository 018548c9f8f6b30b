/* Waits until the cluster of a dialect run has converged. */
#ifndef Q_SIM_DIALECT_CONVERGENCE_H
#define Q_SIM_DIALECT_CONVERGENCE_H

#include "sim/dialect/testbed.h"

/* Blocks until all members have the same cluster map, no shard is moving, and leaderless replicas
 * are equal. Then sets bed->members. Reports a violation if that takes too long. */
void convergence_await(struct testbed *bed);

#endif
