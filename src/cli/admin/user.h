/* `quorate user`: a client of /v1/cluster/users. Names are valid. */
#ifndef Q_CLI_ADMIN_USER_H
#define Q_CLI_ADMIN_USER_H

#include "cli/connect/cluster_client.h"

enum cli_exit user_list(const struct cluster_client *client);
/* Each of `texts` has rules with blanks between. The lines of `passwords` replace those that the
 * user has; NULL = they stay. */
enum cli_exit user_set(const struct cluster_client *client,
                       const char *name,
                       const char *const *texts,
                       size_t count,
                       FILE *passwords);
enum cli_exit user_delete(const struct cluster_client *client, const char *name);

/* False only when the node at client->http refuses a client that does not log in. */
bool user_default_is_open(const struct cluster_client *client);

#endif
