/* Decides whether CONFIG SET maxmemory makes this node refuse RESP commands that add data.
 *
 * The server keeps less data in memory to meet the limit (server/memory/row_limit.h). Data is never
 * what exceeds it, so refusing writes frees nothing. Only a limit that is too small for any node
 * refuses them: the tests of Redis libraries set such a limit to provoke OOM. */
#ifndef Q_FRONT_MEMORY_LIMIT_H
#define Q_FRONT_MEMORY_LIMIT_H

#include <stdbool.h>

struct front;

/* Whether the limit is below 32 MiB, and INFO's `used_memory` would exceed it even without the
 * data and the log in memory. */
bool memory_limit_is_reached_now(const struct front *front);
/* The same, by a measurement that is at most 100 ms old. */
bool memory_limit_is_reached(struct front *front);

#endif
