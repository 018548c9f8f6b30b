/* Looks a cluster over, node by node, and says what is wrong and what to do.
 *
 * Everything comes from pages that all nodes have: /status of one, then /metrics of each. */
#ifndef Q_CLI_ADMIN_DOCTOR_DOCTOR_H
#define Q_CLI_ADMIN_DOCTOR_DOCTOR_H

#include "cli/connect/cluster_client.h"

/* CLI_OK: nothing is wrong. CLI_ERROR: something is, or nobody could be asked. */
enum cli_exit doctor_run(const struct cluster_client *client);

/* The findings that one node's own /status and /metrics allow, without any request; `is_open`:
 * it admits clients without a password. The caller
 * owns the result: a list of {node, check, result, text}. */
json_t *doctor_examine(json_t *status, const char *metrics, bool is_open);

#endif
