/* Finds the memory limit of this process's cgroup. /proc/self/cgroup gives the path of the
 * process's group in each hierarchy; /proc/self/mountinfo says where a hierarchy is mounted, and
 * which part of it: a container sees only its own subtree. */
#include "server/memory/cgroup.h"

#include "base/min_max.h"
#include "server/memory/kernel_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define LINE_SIZE (2 * PATH_MAX + 512)
/* Version 1 writes "no limit" as the largest multiple of the page size below 2^63. */
#define UNLIMITED_FROM (UINT64_C(1) << 62)

/* Fields of a line of mountinfo, borrowed from the line. */
struct mount {
    char *subtree;
    char *point;
    const char *type;
    const char *options;
};

/* NULL when it cannot be read. */
static FILE *open_in(const char *directory, const char *name)
{
    char path[PATH_MAX];
    const int length = snprintf(path, sizeof path, "%s/%s", directory, name);
    return length > 0 && (size_t)length < sizeof path ? fopen(path, "re") : NULL;
}

static bool read_line(FILE *file, char line[LINE_SIZE])
{
    if (file == NULL || fgets(line, LINE_SIZE, file) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = '\0';
    return true;
}

static void close_file(FILE *file)
{
    if (file != NULL) {
        (void)fclose(file);
    }
}

/* Reads a file of a group. A missing file is no failure: the root group has no limits, nor has a
 * group for which the memory controller is off. */
static void read_group_file(struct kernel_file *file,
                            const char *directory,
                            const char *name,
                            bool *has_failed)
{
    *has_failed |= !kernel_file_read(file, directory, name) && errno != ENOENT;
}

static uint64_t read_limit(const char *directory,
                           const char *name,
                           const char *key,
                           bool *has_failed)
{
    struct kernel_file file;
    read_group_file(&file, directory, name, has_failed);
    const uint64_t limit = kernel_file_number(&file, key);
    return limit > 0 && limit < UNLIMITED_FROM ? limit : CGROUP_NO_LIMIT;
}

static uint64_t limit_of_group(const char *directory, bool is_v2, bool *has_failed)
{
    if (is_v2) {
        /* Above memory.high the kernel throttles the process almost to a standstill. */
        return min_u64(read_limit(directory, "memory.max", "", has_failed),
                       read_limit(directory, "memory.high", "", has_failed));
    }
    return read_limit(directory, "memory.limit_in_bytes", "", has_failed);
}

/* The limit that a version 1 hierarchy inherits from the ancestors of its mount point; 0 = none. */
static uint64_t read_inherited_limit(struct cgroup_path path)
{
    /* Ignored: cgroup_visit_limits reads the same group, and reports a failure. */
    bool has_failed = false;
    path.directory[path.mount_size] = '\0';
    const uint64_t limit =
        read_limit(path.directory, "memory.stat", "hierarchical_memory_limit ", &has_failed);
    return limit < limit_of_group(path.directory, false, &has_failed) ? limit : 0;
}

/* Bytes of the group and its descendants, without what the kernel can reclaim: the page cache, and
 * its caches of file names and inodes, which only version 2 reports. */
static uint64_t usage_of_group(const char *directory, bool is_v2, bool *has_failed)
{
    struct kernel_file file;
    read_group_file(&file, directory, is_v2 ? "memory.current" : "memory.usage_in_bytes",
                    has_failed);
    const uint64_t usage = kernel_file_number(&file, "");
    read_group_file(&file, directory, "memory.stat", has_failed);
    const uint64_t reclaimable =
        kernel_file_number(&file, is_v2 ? "active_file " : "total_active_file ") +
        kernel_file_number(&file, is_v2 ? "inactive_file " : "total_inactive_file ") +
        kernel_file_number(&file, "slab_reclaimable ");
    return minus_u64(usage, reclaimable);
}

static bool names_memory(const char *list)
{
    char padded[256];
    (void)snprintf(padded, sizeof padded, ",%.250s,", list);
    return strstr(padded, ",memory,") != NULL;
}

/* Finds this process's group in lines "ID:CONTROLLERS:PATH". In version 2, CONTROLLERS is empty. */
static bool find_own_group(const char *root, bool is_v2, char out_path[LINE_SIZE])
{
    FILE *file = open_in(root, "proc/self/cgroup");
    char line[LINE_SIZE];
    bool is_found = false;
    while (!is_found && read_line(file, line)) {
        char *rest = line;
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        is_found = rest != NULL && (is_v2 ? controllers[0] == '\0' : names_memory(controllers));
        if (is_found) {
            (void)snprintf(out_path, LINE_SIZE, "%s", rest);
        }
    }
    close_file(file);
    return is_found;
}

/* mountinfo writes blanks and backslashes as three octal digits behind a backslash. */
static void unescape(char *text)
{
    char *out = text;
    for (const char *at = text; *at != '\0'; at++) {
        if (at[0] == '\\' && strspn(at + 1, "01234567") >= 3) {
            *out++ = (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0'));
            at += 3;
        } else {
            *out++ = *at;
        }
    }
    *out = '\0';
}

/* "ID PARENT DEVICE SUBTREE POINT FLAGS [TAGS] - TYPE SOURCE OPTIONS" */
static bool parse_mount(char *line, struct mount *out_mount)
{
    char *tail = strstr(line, " - ");
    if (tail == NULL) {
        return false;
    }
    *tail = '\0';
    tail += 3;
    for (int i = 0; i < 3; i++) {
        (void)strsep(&line, " ");
    }
    struct mount mount;
    mount.subtree = strsep(&line, " ");
    mount.point = strsep(&line, " ");
    mount.type = strsep(&tail, " ");
    (void)strsep(&tail, " ");
    mount.options = tail;
    if (mount.subtree == NULL || mount.point == NULL || mount.options == NULL) {
        return false;
    }
    unescape(mount.subtree);
    unescape(mount.point);
    *out_mount = mount;
    return true;
}

/* Leaves `out_path` alone unless the mount shows the own group, and more of its ancestors than
 * earlier mounts did. */
static void find_in_mount(const char *root,
                          const struct mount *mount,
                          bool is_v2,
                          struct cgroup_path *out_path)
{
    char own[LINE_SIZE];
    const size_t skipped = strcmp(mount->subtree, "/") == 0 ? 0 : strlen(mount->subtree);
    if (!find_own_group(root, is_v2, own) || strncmp(own, mount->subtree, skipped) != 0 ||
        (own[skipped] != '/' && own[skipped] != '\0') || strncmp(own + skipped, "/..", 3) == 0) {
        return;
    }
    struct cgroup_path path = {.mount_size = strlen(root) + strlen(mount->point)};
    const int length = snprintf(path.directory, sizeof path.directory, "%s%s%s", root, mount->point,
                                own + skipped);
    if (length > 0 && (size_t)length < sizeof path.directory &&
        strlen(own + skipped) >= strlen(out_path->directory) - out_path->mount_size) {
        *out_path = path;
    }
}

void cgroup_find(const char *root, struct cgroup_paths *out_paths)
{
    *out_paths = (struct cgroup_paths){0};
    FILE *file = open_in(root, "proc/self/mountinfo");
    char line[LINE_SIZE];
    while (read_line(file, line)) {
        struct mount mount;
        if (!parse_mount(line, &mount)) {
            continue;
        }
        if (strcmp(mount.type, "cgroup2") == 0) {
            find_in_mount(root, &mount, true, &out_paths->v2);
        } else if (strcmp(mount.type, "cgroup") == 0 && names_memory(mount.options)) {
            find_in_mount(root, &mount, false, &out_paths->v1);
        }
    }
    close_file(file);
    if (out_paths->v1.directory[0] != '\0') {
        out_paths->v1.inherited_limit = read_inherited_limit(out_paths->v1);
    }
    /* The memory controller belongs to version 2, unless a hierarchy of version 1 has it. */
    if (find_own_group(root, false, line)) {
        out_paths->is_hidden = out_paths->v1.directory[0] == '\0';
    } else {
        out_paths->is_hidden =
            find_own_group(root, true, line) && out_paths->v2.directory[0] == '\0';
    }
}

static bool visit_hierarchy(struct cgroup_path path,
                            bool is_v2,
                            memory_pool_fn visit,
                            void *context)
{
    bool has_failed = false;
    for (bool has_group = path.directory[0] != '\0'; has_group;) {
        char *slash = strrchr(path.directory + path.mount_size, '/');
        const uint64_t limit = min_nonzero(limit_of_group(path.directory, is_v2, &has_failed),
                                           slash == NULL ? path.inherited_limit : 0);
        if (limit != CGROUP_NO_LIMIT) {
            const uint64_t usage = usage_of_group(path.directory, is_v2, &has_failed);
            visit(context, (struct memory_pool){.size = limit,
                                                .available = (int64_t)limit - (int64_t)usage});
        }
        has_group = slash != NULL;
        if (has_group) {
            *slash = '\0';
        }
    }
    return !has_failed;
}

bool cgroup_visit_limits(const struct cgroup_paths *paths, memory_pool_fn visit, void *context)
{
    const bool has_read_v1 = visit_hierarchy(paths->v1, false, visit, context);
    const bool has_read_v2 = visit_hierarchy(paths->v2, true, visit, context);
    return has_read_v1 && has_read_v2 && !paths->is_hidden;
}

static void note_limit(void *context, struct memory_pool pool)
{
    uint64_t *limit = context;
    *limit = min_u64(*limit, pool.size);
}

uint64_t cgroup_memory_limit(const char *root)
{
    struct cgroup_paths paths;
    cgroup_find(root, &paths);
    uint64_t limit = CGROUP_NO_LIMIT;
    /* The running node reports limits that it cannot read. */
    (void)cgroup_visit_limits(&paths, note_limit, &limit);
    return limit;
}
