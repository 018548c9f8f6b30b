/* Backs up and restores the cluster's users: `users` of the manifest, as GET
 * /v1/cluster/user-records lists them.
 *
 * A user's record is opaque to this module. A restore only adds users and never changes an existing
 * one, so it cannot open up a protected cluster or lock out the operator.
 */
#ifndef Q_CLI_BACKUP_USERS_H
#define Q_CLI_BACKUP_USERS_H

#include "cli/connect/cluster_client.h"

/* The caller owns *out_users, an array. Prints an error and returns false on failure. */
bool backup_users_fetch(const struct cluster_client *client, json_t **out_users);

struct restored_users {
    size_t added_count;
    size_t kept_count; /* Users that were skipped because the cluster already had their names. */
};

/* `users` may be NULL. Prints an error and returns false on failure. */
bool backup_users_restore(const struct cluster_client *client,
                          const json_t *users,
                          struct restored_users *out_restored);

#endif
