/* `quorate doctor`: examines a cluster node by node, and reports what is wrong and what to do. The
 * checks read /status from one node and then /metrics from each node. */
#ifndef Q_CLI_ADMIN_DOCTOR_DOCTOR_H
#define Q_CLI_ADMIN_DOCTOR_DOCTOR_H

#include "cli/connect/cluster_client.h"

/* Returns CLI_OK if nothing is wrong, and CLI_ERROR if something is or if no node could be
 * reached. A table has the checks that passed only with `shows_all`; the formats for programs
 * always have them. */
enum cli_exit doctor_run(const struct cluster_client *client, bool shows_all);

/* Runs the checks that need only one node's own /status and /metrics, without sending any request.
 * `is_open` says whether the node admits clients without a password. The caller owns the result, a
 * list of {node, check, result, text}. */
json_t *doctor_examine(json_t *status, const char *metrics, bool is_open);

#endif
