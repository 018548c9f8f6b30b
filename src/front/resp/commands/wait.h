/* What a connection has written, for WAIT. */
#ifndef Q_FRONT_RESP_COMMANDS_WAIT_H
#define Q_FRONT_RESP_COMMANDS_WAIT_H

#include "node/node.h"

#define WRITTEN_GROUPS_MAX 16

/* Since the connection began. Zeroed: nothing. */
struct written {
    group_id groups[WRITTEN_GROUPS_MAX]; /* Of raft keyspaces. */
    size_t count;                        /* WRITTEN_GROUPS_MAX: maybe others, too. */
    /* Of leaderless ones: the fewest replicas besides the first that a write is sure to be on. */
    bool has_leaderless;
    uint32_t sure;
};

/* A write was answered, and not with an error. */
void written_note(struct written *written,
                  const struct node_context *ctx,
                  const struct node_request *request,
                  enum cluster_level level);

#endif
