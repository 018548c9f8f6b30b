/* `quorate leader`: records in the cluster map where leaders should be, and waits until they have
 * moved. */
#ifndef Q_CLI_ADMIN_LEADER_H
#define Q_CLI_ADMIN_LEADER_H

#include "cli/connect/cluster_client.h"

struct leader_request {
    struct cluster_client client;
    int64_t shard;
    int64_t node;
    bool is_undo;
    uint64_t wait_ms; /* How long to wait for the move; 0 means not at all. */
};

/* Pins the shard's leadership to the node, or with `is_undo` removes the pin. */
enum cli_exit leader_move(const struct leader_request *request);
/* Moves all leaders off the node's process and keeps them off, or with `is_undo` allows them
 * back. */
enum cli_exit leader_evict(const struct leader_request *request);

#endif
