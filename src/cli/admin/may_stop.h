/* `quorate member may-stop`: checks whether every shard would still accept writes if a node
 * stopped. */
#ifndef Q_CLI_ADMIN_MAY_STOP_H
#define Q_CLI_ADMIN_MAY_STOP_H

#include "cli/connect/cluster_client.h"

#define MAY_STOP_SELF 0 /* As a node number: the node that is queried. */

/* Repeats the query for up to `wait_ms` while the answer may still change. Returns CLI_OK only if
 * the node may stop. */
enum cli_exit may_stop_run(const struct cluster_client *client, int64_t node, uint64_t wait_ms);

#endif
