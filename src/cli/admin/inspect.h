/* `quorate inspect`: shows what each replica holds for a key, and which writes lost in
 * conflicts. */
#ifndef Q_CLI_ADMIN_INSPECT_H
#define Q_CLI_ADMIN_INSPECT_H

#include "cli/connect/cluster_client.h"

struct inspect_request {
    struct cluster_client client;
    const char *keyspace;
    const char *key;
};

/* Prints the writes that lost a conflict against a write of the queried node (GET
 * /v1/cluster/conflicts). */
enum cli_exit inspect_conflicts(const struct cluster_client *client);

enum cli_exit inspect_key(const struct inspect_request *request);

#endif
