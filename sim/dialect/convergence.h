/* Waits until the cluster of a dialect run is at rest. */
#ifndef Q_SIM_DIALECT_CONVERGENCE_H
#define Q_SIM_DIALECT_CONVERGENCE_H

#include "sim/dialect/testbed.h"

/* Blocks until all members have one map in which nothing moves, and leaderless replicas are equal.
 * Then it sets bed->members. It is a violation if that takes too long. */
void convergence_await(struct testbed *bed);

#endif
