/* LD_PRELOAD: while the file $SLOW_DISK_FILE exists, each read of a RocksDB table file takes 5 ms
 * longer, as if it came from a slow disk and not from the page cache. With $SLOW_DISK_CACHES, only
 * the first read of a block does, and the main thread reports its slow reads on stderr. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static bool is_table_file(int fd)
{
    char link[32];
    char path[4096];
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t size = readlink(link, path, sizeof path);
    return size >= 4 && memcmp(path + size - 4, ".sst", 4) == 0;
}

static bool is_cached(int fd, off64_t offset)
{
    enum { SLOTS = 1000003, FILE_STRIDE = 7919 };
    static atomic_bool was_read[SLOTS];
    struct stat file;
    if (getenv("SLOW_DISK_CACHES") == NULL || fstat(fd, &file) != 0) {
        return false;
    }
    const bool is_hit =
        atomic_exchange(&was_read[(file.st_ino * FILE_STRIDE + (size_t)offset) % SLOTS], true);
    if (!is_hit && gettid() == getpid()) {
        (void)fputs("slow read in the main thread\n", stderr);
    }
    return is_hit;
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    const char *path = getenv("SLOW_DISK_FILE");
    if (path != NULL && access(path, F_OK) == 0 && is_table_file(fd) && !is_cached(fd, offset)) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    return pread64(fd, buf, nbytes, offset);
}
