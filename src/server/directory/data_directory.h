/* Creates, locks and validates a node's data directory.
 *
 * The directory has mode 0700. The file LOCK is held with flock and contains the holder's pid, so a
 * second process fails at once and can name the holder. VERSION is the first file ever written. A
 * directory with data but without VERSION is foreign or incomplete, and is refused instead of being
 * treated as empty. A new directory has version 1; the node raises it
 * (node/context/data_version.h).
 */
#ifndef Q_SERVER_DIRECTORY_DATA_DIRECTORY_H
#define Q_SERVER_DIRECTORY_DATA_DIRECTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct data_directory {
    int lock_fd; /* Owned; the lock goes with the process. */
};

/* Makes the directory (and its parents) if needed, locks it and checks its version. `path` is
 * absolute. Q_OK; Q_ELOCKED, Q_EINVAL (not ours, or another version), Q_EIO, Q_ENOSPC: `error` says
 * what and what to do. */
int data_directory_open(const char *path,
                        struct data_directory *out_directory,
                        char *error,
                        size_t error_size);
/* Locks an existing directory without changing it, for tools that only read. Returns the same
 * errors as data_directory_open, and Q_EINVAL if the directory does not exist. */
int data_directory_inspect(const char *path,
                           struct data_directory *out_directory,
                           char *error,
                           size_t error_size);
/* Returns the free bytes that a start needs. A restart needs fewer than a first start, because the
 * node may have used up most of its disk reserve while it ran. */
uint64_t data_directory_space_min(const char *path);
/* Returns false if less than data_directory_space_min is free. RocksDB must not be opened then,
 * because it aborts the process if it cannot write while opening. Returns true if the free space is
 * unknown, as for a directory that does not exist yet. */
bool data_directory_has_space(const char *path);
/* True if the directory has the mark of node/control/disaster/abandoned.h. */
bool data_directory_is_abandoned(const char *path);
/* True if the lock file has been deleted, as by rm -r. Takes one system call; any thread may call
 * it. */
bool data_directory_is_unlinked(const struct data_directory *directory);
/* Returns the static name of a file or directory that a running node needs and that is missing
 * under `path`, or NULL if none is missing. */
const char *data_directory_find_missing(const struct data_directory *directory, const char *path);
/* Deletes the directory and its contents, even if they are in use. Returns Q_OK, or Q_EIO if
 * anything remains. */
int data_directory_remove(const char *path);
void data_directory_close(struct data_directory *directory);
/* Makes the directory's entry in its parent durable. False: see errno. */
bool data_directory_sync_name(const char *path);

#endif
