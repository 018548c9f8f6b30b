#include "store/rocks/rocks_manifest.h"

#include "base/bytes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "MANIFEST-"

void rocks_disable_deletions(rocksdb_t *db)
{
    char *error = NULL;
    rocksdb_disable_file_deletions(db, &error);
    rocksdb_free(error); /* Only a read-only database refuses, and it deletes nothing. */
}

/* RocksDB 7 takes a flag that would override other callers' requests, and RocksDB 9 does not. */
void rocks_enable_deletions(rocksdb_t *db)
{
    typedef void (*with_flag_fn)(rocksdb_t *, unsigned char, char **);
    typedef void (*plain_fn)(rocksdb_t *, char **);
    const with_flag_fn with_flag = _Generic(&rocksdb_enable_file_deletions, with_flag_fn
                                            : rocksdb_enable_file_deletions, plain_fn
                                            : NULL);
    const plain_fn plain = _Generic(&rocksdb_enable_file_deletions, with_flag_fn
                                    : NULL, plain_fn
                                    : rocksdb_enable_file_deletions);
    char *error = NULL;
    if (with_flag != NULL) {
        with_flag(db, 0, &error);
    } else if (plain != NULL) {
        plain(db, &error);
    }
    rocksdb_free(error); /* Only a read-only database refuses. */
}

/* 0 for another name. */
static uint64_t manifest_number_of(const char *name)
{
    const size_t size = strlen(PREFIX);
    if (strncmp(name, PREFIX, size) != 0) {
        return 0;
    }
    const char *digits = name + size + strspn(name + size, "0");
    int64_t number = 0;
    const bool is_valid = bytes_to_int64(bytes_of(digits, strspn(digits, "0123456789")), &number);
    return is_valid ? (uint64_t)number : 0;
}

/* 0 if CURRENT cannot be read. */
static uint64_t read_current(int directory_fd)
{
    char name[64] = "";
    const int fd = openat(directory_fd, "CURRENT", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    const ssize_t size = read(fd, name, sizeof name - 1);
    (void)close(fd); /* Nothing was written through it. */
    return size > 0 ? manifest_number_of(name) : 0;
}

bool rocks_manifest_is_current(const char *directory)
{
    DIR *listing = opendir(directory);
    if (listing == NULL) {
        return false;
    }
    const uint64_t current = read_current(dirfd(listing));
    bool is_current = current > 0;
    errno = 0;
    for (const struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        is_current = is_current && manifest_number_of(entry->d_name) <= current;
    }
    is_current = is_current && errno == 0;
    (void)closedir(listing); /* Nothing was written through it. */
    return is_current;
}
