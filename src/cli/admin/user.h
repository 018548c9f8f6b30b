/* `quorate user`: lists, changes and deletes users through /v1/cluster/users. Callers must pass
 * valid user names. */
#ifndef Q_CLI_ADMIN_USER_H
#define Q_CLI_ADMIN_USER_H

#include "cli/connect/cluster_client.h"

enum cli_exit user_list(const struct cluster_client *client);
/* Each of `texts` holds ACL rules separated by spaces. The lines of the file `passwords` replace
 * the user's passwords; if it is NULL, the passwords are kept. */
enum cli_exit user_set(const struct cluster_client *client,
                       const char *name,
                       const char *const *texts,
                       size_t count,
                       FILE *passwords);
enum cli_exit user_delete(const struct cluster_client *client, const char *name);

/* Returns false only if the node at client->http refuses a client that does not log in. */
bool user_default_is_open(const struct cluster_client *client);

#endif
