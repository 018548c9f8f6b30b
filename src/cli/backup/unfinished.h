/* Keeps keyspaces whose restore is unfinished out of backups, exports and other restores.
 *
 * An archive holds such a keyspace, because its log goes on to the end of the restore. So do the
 * backups of release 0.7.0. `keyspaces` is the array of a manifest or of /v1/cluster.
 */
#ifndef Q_CLI_BACKUP_UNFINISHED_H
#define Q_CLI_BACKUP_UNFINISHED_H

#include "cli/connect/cluster_client.h"

/* Whether an unfinished restore covers `keyspace`, which may be NULL. */
bool unfinished_covers(const json_t *keyspaces, const json_t *keyspace);
/* Returns false after printing an error if an unfinished restore covers `keyspace`. */
bool unfinished_check(const struct cluster_client *client,
                      const json_t *keyspaces,
                      const json_t *keyspace);
/* Names the keyspaces that are left out. Returns false after printing an error if those are all. */
bool unfinished_report(const struct cluster_client *client, const json_t *keyspaces);
/* Like unfinished_report, and gives the manifest a new array without those keyspaces. */
bool unfinished_leave_out(const struct cluster_client *client, json_t *manifest);

#endif
