#include "server/directory/data_directory.h"

#include "base/err.h"
#include "node/context/data_version.h"
#include "node/control/disaster/abandoned.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define LOCK_NAME "LOCK"

#define FIRST_START_SPACE ((uint64_t)16 * 1024 * 1024)
#define RESTART_SPACE     ((uint64_t)4 * 1024 * 1024)

static int error_of_errno(int number)
{
    return number == ENOSPC || number == EDQUOT ? Q_ENOSPC : Q_EIO;
}

static int set_error(const char *what, const char *path, char *error, size_t size)
{
    const int number = errno;
    char advice[200] = "";
    if (number == EACCES || number == EPERM) {
        const unsigned user = (unsigned)geteuid();
        (void)snprintf(advice, sizeof advice,
                       "; this process runs as user %u: give it the directory or volume (chown "
                       "%u), or run it as the owner",
                       user, user);
    }
    (void)snprintf(error, size, "cannot %s %s: %s%s", what, path, strerror(number), advice);
    return error_of_errno(number);
}

bool data_directory_sync_name(const char *path)
{
    char parent[PATH_MAX + 4];
    (void)snprintf(parent, sizeof parent, "%s/..", path);
    const int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES; /* A parent may be writable and not readable. */
    }
    const int number = fsync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    errno = number;
    return number == 0 || number == EINVAL; /* Some file systems do not sync directories. */
}

/* Makes the directory unless it is there. Its name is synced: without it, a power cut could take
 * all that was synced inside. False: see errno. */
static bool make_directory(const char *path, mode_t mode)
{
    return mkdir(path, mode) == 0 ? data_directory_sync_name(path) : errno == EEXIST;
}

/* Like mkdir -p. Only the last component gets mode 0700. */
static int make_directories(const char *path, char *error, size_t size)
{
    char part[PATH_MAX];
    if (strlen(path) >= sizeof part) {
        (void)snprintf(error, size, "data directory: the path is too long");
        return Q_EINVAL;
    }
    (void)snprintf(part, sizeof part, "%s", path);
    for (char *slash = strchr(part + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (!make_directory(part, 0755)) {
            return set_error("make directory", part, error, size);
        }
        *slash = '/';
    }
    if (!make_directory(path, 0700)) {
        return set_error("make data directory", path, error, size);
    }
    struct stat status;
    if (stat(path, &status) != 0) {
        return set_error("look at data directory", path, error, size);
    }
    if (!S_ISDIR(status.st_mode)) {
        (void)snprintf(error, size, "data directory %s is not a directory", path);
        return Q_EINVAL;
    }
    /* An existing directory, such as a mount point, may allow access by others. Keep the data
     * private. */
    if ((status.st_mode & 077) != 0 && chmod(path, 0700) != 0) {
        const bool is_writable = errno == EPERM && access(path, W_OK) == 0;
        const int result = set_error("set mode 0700 of data directory", path, error, size);
        if (is_writable) {
            const size_t used = strlen(error);
            (void)snprintf(error + used, size - used,
                           "; or name a directory below it, such as --data-dir %s/data", path);
        }
        return result;
    }
    return Q_OK;
}

/* Guesses whether the lock's holder runs in another container, where its pid has a different
 * meaning: the pid is 1, or this process's own, or does not exist here. */
static bool is_in_container(const char *holder)
{
    int64_t pid = 0;
    return bytes_to_int64(bytes_of_text(holder), &pid) && pid > 0 && pid <= INT_MAX &&
           (pid == 1 || pid == getpid() || (kill((pid_t)pid, 0) != 0 && errno == ESRCH));
}

static void name_holder(int fd, const char *path, char *error, size_t size)
{
    char holder[32] = "";
    const ssize_t length = pread(fd, holder, sizeof holder - 1, 0);
    holder[length > 0 ? strcspn(holder, "\n") : 0] = '\0';
    (void)snprintf(
        error, size, "data directory %s is in use by process %s%s; a node needs its own", path,
        holder[0] != '\0' ? holder : "(unknown)",
        is_in_container(holder)
            ? " of a container that mounts the same volume (docker ps --filter volume=NAME)"
            : "");
}

/* Locks the open lock file, and closes it on failure. */
static int lock_or_close(int fd, const char *path, char *error, size_t size)
{
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
        return Q_OK;
    }
    int result = Q_ELOCKED;
    if (errno == EWOULDBLOCK) {
        name_holder(fd, path, error, size);
    } else {
        result = set_error("lock data directory", path, error, size);
    }
    (void)close(fd);
    return result;
}

