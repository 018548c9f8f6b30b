/* Implements CONFIG SET maxmemory, with the policy noeviction. The server shrinks its caches to
 * stay below the limit. While INFO's `used_memory` would exceed the limit even without the caches,
 * this node refuses RESP commands that add data. */
#ifndef Q_FRONT_MEMORY_LIMIT_H
#define Q_FRONT_MEMORY_LIMIT_H

#include <stdbool.h>

struct front;

/* Uses a measurement that is at most 100 ms old. */
bool memory_limit_is_reached(struct front *front);

#endif
