#include "server/memory/pressure.h"

#include "base/bytes.h"
#include "base/min_max.h"

#include <stdio.h>
#include <string.h>

/* The reserve is 1/RESERVE_PART of the host's or cgroup's memory, and at least RESERVE_MIN. It lets
 * another program grow by 100 MB/s for about a second, which is several times as long as a node
 * needs to notice that and to shrink. It also leaves some page cache. */
#define RESERVE_PART 10
#define RESERVE_MIN  ((uint64_t)96 * 1024 * 1024)

static void note_pool(void *context, struct memory_pool pool)
{
    int64_t *headroom = context;
    const int64_t own =
        (int64_t)pool.available - (int64_t)max_u64(pool.size / RESERVE_PART, RESERVE_MIN);
    *headroom = own < *headroom ? own : *headroom;
}

/* The bytes on a line "NAME: 123 kB"; 0 if there is no such line. */
static uint64_t meminfo_bytes(const char *text, const char *name)
{
    const char *line = strstr(text, name);
    const char *digits = line != NULL ? line + strlen(name) : "";
    digits += strspn(digits, " ");
    int64_t kib = 0;
    (void)bytes_to_int64(bytes_of(digits, strspn(digits, "0123456789")), &kib);
    return (uint64_t)kib * 1024;
}

static void note_host(const char *root, int64_t *headroom)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/proc/meminfo", root);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    char text[256]; /* MemTotal and MemAvailable are the first and third lines. */
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);
    if (strstr(text, "MemAvailable:") != NULL) {
        note_pool(headroom,
                  (struct memory_pool){.size = meminfo_bytes(text, "MemTotal:"),
                                       .available = meminfo_bytes(text, "MemAvailable:")});
    }
}

int64_t memory_headroom(const char *root, const struct cgroup_paths *cgroups)
{
    int64_t headroom = INT64_MAX;
    note_host(root, &headroom);
    cgroup_visit_limits(cgroups, note_pool, &headroom);
    return headroom;
}
