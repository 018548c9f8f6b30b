#include "cli/backup/backup_target.h"

#include "cli/backup/manifest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARTIAL ".partial"

static bool is_data_file(const char *name)
{
    const size_t size = strlen(name);
    return size > 6 && strcmp(name + size - 6, ".shard") == 0;
}

/* Calls `visit` with each name in a directory, until it returns false. False then, or when the
 * directory cannot be read. */
static bool for_each_name(int fd,
                          bool (*visit)(int fd, const char *name, int other_fd),
                          int other_fd)
{
    const int copy = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = copy >= 0 ? fdopendir(copy) : NULL;
    if (directory == NULL) {
        if (copy >= 0) {
            (void)close(copy);
        }
        return false;
    }
    const struct dirent *entry = readdir(directory);
    while (entry != NULL && visit(fd, entry->d_name, other_fd)) {
        entry = readdir(directory);
    }
    const bool has_visited_all = entry == NULL;
    const int reason = errno;
    (void)closedir(directory);
    errno = reason;
    return has_visited_all;
}

static bool remove_own_file(int fd, const char *name, int unused)
{
    (void)unused;
    if (is_data_file(name) || strcmp(name, MANIFEST_NAME) == 0) {
        (void)unlinkat(fd, name, 0);
    }
    return true;
}

static bool move_data_file(int fd, const char *name, int to_fd)
{
    return !is_data_file(name) || renameat(fd, name, to_fd, name) == 0;
}

/* What an empty file system has, and what a run that was killed while it moved its files left. */
static bool is_dispensable(int fd, const char *name, int unused)
{
    (void)unused;
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0 ||
           strcmp(name, PARTIAL) == 0 ||
           (is_data_file(name) && faccessat(fd, PARTIAL "/" MANIFEST_NAME, F_OK, 0) == 0);
}

/* Other files stay, and then the directory does. */
static void remove_files(const struct backup_target *target)
{
    if (target->existing_fd >= 0 && faccessat(target->fd, MANIFEST_NAME, F_OK, 0) == 0) {
        (void)for_each_name(target->existing_fd, remove_own_file, -1);
    }
    (void)for_each_name(target->fd, remove_own_file, -1);
}

static bool choose_paths(struct backup_target *target,
                         const struct cluster_client *client,
                         const char *directory)
{
    size_t size = strlen(directory);
    while (size > 1 && directory[size - 1] == '/') {
        size--;
    }
    if (size == 0 || size + sizeof "/" PARTIAL > sizeof target->path) {
        cluster_complain(client, "this is not a valid directory name");
        return false;
    }
    (void)snprintf(target->path, sizeof target->path, "%.*s", (int)size, directory);
    target->existing_fd = open(target->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool exists = target->existing_fd >= 0;
    if (exists ? !for_each_name(target->existing_fd, is_dispensable, -1) : errno != ENOENT) {
        cluster_complain(client,
                         "%s exists already, and a backup never overwrites anything: name "
                         "another directory",
                         target->path);
        return false;
    }
    (void)snprintf(target->partial, sizeof target->partial, "%.*s%s" PARTIAL, (int)size, directory,
                   exists ? "/" : "");
    return true;
}

bool backup_target_open(struct backup_target *target,
                        const struct cluster_client *client,
                        const char *directory)
{
    if (!choose_paths(target, client, directory)) {
        return false;
    }
    if (mkdir(target->partial, 0700) != 0 && errno != EEXIST) {
        cluster_complain(client, "%s cannot be created: %s", target->partial, strerror(errno));
        return false;
    }
    const int fd = open(target->partial, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fchmod(fd, 0700) != 0) {
        cluster_complain(client, "%s cannot be opened: %s", target->partial, strerror(errno));
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        cluster_complain(client, "another backup is being written to %s", target->partial);
    } else {
        target->fd = fd;
        remove_files(target);
        return true;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return false;
}

static bool move_files_up(const struct backup_target *target)
{
    const int to_fd = target->existing_fd;
    return for_each_name(target->fd, move_data_file, to_fd) && fsync(to_fd) == 0 &&
           renameat(target->fd, MANIFEST_NAME, to_fd, MANIFEST_NAME) == 0 && fsync(to_fd) == 0;
}

static bool rename_directory(const struct backup_target *target)
{
    const int parent_fd = openat(target->fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent_fd < 0) {
        return false;
    }
    const bool is_renamed = rename(target->partial, target->path) == 0 && fsync(parent_fd) == 0;
    const int reason = errno;
    (void)close(parent_fd);
    errno = reason;
    return is_renamed;
}

bool backup_target_publish(const struct backup_target *target, const struct cluster_client *client)
{
    if (target->existing_fd >= 0 ? move_files_up(target) : rename_directory(target)) {
        return true;
    }
    cluster_complain(client, "%s cannot be renamed to %s: %s", target->partial, target->path,
                     strerror(errno));
    return false;
}

void backup_target_close(struct backup_target *target, bool is_complete)
{
    if (target->fd >= 0) {
        if (!is_complete) {
            remove_files(target);
        }
        (void)rmdir(target->partial);
        (void)close(target->fd);
    }
    if (target->existing_fd >= 0) {
        (void)close(target->existing_fd);
    }
    *target = BACKUP_TARGET_CLOSED;
}

bool backup_remove(const char *directory)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW;
    const int fd = open(directory, flags);
    if (fd < 0) {
        return false;
    }
    const int partial_fd = openat(fd, PARTIAL, flags);
    if (partial_fd >= 0) {
        (void)for_each_name(partial_fd, remove_own_file, -1);
        (void)close(partial_fd);
        (void)unlinkat(fd, PARTIAL, AT_REMOVEDIR);
    }
    (void)unlinkat(fd, MANIFEST_NAME, 0);
    (void)for_each_name(fd, remove_own_file, -1);
    (void)close(fd);
    return rmdir(directory) == 0;
}
