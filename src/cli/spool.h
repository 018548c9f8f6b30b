/* Bytes that are appended and read back at any offset. Beyond a megabyte they move to an
 * unnamed file in spool_directory(), so that memory stays bounded. */
#ifndef Q_CLI_SPOOL_H
#define Q_CLI_SPOOL_H

#include "base/os/buf.h"

#define SPOOL_MEMORY_MAX ((size_t)1024 * 1024)

/* A zeroed struct is an empty spool. */
struct spool {
    struct buf tail;    /* The bytes after those in the file. */
    uint64_t file_size; /* 0: there is no file. */
    int fd;
};

/* $TMPDIR, or /var/tmp, or /tmp if that cannot be written to. */
const char *spool_directory(void);
/* Empties the spool and releases its memory and file. The spool can be used again. */
void spool_deinit(struct spool *spool);
uint64_t spool_size(const struct spool *spool);
/* spool_append and spool_read return false on failure, with errno set. */
bool spool_append(struct spool *spool, struct bytes bytes);
bool spool_read(const struct spool *spool, uint64_t offset, void *out, size_t size);

#endif
