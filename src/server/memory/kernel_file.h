/* Reads the small text files in which the kernel reports memory, such as /proc/meminfo. Nothing
 * here allocates, so it also works when memory has run out. */
#ifndef Q_SERVER_MEMORY_KERNEL_FILE_H
#define Q_SERVER_MEMORY_KERNEL_FILE_H

#include <stdbool.h>
#include <stdint.h>

#define KERNEL_FILE_SIZE_MAX 8192

struct kernel_file {
    char text[KERNEL_FILE_SIZE_MAX]; /* The start of the file, with a terminating zero. */
};

/* Reads directory/name. Returns false, with errno and an empty text, if it cannot. */
bool kernel_file_read(struct kernel_file *file, const char *directory, const char *name);
/* Returns the number on the line that begins with `key`: in bytes, if "kB" follows it. With the key
 * "", it is the number on the first line. 0 if there is no such number. */
uint64_t kernel_file_number(const struct kernel_file *file, const char *key);

#endif
