/* The folder that a backup is written to. Nothing in it looks like a backup before all is there.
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
    char path[PATH_MAX];        /* Without slashes at its end. */
    char partial[PATH_MAX];     /* Where the files are until the backup is complete. */
    int fd;                     /* Of `partial`, locked; -1 = there is none. */
    int existing_fd;            /* Of `path`; -1 = it does not exist. */
};

#define BACKUP_TARGET_CLOSED ((struct backup_target){.fd = -1, .existing_fd = -1})

/* Removes what an interrupted run has left. These two say why when they return false. */
bool backup_target_open(struct backup_target *target, const struct backup_request *request);
/* Makes the files, which are durable, appear under `path`. */
bool backup_target_publish(const struct backup_target *target, const struct cluster_client *client);
/* Deletes the files of a backup that is not complete. */
void backup_target_close(struct backup_target *target, bool is_complete);
/* Deletes a backup, complete or not, the manifest first. Files that are not of a backup stay, and
 * then the directory does. False with errno. */
bool backup_remove(const char *directory);

#endif
