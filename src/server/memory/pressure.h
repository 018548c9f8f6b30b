/* How much more memory the process can take before the host or an enclosing cgroup runs short. */
#ifndef Q_SERVER_MEMORY_PRESSURE_H
#define Q_SERVER_MEMORY_PRESSURE_H

#include "server/memory/cgroup.h"

/* The least, over the host and each cgroup with a limit, of the available bytes less a reserve.
 * Negative if that much should be given back. INT64_MAX if nothing can be read. `root` is as in
 * server/memory/cgroup.h. */
int64_t memory_headroom(const char *root, const struct cgroup_paths *cgroups);

#endif
