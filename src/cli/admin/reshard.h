/* `quorate reshard`: asks for another number of shards or other prefix rules, and tells how far the
 * keys are. */
#ifndef Q_CLI_ADMIN_RESHARD_H
#define Q_CLI_ADMIN_RESHARD_H

#include "cli/connect/cluster_client.h"

struct reshard_request {
    struct cluster_client client;
    const char *keyspace;
    int64_t shards;           /* 0 = as many as there are, and one for each split. */
    json_t *splits;           /* Borrowed: a list of texts. */
    json_t *prefixes;         /* Likewise, or NULL: rules to add ... */
    json_t *dropped_prefixes; /* ... and to drop. */
    bool has_forecast;        /* Says first what will cross shards ... */
    bool is_dry;              /* ... and stops there. */
    bool is_cancelled;
    bool is_detached;
    bool is_forced; /* Although cross-slot operations will fail. */
};

enum cli_exit reshard_run(const struct reshard_request *request);

#endif
