#include "cli/backup/store/directory.h"

#include "base/err.h"
#include "base/os/heap.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEMPORARY_PREFIX ".quorate-tmp-"
#define LIST_PAGE_SIZE   65536
/* A deletion in another thread may remove a new folder while it is still empty. */
#define CREATE_ATTEMPTS 4

struct directory {
    /* The length of the part of the location that the user gave. Parents of that root are never
     * created, because a missing one may be a volume that is not mounted. Only folders below the
     * root are removed. */
    size_t root_size;
    int lock_fd; /* -1 = not locked. */
    /* The directory that was locked by this store or by the store it was made from; empty =
     * none. */
    char locked_path[PATH_MAX];
    struct stat locked;
};

struct file {
    struct object_store *store;
    const char *name;
    int fd;
    uint64_t offset; /* For a reader. */
    enum object_mode mode;
    char temporary[DIRECTORY_PATH_SIZE]; /* For a writer; empty once the file is renamed. */
};

void directory_path(const struct object_store *store,
                    const char *name,
                    char out[DIRECTORY_PATH_SIZE])
{
    (void)snprintf(out, DIRECTORY_PATH_SIZE, "%s/%s", store->location, name);
}

int directory_fail(struct object_store *store, const char *name, const char *action)
{
    return object_store_fail(store, errno == ENOSPC || errno == EDQUOT ? Q_ENOSPC : Q_EIO, name,
                             "cannot be %s: %s", action, strerror(errno));
}

/* ---- folders ---- */

static int open_folder(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Makes the directory entry of `path` durable. Returns false on failure, with errno set. */
static bool sync_parent(const char *path)
{
    char copy[DIRECTORY_PATH_SIZE];
    (void)snprintf(copy, sizeof copy, "%s", path);
    const int fd = open_folder(dirname(copy));
    if (fd < 0) {
        return false;
    }
    /* Some network file systems cannot sync a directory. */
    const int reason = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
    (void)close(fd);
    errno = reason;
    return reason == 0;
}

/* Creates the folders that contain `path`. Returns false on failure, with errno set. */
static bool create_parents(const struct object_store *store, char *path)
{
    const struct directory *directory = store->state;
    bool is_done = true;
    for (char *slash = strchr(path + directory->root_size, '/'); slash != NULL && is_done;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        is_done = mkdir(path, 0700) == 0 ? sync_parent(path) : errno == EEXIST;
        *slash = '/';
    }
    return is_done;
}

/* Removes the folders that contained `path`, as far as they are empty and not locked. */
static void remove_parents(const struct object_store *store, const char *path)
{
    const struct directory *directory = store->state;
    char folder[DIRECTORY_PATH_SIZE];
    (void)snprintf(folder, sizeof folder, "%s", path);
    bool is_removed = true;
    while (is_removed && strlen(dirname(folder)) > directory->root_size) {
        const int fd = open_folder(folder);
        if (fd < 0) {
            return;
        }
        is_removed =
            (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) && rmdir(folder) == 0;
        (void)close(fd);
    }
}

/* ---- the store ---- */

static int open_store(struct object_store *store, const struct object_store_options *options)
{
    (void)options;
    struct directory *directory = heap_alloc(sizeof *directory);
    directory->root_size = strlen(store->location);
    directory->lock_fd = -1;
    store->state = directory;
    return Q_OK;
}

static void clone_store(struct object_store *store)
{
    struct directory *directory = heap_alloc_raw(sizeof *directory);
    memcpy(directory, store->state, sizeof *directory);
    directory->lock_fd = -1;
    store->state = directory;
}

static void move_to_parent(struct object_store *store)
{
    struct directory *directory = store->state;
    char path[PATH_MAX];
    struct stat status;
    const bool is_indirect = object_base_name(store->location)[0] == '.' ||
                             (lstat(store->location, &status) == 0 && S_ISLNK(status.st_mode));
    const bool is_resolved = is_indirect && realpath(store->location, path) != NULL;
    if (!is_resolved) {
        memcpy(path, store->location, sizeof path);
    }
    (void)snprintf(store->location, sizeof store->location, "%s", dirname(path));
    const size_t size = strlen(store->location);
    directory->root_size = is_resolved ? size : min_u64(size, directory->root_size);
}

static void close_store(struct object_store *store)
{
    struct directory *directory = store->state;
    if (directory->lock_fd >= 0) {
        (void)close(directory->lock_fd);
    }
    heap_free(directory);
}

static int lock_store(struct object_store *store)
{
    struct directory *directory = store->state;
    char path[DIRECTORY_PATH_SIZE];
    directory_path(store, "", path);
    if (!create_parents(store, path)) {
        return directory_fail(store, "", "created");
    }
    if (directory->lock_fd < 0) {
        directory->lock_fd = open_folder(path);
    }
    if (directory->lock_fd < 0 || fstat(directory->lock_fd, &directory->locked) != 0) {
        return directory_fail(store, "", "opened");
    }
    if (flock(directory->lock_fd, LOCK_EX | LOCK_NB) == 0) {
        memcpy(directory->locked_path, store->location, sizeof directory->locked_path);
        return Q_OK;
    }
    return errno == EWOULDBLOCK
               ? object_store_fail(store, Q_ELOCKED, "",
                                   "is locked: another backup is being written to it")
               : directory_fail(store, "", "locked");
}

/* Checks that the locked directory is still at its path. The lock is on an inode, but files are
 * written by their paths. */
static int check_lock(struct object_store *store)
{
    const struct directory *directory = store->state;
    if (directory->locked_path[0] == '\0') {
        return Q_OK;
    }
    struct stat status;
    const bool exists = stat(directory->locked_path, &status) == 0;
    if (!exists && errno != ENOENT && errno != ENOTDIR) {
        return directory_fail(store, "", "opened");
    }
    if (exists && status.st_dev == directory->locked.st_dev &&
        status.st_ino == directory->locked.st_ino) {
        return Q_OK;
    }
    return object_store_fail(store, Q_ELOCKED, "",
                             "was moved, deleted or unmounted while it was being written");
}

static int sweep(struct object_store *store)
{
    char *const roots[] = {store->location, NULL};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT, NULL);
    if (tree == NULL) {
        return directory_fail(store, "", "listed");
    }
    for (const FTSENT *entry = fts_read(tree); entry != NULL; entry = fts_read(tree)) {
        if (object_has_prefix(entry->fts_name, TEMPORARY_PREFIX) && unlink(entry->fts_path) == 0) {
            remove_parents(store, entry->fts_path);
        }
    }
    (void)fts_close(tree);
    return Q_OK;
}