static int take_lock(int directory_fd, const char *path, int *out_fd, char *error, size_t size)
{
    const int fd = openat(directory_fd, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return set_error("write into data directory", path, error, size);
    }
    const int locked = lock_or_close(fd, path, error, size);
    if (locked != Q_OK) {
        return locked;
    }
    char holder[32];
    const int length = snprintf(holder, sizeof holder, "%ld\n", (long)getpid());
    if (ftruncate(fd, 0) != 0 || pwrite(fd, holder, (size_t)length, 0) != length) {
        const int result = set_error("write into data directory", path, error, size);
        (void)close(fd);
        return result;
    }
    *out_fd = fd;
    return Q_OK;
}

/* Returns the next entry, skipping those that a new file system or an incomplete first start
 * leaves. NULL at the end. */
static const char *next_name(DIR *directory)
{
    const char *harmless[] = {".", "..", LOCK_NAME, DATA_VERSION_PATH_NEW, "lost+found"};
    for (const struct dirent *entry = readdir(directory); entry != NULL;
         entry = readdir(directory)) {
        bool found = true;
        for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++) {
            found = found && strcmp(entry->d_name, harmless[i]) != 0;
        }
        if (found) {
            return entry->d_name;
        }
    }
    return NULL;
}

/* True for an empty cell directory, such as the mount point of a cell's own disk. */
static bool is_empty_cell(const char *parent, const char *name)
{
    char path[PATH_MAX];
    const int length = snprintf(path, sizeof path, "%s/%s", parent, name);
    const bool is_cell = strncmp(name, "cell-", 5) == 0 && (size_t)length < sizeof path;
    DIR *directory = is_cell ? opendir(path) : NULL;
    if (directory == NULL) {
        return false;
    }
    const bool is_empty = next_name(directory) == NULL;
    (void)closedir(directory);
    return is_empty;
}

static bool has_data(const char *path)
{
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return false;
    }
    const char *name = next_name(directory);
    while (name != NULL && is_empty_cell(path, name)) {
        name = next_name(directory);
    }
    const bool found = name != NULL;
    (void)closedir(directory);
    return found;
}

static int write_version(int directory_fd, const char *path, char *error, size_t size)
{
    char text[32];
    const int length = snprintf(text, sizeof text, DATA_VERSION_FORMAT, DATA_VERSION_EMPTY);
    const int fd = openat(directory_fd, DATA_VERSION_PATH_NEW,
                          O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return set_error("write into data directory", path, error, size);
    }
    const bool is_written = write(fd, text, (size_t)length) == length && fsync(fd) == 0;
    const int number = errno;
    (void)close(fd);
    errno = number;
    if (!is_written ||
        renameat(directory_fd, DATA_VERSION_PATH_NEW, directory_fd, DATA_VERSION_PATH) != 0 ||
        fsync(directory_fd) != 0) {
        return set_error("write into data directory", path, error, size);
    }
    return Q_OK;
}

static int check_version(int directory_fd, const char *path, char *error, size_t size)
{
    const int fd = openat(directory_fd, DATA_VERSION_PATH, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) {
        return set_error("read VERSION in data directory", path, error, size);
    }
    if (fd < 0 && has_data(path)) {
        (void)snprintf(error, size,
                       "%s holds files but no VERSION: it is not a data directory of Quorate, or "
                       "not a whole one; give an empty directory",
                       path);
        return Q_EINVAL;
    }
    if (fd < 0) {
        return write_version(directory_fd, path, error, size);
    }
    char text[32] = "";
    const ssize_t length = read(fd, text, sizeof text - 1);
    (void)close(fd);
    if (length > 0 && data_version_parse(bytes_of(text, (size_t)length)) != 0) {
        return Q_OK;
    }
    text[strcspn(text, "\n")] = '\0';
    (void)snprintf(error, size,
                   "data directory %s has format version '%s', this program reads 'quorate-data 1' "
                   "to 'quorate-data %d'",
                   path, text, CLUSTER_VERSION_MAX);
    return Q_EINVAL;
}

