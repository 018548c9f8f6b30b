/* The users in a backup: `users` of the manifest, as GET /v1/cluster/user-records lists them.
 *
 * A record is opaque here. A restore only adds users: it never changes one that the cluster has, so
 * it cannot open a closed cluster or lock out whoever runs it.
 */
#ifndef Q_CLI_BACKUP_USERS_H
#define Q_CLI_BACKUP_USERS_H

#include "cli/connect/cluster_client.h"

/* The caller owns *out_users, an array; it is NULL when the node is too old to list them. False
 * after a message. */
bool backup_users_fetch(const struct cluster_client *client, json_t **out_users);

struct restored_users {
    size_t added_count;
    size_t kept_count; /* The cluster had users of these names. */
};

/* `users` may be NULL. False after a message. */
bool backup_users_restore(const struct cluster_client *client,
                          const json_t *users,
                          struct restored_users *out_restored);

#endif