/* ---- files ---- */

static struct file *new_file(struct object_store *store, const char *name)
{
    struct file *file = heap_alloc(sizeof *file);
    file->store = store;
    file->name = name;
    file->fd = -1;
    return file;
}

static void close_file(void *handle)
{
    struct file *file = handle;
    if (file->fd >= 0) {
        (void)close(file->fd);
    }
    if (file->temporary[0] != '\0' && unlink(file->temporary) == 0) {
        remove_parents(file->store, file->temporary);
    }
    heap_free(file);
}

static int open_writer(struct object_store *store,
                       const char *name,
                       enum object_mode mode,
                       void **out_handle)
{
    struct file *file = new_file(store, name);
    *out_handle = file;
    file->mode = mode;
    char token[OBJECT_TOKEN_SIZE];
    object_random_token(token);
    (void)snprintf(file->temporary, sizeof file->temporary, "%s/%.*s" TEMPORARY_PREFIX "%s",
                   store->location, (int)(object_base_name(name) - name), name, token);
    for (int i = 0; i < CREATE_ATTEMPTS; i++) {
        const int err = check_lock(store);
        if (err != Q_OK) {
            return err;
        }
        if (i == 0 || create_parents(store, file->temporary)) {
            file->fd = open(file->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        }
        if (file->fd >= 0 || errno != ENOENT) {
            break;
        }
    }
    return file->fd >= 0 ? Q_OK : directory_fail(store, name, "created");
}

static int append(void *handle, struct bytes bytes)
{
    struct file *file = handle;
    for (size_t done = 0; done < bytes.size;) {
        const ssize_t size = write(file->fd, bytes.data + done, bytes.size - done);
        if (size < 0 && errno != EINTR) {
            return directory_fail(file->store, file->name, "written");
        }
        done += size > 0 ? (size_t)size : 0;
    }
    return Q_OK;
}

/* Renames without overwriting. Returns false on failure, with errno set. Has fallbacks, because NFS
 * has no exclusive rename, and some file systems have no hard links either. */
static bool rename_exclusive(const char *from, const char *to)
{
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) {
        return true;
    }
    if (errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP) {
        return false;
    }
    if (link(from, to) == 0) {
        return unlink(from) == 0;
    }
    if (access(to, F_OK) == 0) {
        errno = EEXIST;
        return false;
    }
    return rename(from, to) == 0;
}

