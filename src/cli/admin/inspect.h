/* `quorate inspect`: what each replica holds of a key, and what was lost in conflicts. */
#ifndef Q_CLI_ADMIN_INSPECT_H
#define Q_CLI_ADMIN_INSPECT_H

#include "cli/connect/cluster_client.h"

struct inspect_request {
    struct cluster_client client;
    const char *keyspace;
    const char *key;
};

/* Writes that lost against one of the asked node's: GET /v1/cluster/conflicts. */
enum cli_exit inspect_conflicts(const struct cluster_client *client);

enum cli_exit inspect_key(const struct inspect_request *request);

#endif
