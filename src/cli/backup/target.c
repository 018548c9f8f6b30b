#include "cli/backup/target.h"

#include "base/err.h"
#include "base/text/glob.h"
#include "cli/backup/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARTIAL ".partial"
#define EXISTS  "%s exists already, and a backup never overwrites anything: name another directory"

/* Calls `visit` with each name in a directory, until it returns false. Returns false in that case,
 * or if the directory cannot be read. */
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
    if (data_file_is_name(name) || strcmp(name, MANIFEST_NAME) == 0) {
        (void)unlinkat(fd, name, 0);
    }
    return true;
}

static bool move_data_file(int fd, const char *name, int to_fd)
{
    return !data_file_is_name(name) || renameat(fd, name, to_fd, name) == 0;
}

/* Returns whether the directory still counts as empty with this entry: a new file system has it, or
 * a run that was killed while moving its files left it. */
static bool is_dispensable(int fd, const char *name, int unused)
{
    (void)unused;
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0 ||
           strcmp(name, PARTIAL) == 0 ||
           (data_file_is_name(name) && faccessat(fd, PARTIAL "/" MANIFEST_NAME, F_OK, 0) == 0);
}

/* Removes the unfinished files of a run that was killed. */
static void remove_unfinished(const char *directory)
{
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store = object_store_open(directory, NULL, error, sizeof error);
    if (store != NULL) {
        (void)object_store_sweep(store); /* Leftovers only waste space. */
    }
    object_store_close(store);
}

/* Deletes the files of an unfinished backup, and no others. */
static void remove_files(const struct backup_target *target)
{
    if (target->existing_fd >= 0 && faccessat(target->fd, MANIFEST_NAME, F_OK, 0) == 0) {
        (void)for_each_name(target->existing_fd, remove_own_file, -1);
    }
    (void)for_each_name(target->fd, remove_own_file, -1);
    remove_unfinished(target->partial);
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
        cluster_error(client, "this is not a valid directory name");
        return false;
    }
    (void)snprintf(target->path, sizeof target->path, "%.*s", (int)size, directory);
    target->existing_fd = open(target->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool exists = target->existing_fd >= 0;
    if (exists ? !for_each_name(target->existing_fd, is_dispensable, -1) : errno != ENOENT) {
        cluster_error(client, EXISTS, target->path);
        return false;
    }
    (void)snprintf(target->partial, sizeof target->partial, "%.*s%s" PARTIAL, (int)size, directory,
                   exists ? "/" : "");
    return true;
}

static bool open_partial(struct backup_target *target,
                         const struct cluster_client *client,
                         const char *directory)
{
    if (!choose_paths(target, client, directory)) {
        return false;
    }
    if (mkdir(target->partial, 0700) != 0 && errno != EEXIST) {
        cluster_error(client, "%s cannot be created: %s", target->partial, strerror(errno));
        return false;
    }
    const int fd = open(target->partial, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fchmod(fd, 0700) != 0) {
        cluster_error(client, "%s cannot be opened: %s", target->partial, strerror(errno));
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        cluster_error(client, "another backup is being written to %s", target->partial);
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

struct leftovers {
    bool has_data_files;
    bool has_others;
};

static bool note_leftover(void *context, const struct object_entry *entry)
{
    struct leftovers *found = context;
    found->has_others = !data_file_is_name(entry->name);
    found->has_data_files |= !found->has_others;
    return !found->has_others;
}

/* Returns whether sibling backups may refer to files in this folder. Only the folder's name
 * decides, because the siblings' manifests may have another encryption key or be inaccessible. */
static bool may_share_files(const struct object_store *store)
{
    const struct bytes location = bytes_of_text(object_store_location(store));
    return glob_matches(bytes_of_text("*/" SERIES_PATTERN), location, GLOB_EXACT) ||
           glob_matches(bytes_of_text("*/bases/" BASE_PATTERN), location, GLOB_EXACT);
}

/* Prepares a folder that is written in place. `locks` is false if the caller, a series or an
 * archive, holds the lock already. */
static bool prepare_folder(struct object_store *store,
                           const struct cluster_client *client,
                           bool locks)
{
    struct leftovers found = {0};
    int err = locks ? object_store_lock(store) : Q_OK;
    err = err == Q_OK ? object_store_list(store, &(struct object_query){0}, note_leftover, &found)
                      : err;
    if (found.has_others) {
        cluster_error(client, EXISTS, object_store_location(store));
        return false;
    }
    if (found.has_data_files && locks && may_share_files(store)) {
        cluster_error(client, "%s has files that later backups may share: name another directory",
                      object_store_location(store));
        return false;
    }
    err = err == Q_OK && locks ? object_store_sweep(store) : err;
    err = err == Q_OK ? backup_folder_clear(store) : err;
    if (err != Q_OK) {
        cluster_error(client, "%s", object_store_error(store));
    }
    return err == Q_OK;
}

/* Prints an error and returns NULL on failure. */
static struct object_store *open_store(const struct backup_request *request, const char *location)
{
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store =
        object_store_open(location, &request->storage, error, sizeof error);
    if (store == NULL) {
        cluster_error(&request->client, "%s", error);
    }
    return store;
}

bool backup_target_open(struct backup_target *target, const struct backup_request *request)
{
    const bool is_own = request->store == NULL;
    struct object_store *store =
        is_own ? open_store(request, request->directory) : object_store_at(request->store, "");
    if (store == NULL) {
        return false;
    }
    if (is_own && object_store_is_directory(store)) {
        if (open_partial(target, &request->client, request->directory)) {
            target->store = open_store(request, target->partial);
        }
    } else if (prepare_folder(store, &request->client, is_own)) {
        (void)snprintf(target->path, sizeof target->path, "%s", object_store_location(store));
        target->store = store;
        return true;
    }
    object_store_close(store);
    return target->store != NULL;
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
    if (target->fd < 0 ||
        (target->existing_fd >= 0 ? move_files_up(target) : rename_directory(target))) {
        return true;
    }
    cluster_error(client, "%s cannot be renamed to %s: %s", target->partial, target->path,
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
    } else if (target->store != NULL && !is_complete) {
        (void)backup_folder_clear(target->store); /* On failure, the next run retries. */
    }
    object_store_close(target->store);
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
    remove_unfinished(directory);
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