int data_directory_open(const char *path,
                        struct data_directory *out_directory,
                        char *error,
                        size_t error_size)
{
    int result = make_directories(path, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    const int directory_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory_fd < 0) {
        return set_error("open data directory", path, error, error_size);
    }
    int lock_fd = -1;
    result = take_lock(directory_fd, path, &lock_fd, error, error_size);
    if (result == Q_OK) {
        result = check_version(directory_fd, path, error, error_size);
    }
    (void)close(directory_fd);
    if (result != Q_OK) {
        if (lock_fd >= 0) {
            (void)close(lock_fd);
        }
        return result;
    }
    out_directory->lock_fd = lock_fd;
    return Q_OK;
}

/* -1 in *out_fd when there is no lock file: no node has ever run on this copy. */
static int lock_for_inspection(
    int directory_fd, const char *path, int *out_fd, char *error, size_t size)
{
    *out_fd = openat(directory_fd, LOCK_NAME, O_RDONLY | O_CLOEXEC);
    if (*out_fd < 0) {
        return errno == ENOENT ? Q_OK
                               : set_error("open the lock of data directory", path, error, size);
    }
    return lock_or_close(*out_fd, path, error, size);
}

int data_directory_inspect(const char *path,
                           struct data_directory *out_directory,
                           char *error,
                           size_t error_size)
{
    const int directory_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory_fd < 0) {
        (void)set_error("open data directory", path, error, error_size);
        return Q_EINVAL;
    }
    int result = Q_EINVAL;
    if (faccessat(directory_fd, DATA_VERSION_PATH, F_OK, 0) != 0) {
        (void)snprintf(error, error_size,
                       "%s is not a data directory of Quorate: it has no VERSION", path);
    } else {
        result = check_version(directory_fd, path, error, error_size);
    }
    if (result == Q_OK) {
        result =
            lock_for_inspection(directory_fd, path, &out_directory->lock_fd, error, error_size);
    }
    (void)close(directory_fd);
    return result;
}

uint64_t data_directory_space_min(const char *path)
{
    char current[PATH_MAX];
    (void)snprintf(current, sizeof current, "%.4080s/db/CURRENT", path);
    return access(current, F_OK) == 0 ? RESTART_SPACE : FIRST_START_SPACE;
}

bool data_directory_has_space(const char *path)
{
    struct statvfs status;
    if (statvfs(path, &status) != 0) {
        return true;
    }
    return (uint64_t)status.f_bavail * status.f_frsize >= data_directory_space_min(path);
}

bool data_directory_is_abandoned(const char *path)
{
    char mark[PATH_MAX];
    (void)snprintf(mark, sizeof mark, "%.4080s/" ABANDONED_PATH, path);
    return access(mark, F_OK) == 0;
}

bool data_directory_is_unlinked(const struct data_directory *directory)
{
    struct stat status;
    return fstat(directory->lock_fd, &status) == 0 && status.st_nlink == 0;
}

const char *data_directory_find_missing(const struct data_directory *directory, const char *path)
{
    static const char *const NAMES[] = {LOCK_NAME, DATA_VERSION_PATH, "wal", "db/CURRENT"};
    struct stat held;
    const bool knows_lock = fstat(directory->lock_fd, &held) == 0;
    for (size_t i = 0; i < sizeof NAMES / sizeof NAMES[0]; i++) {
        char file[PATH_MAX + 16];
        struct stat status;
        (void)snprintf(file, sizeof file, "%s/%s", path, NAMES[i]);
        const bool is_missing = stat(file, &status) != 0
                                    ? errno == ENOENT
                                    : i == 0 && knows_lock && status.st_ino != held.st_ino;
        if (is_missing) {
            return NAMES[i];
        }
    }
    return NULL;
}

/* Ignores errors: the caller checks at the end whether anything is left. */
static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status;
    (void)kind;
    (void)walk;
    (void)remove(path);
    return 0;
}

int data_directory_remove(const char *path)
{
    /* Rename first, so that a process still writing there cannot touch a new directory at the same
     * path. */
    char gone[PATH_MAX];
    const int length = snprintf(gone, sizeof gone, "%s.gone", path);
    if (length < 0 || (size_t)length >= sizeof gone) {
        return Q_EIO;
    }
    (void)nftw(gone, remove_one, 16, FTW_DEPTH | FTW_PHYS); /* Left by an earlier attempt. */
    if (rename(path, gone) != 0) {
        return Q_EIO;
    }
    (void)nftw(gone, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    return access(gone, F_OK) != 0 ? Q_OK : Q_EIO;
}

void data_directory_close(struct data_directory *directory)
{
    if (directory->lock_fd >= 0) {
        (void)close(directory->lock_fd);
    }
    directory->lock_fd = -1;
}
