/* Records which shards a connection has written to, for WAIT. */
#ifndef Q_FRONT_RESP_COMMANDS_WAIT_H
#define Q_FRONT_RESP_COMMANDS_WAIT_H

#include "node/node.h"

#define WRITTEN_GROUPS_MAX 16

/* The writes since the connection began. Zeroed = none. */
struct written {
    group_id groups[WRITTEN_GROUPS_MAX]; /* The Raft shards written to. */
    size_t count;                        /* If WRITTEN_GROUPS_MAX, there may be more. */
    uint64_t keyspaces;                  /* Bit id % 64 of each Raft keyspace written to. */
    /* For leaderless writes: `sure` is the number of replicas, besides the first, that all of them
     * are known to have reached. */
    bool has_leaderless;
    uint32_t sure;
};

/* Records a write that has succeeded. */
void written_note(struct written *written,
                  const struct node_context *ctx,
                  const struct node_request *request,
                  enum cluster_level level);

#endif
