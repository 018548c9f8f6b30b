/* A round in which one replica takes writes that its peers do not show. Either:
 * - It is cut off. The operator removes it or reshards, clients overwrite and delete some of its
 *   keys, and it returns, in some runs after their tombstones would have been purged.
 * - It has just reconnected. It is then stopped and restarted on an empty disk, which must lose
 *   nothing, because its peers have had the time to store the writes.
 */
#ifndef Q_SIM_DIALECT_LONE_WRITES_H
#define Q_SIM_DIALECT_LONE_WRITES_H

#include "sim/dialect/clients.h"

/* Blocks until the faults have ended. */
void lone_writes_run(struct testbed *bed, struct dialect_clients *clients);

#endif
