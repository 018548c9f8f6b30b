/* Asks a process of `quorate dev` whether it serves its system's clients. */
#ifndef Q_SERVER_DEV_READY_H
#define Q_SERVER_DEV_READY_H

#include "server/dev/layout.h"

/* Checks the child's readiness, blocking briefly. Sets its `is_ready`, `was_ready`, `is_idle` and
 * `reason`, and returns `is_ready`. With `needs_all_shards`, a profile's node must be able to serve
 * every key, which also depends on other nodes. */
bool dev_ready_check(const struct dev_layout *layout,
                     struct dev_child *child,
                     bool needs_all_shards);

#endif
