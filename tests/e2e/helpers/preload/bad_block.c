/* LD_PRELOAD: a disk with one bad byte. The file $BAD_BLOCK_FILE, while it exists, holds a letter,
 * an inode number and an offset, with spaces between them. A read of that byte creates the file
 * $BAD_BLOCK_HIT, and by the letter:
 *
 *   u  fails with EIO;
 *   d  returns the byte with a bit flipped;
 *   c  succeeds, and every read of any file waits as on a slow disk. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct fault {
    char kind;
    long inode;
    long offset;
};

/* Moves *at past the number and the space before it. */
static long take_number(const char **at)
{
    long number = 0;
    for ((*at)++; **at >= '0' && **at <= '9'; (*at)++) {
        number = number * 10 + (**at - '0');
    }
    return number;
}

static bool load_fault(struct fault *out_fault)
{
    char text[64] = "";
    const char *path = getenv("BAD_BLOCK_FILE");
    const int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) {
        return false;
    }
    const bool is_read = read(fd, text, sizeof text - 2) > 0;
    (void)close(fd);
    const char *at = text + 1;
    out_fault->kind = text[0];
    out_fault->inode = take_number(&at);
    out_fault->offset = take_number(&at);
    return is_read;
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    const ssize_t size = syscall(SYS_pread64, fd, buf, nbytes, offset);
    struct fault fault;
    struct stat file;
    if (size <= 0 || !load_fault(&fault) || fstat(fd, &file) != 0) {
        return size;
    }
    if (fault.kind == 'c') {
        (void)nanosleep(&(struct timespec){.tv_nsec = 2000000}, NULL);
    }
    if ((long)file.st_ino != fault.inode || fault.offset < offset ||
        fault.offset >= offset + size) {
        return size;
    }
    const char *hit = getenv("BAD_BLOCK_HIT");
    if (hit != NULL) {
        (void)close(open(hit, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    }
    if (fault.kind == 'd') {
        ((unsigned char *)buf)[fault.offset - offset] ^= 1U;
    } else if (fault.kind == 'u') {
        errno = EIO;
        return -1;
    }
    return size;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    return pread64(fd, buf, nbytes, offset);
}
