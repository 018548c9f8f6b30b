/* How much more memory the process can take before the host or an enclosing cgroup runs short. */
#ifndef Q_SERVER_MEMORY_PRESSURE_H
#define Q_SERVER_MEMORY_PRESSURE_H

#include "server/memory/cgroup.h"

/* Sizes are in bytes. The process's swapped pages count as used, because reading them brings them
 * back. */
struct memory_pressure {
    /* The least, over the host and each cgroup with a limit, that is free or reclaimable. INT64_MAX
     * if nothing can be read. */
    int64_t available;
    /* The same, less a reserve in each. Negative if that much should be given back. */
    int64_t headroom;
    uint64_t resident;      /* The process's anonymous memory that is in RAM. */
    uint64_t swapped;       /* The rest of that memory. */
    const char *unreadable; /* Static: a file that was needed and could not be read, or NULL. */
};

/* `root` is as in server/memory/cgroup.h. */
struct memory_pressure memory_pressure_read(const char *root, const struct cgroup_paths *cgroups);

#endif
