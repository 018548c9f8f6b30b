#include "cli/spool.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

const char *spool_directory(void)
{
    const char *directory = getenv("TMPDIR");
    if (directory != NULL && directory[0] != '\0') {
        return directory;
    }
    /* /tmp is in memory on many systems, but some containers have nothing else. */
    return access("/var/tmp", W_OK | X_OK) == 0 ? "/var/tmp" : "/tmp";
}

void spool_deinit(struct spool *spool)
{
    if (spool->file_size > 0) {
        (void)close(spool->fd);
    }
    buf_deinit(&spool->tail);
    spool->file_size = 0;
}

uint64_t spool_size(const struct spool *spool)
{
    return spool->file_size + buf_size(&spool->tail);
}

static int open_unnamed(void)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/quorate-XXXXXX", spool_directory());
    const int fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

static bool write_tail(struct spool *spool)
{
    if (spool->file_size == 0) {
        spool->fd = open_unnamed();
    }
    while (spool->fd >= 0 && buf_size(&spool->tail) > 0) {
        const struct bytes tail = buf_bytes(&spool->tail);
        const ssize_t written = write(spool->fd, tail.data, tail.size);
        if (written <= 0) {
            const int reason = errno;
            if (spool->file_size == 0) {
                (void)close(spool->fd);
            }
            errno = reason;
            return false;
        }
        spool->file_size += (uint64_t)written;
        buf_trim(&spool->tail, (size_t)written);
    }
    return spool->fd >= 0;
}

bool spool_append(struct spool *spool, struct bytes bytes)
{
    buf_append(&spool->tail, bytes);
    return buf_size(&spool->tail) < SPOOL_MEMORY_MAX || write_tail(spool);
}

bool spool_read(const struct spool *spool, uint64_t offset, void *out, size_t size)
{
    Q_CHECK(offset + size <= spool_size(spool));
    const uint64_t left = offset < spool->file_size ? spool->file_size - offset : 0;
    const size_t in_file = left < size ? (size_t)left : size;
    if (in_file > 0 && pread(spool->fd, out, in_file, (off_t)offset) != (ssize_t)in_file) {
        return false;
    }
    if (in_file < size) {
        memcpy((uint8_t *)out + in_file,
               buf_bytes(&spool->tail).data + (offset + in_file - spool->file_size),
               size - in_file);
    }
    return true;
}
