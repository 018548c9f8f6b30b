/* The *hard limits* are those at which the kernel refuses an allocation: `ulimit -v`, `ulimit -d`,
 * and the host's commit limit under strict overcommit. They count mapped memory, whether or not it
 * is resident. Nothing here allocates. `root` is as in server/memory/cgroup.h. */
#ifndef Q_SERVER_MEMORY_HARD_LIMITS_H
#define Q_SERVER_MEMORY_HARD_LIMITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HARD_LIMITS_MAX 3

struct hard_limit {
    const char *name;    /* Static: one word for logs and metrics. */
    const char *meaning; /* Static: a phrase for messages. */
    const char *setting; /* Static: the settings that raise the limit. */
    uint64_t size;
    uint64_t used;
    bool counts_freed; /* Freed memory still counts, because the allocator keeps it mapped. */
};

struct hard_limits {
    struct hard_limit limits[HARD_LIMITS_MAX]; /* Those that are set. */
    size_t count;
    const char *unreadable; /* Static: a file that was needed and could not be read, or NULL. */
};

struct hard_limits hard_limits_read(const char *root);
/* The limit with the fewest unused bytes; NULL if none is set. */
const struct hard_limit *hard_limits_tightest(const struct hard_limits *limits);

#endif
