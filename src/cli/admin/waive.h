/* `quorate recover without`: lets the replicas with a cut log vote without a node that is lost. */
#ifndef Q_CLI_ADMIN_WAIVE_H
#define Q_CLI_ADMIN_WAIVE_H

#include "cli/connect/cluster_client.h"

/* Tells every member that runs, since no majority may be left to pass it on. */
enum cli_exit waive_node(const struct cluster_client *client, int64_t lost);

#endif
