/* CONFIG SET maxmemory, with the policy noeviction. The server shrinks its caches to stay below the
 * limit. While the `used_memory` of INFO would exceed it even without them, this node refuses its
 * RESP clients' commands that add data. */
#ifndef Q_FRONT_MEMORY_LIMIT_H
#define Q_FRONT_MEMORY_LIMIT_H

#include <stdbool.h>

struct front;

/* By a measurement that is at most 100 ms old. */
bool memory_limit_is_reached(struct front *front);

#endif
