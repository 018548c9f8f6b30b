/* The file operations that the store needs, as a table of functions that the simulator replaces.
 *
 * Paths are relative to the data directory that the table was made for. Every function returns
 * Q_OK, Q_EIO, Q_ENOSPC, Q_ENOTFOUND or Q_EEXIST. None retries. In particular a failed sync must
 * never be retried, because the kernel has already dropped the dirty pages (see the paper on fsync
 * failures, USENIX ATC 2020). Calls may come from any thread, but never two at once on one file.
 */
#ifndef Q_STORE_FILE_H
#define Q_STORE_FILE_H

#include "base/bytes.h"

struct file; /* An open file; each implementation defines it. */

struct files {
    void *context;
    /* Opens for reading and writing; `create` makes it (Q_EEXIST when it is there already). */
    int (*open)(void *context, const char *path, bool create, struct file **out_file);
    void (*close)(void *context, struct file *file);
    int (*size)(void *context, struct file *file, uint64_t *out_size);
    /* Reads up to `size` bytes; fewer only at the end of the file. */
    int (*read)(void *context,
                struct file *file,
                uint64_t offset,
                void *out,
                size_t size,
                size_t *out_read);
    /* Writes all bytes or fails (then any part may have been written). */
    int (*write)(void *context, struct file *file, uint64_t offset, struct bytes bytes);
    /* fdatasync. */
    int (*sync)(void *context, struct file *file);
    int (*truncate)(void *context, struct file *file, uint64_t size);
    int (*rename)(void *context, const char *from, const char *to);
    int (*remove)(void *context, const char *path);
    int (*make_directory)(void *context, const char *path); /* Q_OK when it is there already. */
    /* fsync of a directory ("" = the data directory): renames and creations in it are durable. */
    int (*sync_directory)(void *context, const char *path);
    /* Calls `visit` for each regular file in a directory, sorted by name. */
    int (*list)(void *context,
                const char *directory,
                void (*visit)(void *, const char *name),
                void *visit_context);
};

/* The real file system below `directory` (absolute), which must exist. Returns NULL and sets errno
 * if it cannot be opened. Files are created with mode 0600, and directories with 0700. The caller
 * frees the result with os_files_free, after closing every file. */
struct files *os_files_new(const char *directory);
void os_files_free(struct files *files);

#endif
