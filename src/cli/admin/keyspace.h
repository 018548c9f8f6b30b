/* `quorate keyspace`: keyspaces are created, altered, dropped and listed. */
#ifndef Q_CLI_ADMIN_KEYSPACE_H
#define Q_CLI_ADMIN_KEYSPACE_H

#include "cli/connect/cluster_client.h"

struct keyspace_request {
    struct cluster_client client;
    const char *name;
    json_t *body;   /* Create and alter: as HTTP takes it, taken over. */
    bool is_forced; /* Drop. */
};

enum cli_exit keyspace_list(const struct cluster_client *client);
enum cli_exit keyspace_create(const struct keyspace_request *request);
enum cli_exit keyspace_alter(const struct keyspace_request *request);
enum cli_exit keyspace_drop(const struct keyspace_request *request);

#endif
