/* `quorate reshard`: changes a keyspace's number of shards or its prefix rules, and shows the
 * progress of moving the keys. A prefix rule keeps all keys with that prefix in one shard. */
#ifndef Q_CLI_ADMIN_RESHARD_H
#define Q_CLI_ADMIN_RESHARD_H

#include "cli/connect/cluster_client.h"

struct reshard_request {
    struct cluster_client client;
    const char *keyspace;
    int64_t shards;           /* 0 means the current number plus one for each split. */
    json_t *splits;           /* Borrowed: an array of the keys at which to split ranges. */
    json_t *prefixes;         /* Borrowed, may be NULL: an array of prefix rules to add. */
    json_t *dropped_prefixes; /* Borrowed, may be NULL: an array of prefix rules to drop. */
    bool has_forecast;        /* First forecast which requests will cross shards. */
    bool is_dry;              /* Print only the forecast, and change nothing. */
    bool is_cancelled;
    bool is_detached;
    bool is_forced; /* Reshard even if cross-slot operations will then fail. */
};

enum cli_exit reshard_run(const struct reshard_request *request);

#endif
