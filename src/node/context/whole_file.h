/* Stores small files that are always replaced as a whole.
 *
 * The new file is written beside the old one, synced and renamed over it, and the directory is
 * synced: a crash leaves the old or the new content, never a mixture. Layout: magic (8), format
 * version u16, body size u32, body, XXH3-64 of all preceding bytes. The calls block, so use them
 * only for data that changes rarely.
 */
#ifndef Q_NODE_CONTEXT_WHOLE_FILE_H
#define Q_NODE_CONTEXT_WHOLE_FILE_H

#include "base/bytes.h"
#include "base/os/buf.h"
#include "store/file.h"

struct whole_file {
    const char *path;     /* Relative to the data directory. */
    const char *path_new; /* Temporary path while the file is written. */
    const char *magic;    /* Eight characters. */
    uint16_t version;     /* From 1. */
    size_t body_max;
};

/* The body is appended to `body`. Q_OK; Q_ENOTFOUND: there is no such file; Q_ECORRUPT: damaged, of
 * a later version, or larger than body_max; Q_ESTALE: of an earlier version; Q_EIO. */
int whole_file_load(const struct whole_file *kind, struct files *files, struct buf *body);

/* Appends any file's contents to `out`. Q_OK; Q_ENOTFOUND; Q_ECORRUPT: larger than `size_max`;
 * Q_EIO. */
int whole_file_read(struct files *files, const char *path, uint64_t size_max, struct buf *out);
/* Writes and syncs a file, but not its directory. An existing file is removed first. */
int whole_file_write(struct files *files, const char *path, struct bytes contents);

/* As whole_file_store, but with exactly these contents: no header and no checksum. */
int whole_file_replace(struct files *files,
                       const char *path,
                       const char *path_new,
                       struct bytes contents);

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC: the old content stays. */
int whole_file_store(const struct whole_file *kind, struct files *files, struct bytes body);

/* Durable when it returns Q_OK, which it also does if there was no file. Q_EIO. */
int whole_file_remove(struct files *files, const char *path);

#endif
