/* /proc/self/cgroup gives the path of the process's group in each hierarchy; /proc/self/mountinfo
 * says where a hierarchy is mounted, and which part of it: a container sees only its own subtree.
 */
#include "server/memory/cgroup.h"

#include "base/bytes.h"
#include "base/min_max.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define LINE_SIZE (2 * PATH_MAX + 512)
/* Version 1 writes "no limit" as the largest multiple of the page size below 2^63. */
#define UNLIMITED_FROM (INT64_C(1) << 62)

/* A line of mountinfo, borrowed from it. */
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

/* The number on the line that begins with `key`. */
static uint64_t read_limit(const char *directory, const char *name, const char *key)
{
    FILE *file = open_in(directory, name);
    char line[LINE_SIZE];
    uint64_t limit = CGROUP_NO_LIMIT;
    while (read_line(file, line)) {
        int64_t number = 0;
        if (strncmp(line, key, strlen(key)) == 0 &&
            bytes_to_int64(bytes_of_text(line + strlen(key)), &number) && number > 0 &&
            number < UNLIMITED_FROM) {
            limit = (uint64_t)number;
        }
    }
    close_file(file);
    return limit;
}

static uint64_t limit_of_group(const char *directory, bool is_v2)
{
    if (is_v2) {
        /* Above memory.high the kernel throttles the process almost to a standstill. */
        return min_u64(read_limit(directory, "memory.max", ""),
                       read_limit(directory, "memory.high", ""));
    }
    /* The second one includes ancestors that are not mounted here. */
    return min_u64(read_limit(directory, "memory.limit_in_bytes", ""),
                   read_limit(directory, "memory.stat", "hierarchical_memory_limit "));
}

static bool names_memory(const char *list)
{
    char padded[256];
    (void)snprintf(padded, sizeof padded, ",%.250s,", list);
    return strstr(padded, ",memory,") != NULL;
}

/* From lines "ID:CONTROLLERS:PATH"; version 2 has no controllers there. */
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

static uint64_t limit_in_mount(const char *root, const struct mount *mount, bool is_v2)
{
    char own[LINE_SIZE];
    const size_t skipped = strcmp(mount->subtree, "/") == 0 ? 0 : strlen(mount->subtree);
    if (!find_own_group(root, is_v2, own) || strncmp(own, mount->subtree, skipped) != 0 ||
        (own[skipped] != '/' && own[skipped] != '\0') || strncmp(own + skipped, "/..", 3) == 0) {
        return CGROUP_NO_LIMIT; /* The group is not in the part that is mounted. */
    }
    char directory[PATH_MAX];
    const int length =
        snprintf(directory, sizeof directory, "%s%s%s", root, mount->point, own + skipped);
    if (length < 0 || (size_t)length >= sizeof directory) {
        return CGROUP_NO_LIMIT;
    }
    char *below = directory + strlen(root) + strlen(mount->point);
    uint64_t limit = limit_of_group(directory, is_v2);
    for (char *slash = strrchr(below, '/'); slash != NULL; slash = strrchr(below, '/')) {
        *slash = '\0';
        limit = min_u64(limit, limit_of_group(directory, is_v2));
    }
    return limit;
}

uint64_t cgroup_memory_limit(const char *root)
{
    FILE *file = open_in(root, "proc/self/mountinfo");
    char line[LINE_SIZE];
    uint64_t limit = CGROUP_NO_LIMIT;
    while (read_line(file, line)) {
        struct mount mount;
        if (!parse_mount(line, &mount)) {
            continue;
        }
        const bool is_v2 = strcmp(mount.type, "cgroup2") == 0;
        if (is_v2 || (strcmp(mount.type, "cgroup") == 0 && names_memory(mount.options))) {
            limit = min_u64(limit, limit_in_mount(root, &mount, is_v2));
        }
    }
    close_file(file);
    return limit;
}
