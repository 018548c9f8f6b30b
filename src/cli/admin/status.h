/* `quorate status`: what the cluster looks like from one of its nodes. */
#ifndef Q_CLI_ADMIN_STATUS_H
#define Q_CLI_ADMIN_STATUS_H

#include "cli/cluster_client.h"

enum cli_exit status_run(const struct cluster_client *client);
/* How many shards of a keyspace a status document calls unavailable. */
size_t status_unavailable_count(const json_t *status, const json_t *keyspace);

#endif