static int commit(void *handle)
{
    struct file *file = handle;
    char path[DIRECTORY_PATH_SIZE];
    directory_path(file->store, file->name, path);
    const int err = check_lock(file->store);
    if (err != Q_OK) {
        return err;
    }
    if (fsync(file->fd) == 0 &&
        (file->mode == OBJECT_CREATE ? rename_exclusive(file->temporary, path)
                                     : rename(file->temporary, path) == 0) &&
        sync_parent(path)) {
        file->temporary[0] = '\0';
        return Q_OK;
    }
    return errno == EEXIST ? object_store_fail(file->store, Q_EEXIST, file->name, "exists already")
                           : directory_fail(file->store, file->name, "written");
}

static bool link_file(struct object_store *store,
                      const char *name,
                      struct object_store *source,
                      const char *source_name)
{
    char from[DIRECTORY_PATH_SIZE];
    char to[DIRECTORY_PATH_SIZE];
    directory_path(source, source_name, from);
    directory_path(store, name, to);
    if (check_lock(store) != Q_OK || !create_parents(store, to) ||
        linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW) != 0) {
        return false;
    }
    const bool is_durable = sync_parent(to);
    if (!is_durable) {
        (void)unlink(to);
    }
    return is_durable;
}

static int remove_file(struct object_store *store, const char *name)
{
    char path[DIRECTORY_PATH_SIZE];
    directory_path(store, name, path);
    const int err = check_lock(store);
    if (err != Q_OK) {
        return err;
    }
    /* The sync keeps deletions in order: a manifest must not outlive the files that it lists. */
    if ((unlink(path) != 0 || !sync_parent(path)) && errno != ENOENT) {
        return directory_fail(store, name, "deleted");
    }
    remove_parents(store, path);
    return Q_OK;
}

static int open_reader(struct object_store *store,
                       const char *name,
                       uint64_t offset,
                       uint64_t end,
                       void **out_handle,
                       uint64_t *out_size)
{
    (void)end;
    struct file *file = new_file(store, name);
    *out_handle = file;
    char path[DIRECTORY_PATH_SIZE];
    directory_path(store, name, path);
    file->offset = offset;
    file->fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat status;
    if (file->fd < 0 || fstat(file->fd, &status) != 0) {
        return errno == ENOENT || errno == ENOTDIR
                   ? object_store_fail(store, Q_ENOTFOUND, name, "is missing")
                   : directory_fail(store, name, "read");
    }
    if (!S_ISREG(status.st_mode)) {
        return object_store_fail(store, Q_ENOTFOUND, name, "is not a file");
    }
    *out_size = (uint64_t)status.st_size;
    return Q_OK;
}

static int read_file(void *handle, uint8_t *data, size_t size)
{
    struct file *file = handle;
    for (size_t done = 0; done < size;) {
        const ssize_t part =
            pread(file->fd, data + done, size - done, (off_t)(file->offset + done));
        if (part == 0) {
            return object_store_fail(file->store, Q_ECORRUPT, file->name,
                                     "was truncated while it was read");
        }
        if (part < 0 && errno != EINTR) {
            return directory_fail(file->store, file->name, "read");
        }
        done += part > 0 ? (size_t)part : 0;
    }
    file->offset += size;
    return Q_OK;
}

static int list(struct object_store *store,
                const struct object_query *query,
                object_visit_fn visit,
                void *context)
{
    return directory_list(store, query, LIST_PAGE_SIZE, visit, context);
}

const struct object_backend directory_backend = {
    .open = open_store,
    .clone = clone_store,
    .move_to_parent = move_to_parent,
    .close = close_store,
    .lock = lock_store,
    .sweep = sweep,
    .open_writer = open_writer,
    .append = append,
    .commit = commit,
    .close_writer = close_file,
    .copy = link_file,
    .remove = remove_file,
    .open_reader = open_reader,
    .read = read_file,
    .close_reader = close_file,
    .list = list,
};
