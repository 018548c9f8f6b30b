/* `quorate import users`: imports the users of a Redis ACL file or of a running server.
 *
 * Each line becomes one change that resets the user and applies its rules, which the node validates
 * as it does for ACL SETUSER. A user that is refused is reported, and the others are still
 * imported.
 */
#ifndef Q_CLI_IMPORT_USERS_H
#define Q_CLI_IMPORT_USERS_H

#include "cli/connect/cluster_client.h"
#include "cli/import/redis/source.h"

/* Users that exist in the cluster are kept, unless `replaces` is set. */
enum cli_exit import_users_of_file(const struct cluster_client *client,
                                   const char *path,
                                   const struct import_preview *preview,
                                   bool replaces);
enum cli_exit import_users_of_server(const struct cluster_client *client,
                                     const struct import_redis_options *server,
                                     const struct import_preview *preview,
                                     bool replaces);

/* What importing some users would do. */
struct users_forecast {
    /* Owned. Each maps a sentence to the names of the users that it is about. */
    json_t *blockers;
    json_t *warnings;
    size_t count;
    size_t size;
};

/* Adds one line of ACL LIST. */
void import_users_forecast(struct users_forecast *forecast,
                           const struct import_preview *preview,
                           struct bytes line);
/* Appends a list of strings or integers, with commas. */
void import_append_names(struct buf *out, const json_t *names);

#endif
