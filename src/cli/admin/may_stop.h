/* `quorate member may-stop`: whether every shard would still take writes without a node. */
#ifndef Q_CLI_ADMIN_MAY_STOP_H
#define Q_CLI_ADMIN_MAY_STOP_H

#include "cli/connect/cluster_client.h"

#define MAY_STOP_SELF 0 /* In place of a number: the node that is asked. */

/* Asks again for up to `wait_ms` while the answer may still change. CLI_OK only if it may stop. */
enum cli_exit may_stop_run(const struct cluster_client *client, int64_t node, uint64_t wait_ms);

#endif
