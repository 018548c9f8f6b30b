/* `restore --once`: a restore that a deployment hook can safely repeat (docs/internals/backup.md).
 *
 * The cluster map records a finished restore as `restore_id` of the first keyspace (number 0). The
 * id is a hash of the source and time as they were typed. It does not depend on the backup's
 * contents, because the same command must be recognized later, when the link `latest` leads to a
 * newer backup or the old one is deleted. The id is set in the same change that replaces the
 * keyspace's temporary name. Its lowest bit is set once the users are added too.
 */
#ifndef Q_CLI_BACKUP_RESTORE_ONCE_H
#define Q_CLI_BACKUP_RESTORE_ONCE_H

#include "cli/backup/restore/restore.h"

/* Asks the cluster how far this restore has come, and narrows `request` to the remaining work. `at`
 * is the text of --at. Returns false, after printing a message and setting *out_code to the exit
 * code, if nothing is left to do or the cluster cannot be queried. */
bool restore_once_begin(struct restore_request *request, const char *at, enum cli_exit *out_code);

/* If `latest` has moved since the restore was interrupted, closes `store` and returns the backup in
 * the series from which the restore began. Otherwise returns `store`, which may be NULL. */
struct object_store *restore_once_find_begun(const struct restore_request *request,
                                             struct object_store *store);

/* The next two functions do nothing without --once. */

/* Adds the restore's id to `change`, the request that gives the first keyspace its final name. */
void restore_once_record_keys(const struct restore *restore, json_t *change);
/* Records that the users were added. Prints an error and returns false on failure. */
bool restore_once_record_users(const struct restore *restore);

#endif
