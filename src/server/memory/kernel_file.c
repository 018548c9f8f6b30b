/* Reads the small text files in which the kernel reports memory, without allocating. */
#include "server/memory/kernel_file.h"

#include "base/bytes.h"
#include "base/hash.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Enough for the files of /proc, and for those of six nested cgroups with limits. */
#define OPEN_FILES_MAX 32

/* The kernel's files stay open. The first read of an open file takes a buffer that is charged to
 * the cgroup, and above memory.high each such charge is delayed by seconds. */
static struct {
    pthread_mutex_t lock;
    size_t count;
    struct open_file {
        uint64_t path_hash;
        int fd;
    } files[OPEN_FILES_MAX];
} kept = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool read_start(struct kernel_file *file, int fd)
{
    const ssize_t size = pread(fd, file->text, sizeof file->text - 1, 0);
    file->text[size > 0 ? size : 0] = '\0';
    return size >= 0;
}

/* A file of any other file system could be replaced while it is open. */
static bool is_of_kernel(int fd)
{
    struct statfs system;
    return fstatfs(fd, &system) == 0 &&
           (system.f_type == PROC_SUPER_MAGIC || system.f_type == CGROUP2_SUPER_MAGIC);
}

/* Returns 0 or an error number. Without the lock, it neither uses nor adds a kept file. */
static int read_path(struct kernel_file *file, const char *path, bool has_lock)
{
    const uint64_t path_hash = hash_bytes(bytes_of_text(path));
    for (size_t i = 0; has_lock && i < kept.count; i++) {
        if (kept.files[i].path_hash != path_hash) {
            continue;
        }
        if (read_start(file, kept.files[i].fd)) {
            return 0;
        }
        /* A kept file fails once its cgroup has lost the memory controller. */
        (void)close(kept.files[i].fd);
        kept.files[i] = kept.files[--kept.count];
        break;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int error = fd >= 0 && read_start(file, fd) ? 0 : errno;
    /* A standard stream that was closed must not come to read this file. */
    if (error == 0 && has_lock && fd > STDERR_FILENO && kept.count < OPEN_FILES_MAX &&
        is_of_kernel(fd)) {
        kept.files[kept.count++] = (struct open_file){path_hash, fd};
    } else if (fd >= 0) {
        (void)close(fd); /* Nothing was written. */
    }
    return error;
}

bool kernel_file_read(struct kernel_file *file, const char *directory, const char *name)
{
    char path[PATH_MAX];
    file->text[0] = '\0';
    if ((size_t)snprintf(path, sizeof path, "%s/%s", directory, name) >= sizeof path) {
        errno = ENAMETOOLONG;
        return false;
    }
    /* A signal handler may have interrupted the thread that has the lock. */
    const bool has_lock = pthread_mutex_trylock(&kept.lock) == 0;
    const int error = read_path(file, path, has_lock);
    if (has_lock) {
        (void)pthread_mutex_unlock(&kept.lock); /* Cannot fail for its holder. */
    }
    errno = error;
    return error == 0;
}

uint64_t kernel_file_number(const struct kernel_file *file, const char *key)
{
    const size_t key_size = strlen(key);
    const char *line = file->text;
    while (strncmp(line, key, key_size) != 0) {
        line = strchr(line, '\n');
        if (line == NULL) {
            return 0;
        }
        line++;
    }
    const char *digits = line + key_size + strspn(line + key_size, " \t");
    const size_t count = strspn(digits, "0123456789");
    int64_t number = 0;
    (void)bytes_to_int64(bytes_of(digits, count), &number); /* A failure leaves 0. */
    return (uint64_t)number * (strncmp(digits + count, " kB", 3) == 0 ? 1024 : 1);
}
