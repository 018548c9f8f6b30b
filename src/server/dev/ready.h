/* Asks a process of `quorate dev` whether it serves its system's clients. */
#ifndef Q_SERVER_DEV_READY_H
#define Q_SERVER_DEV_READY_H

#include "server/dev/layout.h"

/* Blocks briefly. Sets the child's `is_ready`, `was_ready`, `is_idle` and
 * `reason`, and returns the first. With `needs_all_shards`, a profile's node must be able to serve
 * every key, which depends on other nodes too. */
bool dev_ready_check(const struct dev_layout *layout,
                     struct dev_child *child,
                     bool needs_all_shards);

#endif
