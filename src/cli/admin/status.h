/* `quorate status`: prints the state of the cluster as one of its nodes sees it. */
#ifndef Q_CLI_ADMIN_STATUS_H
#define Q_CLI_ADMIN_STATUS_H

#include "cli/connect/cluster_client.h"

enum cli_exit status_run(const struct cluster_client *client);
/* Prints a line if a status document says that replicas move. */
void status_print_moves(const json_t *status, FILE *out);
/* Counts the shards of `keyspace` that `status`, the reply to GET /status, marks as unavailable. */
size_t status_unavailable_count(const json_t *status, const json_t *keyspace);

#define STATUS_SET_ASIDE_SIZE 1600
/* Describes entry `place` of the status document's `set_aside`, which lists data that removed nodes
 * have kept. Returns false past the last entry. */
bool status_describe_set_aside(const json_t *status, size_t place, char out[STATUS_SET_ASIDE_SIZE]);
/* Returns what the node says about the restore whose mark `keyspace` has as its name, or NULL.
 * Borrowed from `keyspace`. */
const char *status_describe_restore(const json_t *keyspace);

#endif
