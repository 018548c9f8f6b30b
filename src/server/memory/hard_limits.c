/* Reads the limits at which the kernel refuses an allocation, and how much of each is used. */
#include "server/memory/hard_limits.h"

#include "base/min_max.h"
#include "server/memory/kernel_file.h"

#include <sys/resource.h>

/* The value of vm.overcommit_memory with which the kernel enforces CommitLimit. */
#define OVERCOMMIT_STRICT 2
/* The kernel keeps a part of CommitLimit from a process: by default 8 MiB for root, and 1/32 of the
 * process's size, up to 128 MiB, for other processes. */
#define ROOT_RESERVE     ((uint64_t)8 * 1024 * 1024)
#define USER_RESERVE_MAX ((uint64_t)128 * 1024 * 1024)
#define USER_PART        32

static const struct hard_limit ADDRESS_SPACE = {.name = "address_space",
                                                .meaning = "the process's limit of address space",
                                                .setting = "ulimit -v, or systemd's LimitAS",
                                                .counts_freed = true};
static const struct hard_limit DATA_SIZE = {.name = "data_size",
                                            .meaning = "the process's limit of data size",
                                            .setting = "ulimit -d, or systemd's LimitDATA",
                                            .counts_freed = true};
static const struct hard_limit COMMIT = {.name = "commit",
                                         .meaning = "the host's commit limit",
                                         .setting = "vm.overcommit_ratio, or the swap space"};

/* A `size` of 0 means that the limit is not set. */
static void add_limit(struct hard_limits *limits,
                      struct hard_limit limit,
                      uint64_t size,
                      uint64_t used)
{
    limit.size = size;
    limit.used = used;
    if (size > 0) {
        limits->limits[limits->count++] = limit;
    }
}

/* `path` is static, and begins with a slash. */
static void read_needed(struct hard_limits *limits,
                        struct kernel_file *file,
                        const char *root,
                        const char *path)
{
    if (!kernel_file_read(file, root, path + 1)) {
        limits->unreadable = path;
    }
}

struct hard_limits hard_limits_read(const char *root)
{
    struct hard_limits limits = {0};
    struct kernel_file file;
    read_needed(&limits, &file, root, "/proc/sys/vm/overcommit_memory");
    const bool is_strict = kernel_file_number(&file, "") == OVERCOMMIT_STRICT;
    struct rlimit address = {.rlim_cur = RLIM_INFINITY};
    struct rlimit data = address;
    (void)getrlimit(RLIMIT_AS, &address); /* A failure leaves no limit. */
    (void)getrlimit(RLIMIT_DATA, &data);
    const uint64_t address_max = address.rlim_cur != RLIM_INFINITY ? address.rlim_cur : 0;
    const uint64_t data_max = data.rlim_cur != RLIM_INFINITY ? data.rlim_cur : 0;
    if (!is_strict && address_max == 0 && data_max == 0) {
        return limits;
    }
    read_needed(&limits, &file, root, "/proc/self/status");
    const uint64_t mapped = kernel_file_number(&file, "VmSize:");
    add_limit(&limits, ADDRESS_SPACE, address_max, mapped);
    add_limit(&limits, DATA_SIZE, data_max, kernel_file_number(&file, "VmData:"));
    if (is_strict) {
        read_needed(&limits, &file, root, "/proc/meminfo");
        const uint64_t reserved = ROOT_RESERVE + min_u64(mapped / USER_PART, USER_RESERVE_MAX);
        add_limit(&limits, COMMIT, kernel_file_number(&file, "CommitLimit:"),
                  kernel_file_number(&file, "Committed_AS:") + reserved);
    }
    return limits;
}

const struct hard_limit *hard_limits_tightest(const struct hard_limits *limits)
{
    const struct hard_limit *tightest = NULL;
    for (size_t i = 0; i < limits->count; i++) {
        const struct hard_limit *limit = &limits->limits[i];
        if (tightest == NULL ||
            minus_u64(limit->size, limit->used) < minus_u64(tightest->size, tightest->used)) {
            tightest = limit;
        }
    }
    return tightest;
}
