/* `restore --once`: a restore that a deployment hook can repeat (docs/internals/backup.md).
 *
 * The cluster map records a finished restore as `restore_id` of the first keyspace. The id is a
 * hash of the source and time as they were typed, not of the backup, because `latest` moves and old
 * backups are deleted. It is set in the same change that ends the temporary name. Its lowest bit is
 * set once the users are added too.
 */
#ifndef Q_CLI_BACKUP_RESTORE_ONCE_H
#define Q_CLI_BACKUP_RESTORE_ONCE_H

#include "cli/backup/restore/restore.h"

/* Asks the cluster how far this restore has come, and narrows `request` to what is left. `at` is
 * the text of --at. False: nothing is left, or the cluster cannot be asked; that was printed, and
 * *out_code is the exit code. */
bool restore_once_begin(struct restore_request *request, const char *at, enum cli_exit *out_code);

/* If `latest` has moved since the restore was interrupted, closes `store` and returns the backup of
 * its series that was begun. Otherwise returns `store`, which may be NULL. */
struct object_store *restore_once_find_begun(const struct restore_request *request,
                                             struct object_store *store);

/* These two do nothing without --once. */

/* Adds the id to the change that gives the first keyspace its name. */
void restore_once_record_keys(const struct restore *restore, json_t *change);
/* After the users were added. False after a message. */
bool restore_once_record_users(const struct restore *restore);

#endif
