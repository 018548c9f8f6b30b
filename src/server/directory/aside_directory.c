#include "server/directory/aside_directory.h"

#include "base/os/clock.h"
#include "node/context/data_version.h"
#include "node/control/map/removal.h"
#include "server/gate/secret_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool stays(const char *name)
{
    static const char *const NAMES[] = {
        ".", "..", "LOCK", "lost+found", DATA_VERSION_PATH, REMOVAL_PATH, SECRET_PATH};
    for (size_t i = 0; i < sizeof NAMES / sizeof NAMES[0]; i++) {
        if (strcmp(name, NAMES[i]) == 0) {
            return true;
        }
    }
    return has_prefix(name, ASIDE_DAMAGED) || has_prefix(name, ASIDE_REMOVED) ||
           has_prefix(name, "cell-");
}

/* The target is durable before anything is moved. */
static bool move_all(DIR *entries, int aside_fd)
{
    const int fd = dirfd(entries);
    bool is_moved = fsync(fd) == 0;
    /* `quorate recover` needs this link; a failure does not stop the move. */
    const int linked = linkat(fd, DATA_VERSION_PATH, aside_fd, DATA_VERSION_PATH, 0);
    (void)linked;
    for (const struct dirent *entry = readdir(entries); entry != NULL && is_moved;
         entry = readdir(entries)) {
        is_moved =
            stays(entry->d_name) || renameat(fd, entry->d_name, aside_fd, entry->d_name) == 0;
    }
    return is_moved && fsync(aside_fd) == 0 && fsync(fd) == 0;
}

struct aside_list aside_directory_list(const char *directory, const char *prefix, const char *file)
{
    struct aside_list list = {0};
    DIR *entries = opendir(directory);
    if (entries == NULL) {
        return list;
    }
    for (const struct dirent *entry = readdir(entries); entry != NULL; entry = readdir(entries)) {
        char path[PATH_MAX];
        int64_t at = 0;
        (void)snprintf(path, sizeof path, "%s%s%s", entry->d_name, file != NULL ? "/" : "",
                       file != NULL ? file : "");
        if (has_prefix(entry->d_name, prefix) &&
            bytes_to_int64(bytes_of_text(entry->d_name + strlen(prefix)), &at) && at > 0 &&
            faccessat(dirfd(entries), path, F_OK, 0) == 0) {
            list.count++;
            list.newest = at > list.newest ? at : list.newest;
        }
    }
    (void)closedir(entries);
    return list;
}

bool aside_directory_fill(const char *directory, const char *prefix)
{
    char moving[ASIDE_NAME_SIZE];
    (void)snprintf(moving, sizeof moving, "%s" ASIDE_MOVING, prefix);
    DIR *entries = opendir(directory);
    if (entries == NULL) {
        return false;
    }
    const bool exists = mkdirat(dirfd(entries), moving, 0700) == 0 || errno == EEXIST;
    const int aside_fd =
        exists ? openat(dirfd(entries), moving, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    const bool is_done = aside_fd >= 0 && move_all(entries, aside_fd);
    const int number = errno;
    if (aside_fd >= 0) {
        (void)close(aside_fd);
    }
    (void)closedir(entries);
    errno = number;
    return is_done;
}

bool aside_directory_commit(const char *directory,
                            const char *prefix,
                            const char *stage,
                            char out_name[ASIDE_NAME_SIZE])
{
    char moving[ASIDE_NAME_SIZE];
    const int64_t last = aside_directory_list(directory, prefix, "").newest;
    const int64_t now_s = (int64_t)(clock_wall_ms() / 1000);
    (void)snprintf(moving, sizeof moving, "%s%s", prefix, stage);
    (void)snprintf(out_name, ASIDE_NAME_SIZE, "%s%" PRId64, prefix,
                   now_s > last ? now_s : last + 1);
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool is_done = renameat(fd, moving, fd, out_name) == 0 && fsync(fd) == 0;
    const int number = errno;
    (void)close(fd);
    errno = number;
    return is_done;
}
