#include "server/directory/spare_files.h"

#include "base/err.h"
#include "base/os/log.h"
#include "server/directory/data_directory.h"
#include "store/ingester.h"
#include "store/rocks/rocks_space.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Deletes the matching files that `kept` (may be NULL) does not list. Returns their size. */
static uint64_t delete_matching(const char *directory,
                                const char *folder,
                                const char *pattern,
                                const struct buf *kept)
{
    char path[PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/%s", directory, folder);
    DIR *listing = opendir(path);
    if (listing == NULL) {
        return 0;
    }
    uint64_t size = 0;
    for (const struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        const char *name = entry->d_name;
        const bool is_kept =
            kept != NULL && buf_size(kept) > 0 &&
            memmem(buf_bytes(kept).data, buf_size(kept), name, strlen(name)) != NULL;
        struct stat status;
        if (!is_kept && fnmatch(pattern, name, 0) == 0 &&
            fstatat(dirfd(listing), name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(dirfd(listing), name, 0) == 0) {
            size += (uint64_t)status.st_size;
        }
    }
    (void)closedir(listing); /* Nothing was written through it. */
    return size;
}

/* Deletes the table files that RocksDB does not use. RocksDB would do so itself, but only after it
 * has written a new manifest. */
static uint64_t delete_unused_tables(const char *directory)
{
    char path[PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/db", directory);
    struct buf used = {0};
    const uint64_t size =
        rocks_list_tables(path, &used) ? delete_matching(directory, "db", "*.sst", &used) : 0;
    buf_deinit(&used);
    return size;
}

void spare_files_delete(const char *directory)
{
    struct data_directory lock;
    char text[PATH_MAX + 32];
    if (data_directory_inspect(directory, &lock, text, sizeof text) != Q_OK) {
        return;
    }
    uint64_t size = delete_matching(directory, "db", "LOG.old.*", NULL);
    size += delete_unused_tables(directory);
    /* Snapshot parts that are being installed are the only copy of their shard, so they stay. */
    (void)snprintf(text, sizeof text, "%s/" INGEST_DIRECTORY "/ingest", directory);
    if (access(text, F_OK) != 0 && errno == ENOENT) {
        size += delete_matching(directory, INGEST_DIRECTORY, INGEST_PART_PREFIX "*", NULL);
    }
    /* An archiver or a lagging replica may want the retained log, so it goes last. */
    if (!data_directory_has_space(directory)) {
        size += delete_matching(directory, "wal", "spare-*", NULL);
    }
    data_directory_close(&lock);
    if (size > 0) {
        log_event(LOG_WARN, "spare_files_deleted", "data=\"%s\" bytes=%llu", directory,
                  (unsigned long long)size);
    }
}
