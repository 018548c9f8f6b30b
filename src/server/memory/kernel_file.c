/* Reads the small text files in which the kernel reports memory, without allocating. */
#include "server/memory/kernel_file.h"

#include "base/bytes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool kernel_file_read(struct kernel_file *file, const char *directory, const char *name)
{
    char path[PATH_MAX];
    file->text[0] = '\0';
    if ((size_t)snprintf(path, sizeof path, "%s/%s", directory, name) >= sizeof path) {
        errno = ENAMETOOLONG;
        return false;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const ssize_t size = read(fd, file->text, sizeof file->text - 1);
    const int read_errno = errno;
    (void)close(fd); /* Nothing was written. */
    errno = read_errno;
    file->text[size > 0 ? size : 0] = '\0';
    return size >= 0;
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
