/* Measures the memory that the host and the enclosing cgroups can spare. */
#include "server/memory/pressure.h"

#include "base/min_max.h"
#include "server/memory/kernel_file.h"

#include <string.h>

/* The reserve is 1/RESERVE_PART of the host's or cgroup's memory, and at least RESERVE_MIN. It lets
 * another program grow by 100 MB/s for about a second, which is several times as long as a node
 * needs to notice that and to shrink. It also leaves some page cache. */
#define RESERVE_PART 10
#define RESERVE_MIN  ((uint64_t)96 * 1024 * 1024)

static void note_pool(void *context, struct memory_pool pool)
{
    struct memory_pressure *pressure = context;
    const int64_t available = pool.available - (int64_t)pressure->swapped;
    const int64_t headroom = available - (int64_t)max_u64(pool.size / RESERVE_PART, RESERVE_MIN);
    pressure->available = available < pressure->available ? available : pressure->available;
    pressure->headroom = headroom < pressure->headroom ? headroom : pressure->headroom;
}

struct memory_pressure memory_pressure_read(const char *root, const struct cgroup_paths *cgroups)
{
    struct memory_pressure pressure = {.available = INT64_MAX, .headroom = INT64_MAX};
    struct kernel_file file;
    if (!kernel_file_read(&file, root, "proc/self/status")) {
        pressure.unreadable = "/proc/self/status";
    }
    pressure.resident = kernel_file_number(&file, "RssAnon:");
    pressure.swapped = kernel_file_number(&file, "VmSwap:");
    if (!cgroup_visit_limits(cgroups, note_pool, &pressure)) {
        pressure.unreadable = "/sys/fs/cgroup";
    }
    if (kernel_file_read(&file, root, "proc/meminfo") &&
        strstr(file.text, "MemAvailable:") != NULL) {
        note_pool(&pressure, (struct memory_pool){
                                 .size = kernel_file_number(&file, "MemTotal:"),
                                 .available = (int64_t)kernel_file_number(&file, "MemAvailable:")});
    } else {
        pressure.unreadable = "/proc/meminfo";
    }
    return pressure;
}
