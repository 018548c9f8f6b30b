/* The memory limits that control groups put on this process, in version 1 or 2.
 *
 * What cannot be read counts as no limit. `root` is put before every path: "" except in tests.
 */
#ifndef Q_SERVER_MEMORY_CGROUP_H
#define Q_SERVER_MEMORY_CGROUP_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CGROUP_NO_LIMIT UINT64_MAX

/* Where the process's own group is in one hierarchy. */
struct cgroup_path {
    char directory[PATH_MAX]; /* Empty = the hierarchy is not mounted. */
    size_t mount_size;        /* The length of the mount point, with which `directory` begins. */
    /* Of the groups above the mount point; 0 = none. It is read only once, because an old kernel
     * visits all groups of the host for that. */
    uint64_t inherited_limit;
};

struct cgroup_paths {
    struct cgroup_path v1;
    struct cgroup_path v2;
    bool is_hidden; /* The process is in a group that may have a limit, but no mount shows it. */
};

/* The memory of a host, or of a group that has a limit, in bytes. */
struct memory_pool {
    uint64_t size;
    int64_t available; /* Free or reclaimable. Negative if a group is over its limit. */
};

typedef void (*memory_pool_fn)(void *context, struct memory_pool pool);

void cgroup_find(const char *root, struct cgroup_paths *out_paths);
/* Reads the current state of the own group and of each ancestor that has a limit. Returns false
 * if a limit may have been missed, because its files cannot be read. */
bool cgroup_visit_limits(const struct cgroup_paths *paths, memory_pool_fn visit, void *context);
/* The lowest of those limits, in bytes. */
uint64_t cgroup_memory_limit(const char *root);

#endif
