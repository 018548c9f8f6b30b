/* Manages the folder that a backup is written to, so that an incomplete backup never looks like a
 * complete one.
 *
 * A new directory DIR is written as DIR.partial and then renamed. An empty one that exists may be a
 * mount point, which cannot be replaced: the files are written to DIR/.partial and then moved up,
 * the manifest last. On S3 and in an archive, they are written in place.
 */
#ifndef Q_CLI_BACKUP_TARGET_H
#define Q_CLI_BACKUP_TARGET_H

#include "cli/backup/backup.h"

#include <limits.h>

struct backup_target {
    struct object_store *store; /* Owned: where the files are written. */
    char path[PATH_MAX];        /* The final location, without trailing slashes. */
    char partial[PATH_MAX];     /* Where the files are until the backup is complete. */
    int fd;                     /* The locked directory `partial`; -1 if there is none. */
    int existing_fd;            /* The directory `path`; -1 if it did not exist. */
};

#define BACKUP_TARGET_CLOSED ((struct backup_target){.fd = -1, .existing_fd = -1})

/* Prepares the folder, removing what an interrupted run has left. This function and
 * backup_target_publish print an error when they return false. */
bool backup_target_open(struct backup_target *target, const struct backup_request *request);
/* Moves the files, which must be durable already, to `path`. */
bool backup_target_publish(const struct backup_target *target, const struct cluster_client *client);
/* Closes the target, and deletes the backup's files unless `is_complete` is set. */
void backup_target_close(struct backup_target *target, bool is_complete);
/* Deletes a backup, complete or not, starting with the manifest. Files that do not belong to a
 * backup are kept, and then so is the directory. Returns false on failure, with errno set. */
bool backup_remove(const char *directory);

#endif
