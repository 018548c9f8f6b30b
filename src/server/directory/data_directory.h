/* The data directory: who may use it, and which format it has.
 *
 * Mode 0700. LOCK is held with flock and names its holder, so a second process fails at once and
 * says who is there. VERSION is the first file ever written: a directory with data but without it
 * is not one of ours, or not whole, and is refused rather than taken for empty. A new directory
 * has version 1; the node raises it (node/context/data_version.h).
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
/* Locks a directory that is there already, and changes nothing in it: for those who only look.
 * Returns as data_directory_open; Q_EINVAL also when there is none. */
int data_directory_inspect(const char *path,
                           struct data_directory *out_directory,
                           char *error,
                           size_t error_size);
/* The free bytes that a start needs. Fewer once there is a database, because a running node may use
 * most of its reserve. */
uint64_t data_directory_space_min(const char *path);
/* False when less than that is free there: RocksDB must not even be opened then
 * (the library aborts the process when it cannot write while it opens). True when that cannot be
 * told, as for a directory that is not there yet. */
bool data_directory_has_space(const char *path);
/* It has the mark of node/control/disaster/abandoned.h. */
bool data_directory_is_abandoned(const char *path);
/* The lock file has been deleted, as by rm -r. One system call, from any thread. */
bool data_directory_is_unlinked(const struct data_directory *directory);
/* A file or directory that a running node must have, and that is no longer under `path`; NULL when
 * all are there. Static. */
const char *data_directory_find_missing(const struct data_directory *directory, const char *path);
/* Deletes the directory with all that is in it, whoever has it open. Q_OK, or Q_EIO: nothing, or
 * not all, is gone. */
int data_directory_remove(const char *path);
void data_directory_close(struct data_directory *directory);
/* Makes the directory's entry in its parent durable. False: see errno. */
bool data_directory_sync_name(const char *path);

#endif
