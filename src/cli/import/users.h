/* `quorate import users`: the users of a Redis ACL file or of a running server.
 *
 * Each line becomes one change that resets the user and applies its rules, which the node judges as
 * it does for ACL SETUSER. A user that is refused is named, and the others are imported.
 */
#ifndef Q_CLI_IMPORT_USERS_H
#define Q_CLI_IMPORT_USERS_H

#include "cli/connect/cluster_client.h"
#include "cli/import/redis/source.h"

/* Users that the cluster has are kept, unless `replaces`. */
enum cli_exit import_users_of_file(const struct cluster_client *client,
                                   const char *path,
                                   bool replaces);
enum cli_exit import_users_of_server(const struct cluster_client *client,
                                     const struct import_redis_options *server,
                                     bool replaces);

#endif
