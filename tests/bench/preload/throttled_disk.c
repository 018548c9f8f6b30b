/* LD_PRELOAD: while the file $SLOW_DISK_FILE exists, the process's disk writes $SLOW_DISK_RATE
 * bytes a second, in the order of arrival.
 *
 * As in Linux, a write only makes pages dirty. They join the disk's queue at a sync, at
 * sync_file_range, or when posix_fadvise drops them. A sync waits for all that is queued before it.
 * Reads are not delayed. Each new maximum of the queue is reported on stderr.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define FILES_MAX 4093
#define PAGE_SIZE 4096
#define SECOND_NS INT64_C(1000000000)

struct file {
    ino_t inode;
    int64_t size;
    int64_t dirty;      /* Bytes that are not queued yet. They count as the file's last ones. */
    int64_t done_at_ns; /* When its queued bytes are written. */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct file files[FILES_MAX];
static int64_t rate;
static int64_t idle_at_ns;
static int64_t queued_max;

/* Takes the lock, unless it returns NULL because the descriptor is not throttled. */
static struct file *lock_file(int fd)
{
    const char *path = getenv("SLOW_DISK_FILE");
    const char *rate_text = getenv("SLOW_DISK_RATE");
    struct stat status;
    if (path == NULL || rate_text == NULL || fd <= STDERR_FILENO || fstat(fd, &status) != 0 ||
        !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode)) || access(path, F_OK) != 0) {
        return NULL;
    }
    (void)pthread_mutex_lock(&lock);
    rate = (int64_t)strtod(rate_text, NULL);
    struct file *file = &files[status.st_ino % FILES_MAX];
    if (file->inode != status.st_ino || status.st_size < file->size) {
        *file = (struct file){.inode = status.st_ino};
    }
    file->size = status.st_size;
    return file;
}

static void note_write(int fd, size_t size)
{
    struct file *file = lock_file(fd);
    if (file != NULL) {
        file->dirty += (int64_t)size;
        (void)pthread_mutex_unlock(&lock);
    }
}

/* Queues the dirty bytes before the offset `end`; 0 = all. */
static void enqueue(int fd, int64_t end)
{
    struct file *file = lock_file(fd);
    if (file == NULL) {
        return;
    }
    const int64_t size = file->dirty - (end > 0 && end < file->size ? file->size - end : 0);
    if (size > 0) {
        struct timespec now;
        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        const int64_t now_ns = now.tv_sec * SECOND_NS + now.tv_nsec;
        idle_at_ns = (idle_at_ns > now_ns ? idle_at_ns : now_ns) + size * SECOND_NS / rate;
        file->done_at_ns = idle_at_ns;
        file->dirty -= size;
        const int64_t queued = (idle_at_ns - now_ns) * rate / SECOND_NS;
        if (queued > queued_max) {
            queued_max = queued;
            (void)fprintf(stderr, "disk queue: %" PRId64 " bytes\n", queued);
        }
    }
    (void)pthread_mutex_unlock(&lock);
}

static void await_queued(int fd)
{
    const struct file *file = lock_file(fd);
    if (file != NULL) {
        const struct timespec until = {file->done_at_ns / SECOND_NS, file->done_at_ns % SECOND_NS};
        (void)pthread_mutex_unlock(&lock);
        while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL) == EINTR) {
        }
    }
}

static int sync_with(long call, int fd)
{
    note_write(fd, PAGE_SIZE);
    enqueue(fd, 0);
    await_queued(fd);
    return (int)syscall(call, fd);
}

ssize_t write(int fd, const void *buf, size_t n)
{
    note_write(fd, n);
    return syscall(SYS_write, fd, buf, n);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    note_write(fd, n);
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return pwrite64(fd, buf, n, offset);
}

int fsync(int fd)
{
    return sync_with(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_with(SYS_fdatasync, fildes);
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    if ((flags & SYNC_FILE_RANGE_WAIT_BEFORE) != 0) {
        await_queued(fd);
    }
    if ((flags & SYNC_FILE_RANGE_WRITE) != 0) {
        enqueue(fd, count > 0 ? offset + count : 0);
    }
    if ((flags & SYNC_FILE_RANGE_WAIT_AFTER) != 0) {
        await_queued(fd);
    }
    return (int)syscall(SYS_sync_file_range, fd, offset, count, flags);
}

int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    if (advise == POSIX_FADV_DONTNEED) {
        enqueue(fd, len > 0 ? offset + len : 0);
    }
    return syscall(SYS_fadvise64, fd, offset, len, advise) == 0 ? 0 : errno;
}
