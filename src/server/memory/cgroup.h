/* The memory limit that control groups put on this process. */
#ifndef Q_SERVER_MEMORY_CGROUP_H
#define Q_SERVER_MEMORY_CGROUP_H

#include <stdint.h>

#define CGROUP_NO_LIMIT UINT64_MAX

/* The lowest limit of the process's own cgroup and of its ancestors, in bytes, in version 1 or 2.
 * What cannot be read counts as no limit. `root` is put before every path: "" except in tests. */
uint64_t cgroup_memory_limit(const char *root);

#endif
