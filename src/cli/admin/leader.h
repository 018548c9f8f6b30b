/* `quorate leader ...`: says in the cluster map where leaders should be, and waits until they are.
 */
#ifndef Q_CLI_ADMIN_LEADER_H
#define Q_CLI_ADMIN_LEADER_H

#include "cli/connect/cluster_client.h"

struct leader_request {
    struct cluster_client client;
    int64_t shard;
    int64_t node;
    bool is_undo;
    uint64_t wait_ms; /* 0 = it does not wait. */
};

/* Pins the shard to the node, or takes its pin away. */
enum cli_exit leader_move(const struct leader_request *request);
/* Moves all leaders off the node's process and keeps them off, or lets them come back. */
enum cli_exit leader_evict(const struct leader_request *request);

#endif
