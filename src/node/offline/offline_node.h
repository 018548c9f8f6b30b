/* An offline node: a node that is started on a data directory as usual, but never runs.
 *
 * It has no peers, its clock stands still, and its event loop gets no turn. So its replicas stay as
 * startup rebuilt them from the log and the engine. The caller may inspect them, or append to the
 * log on their behalf.
 */
#ifndef Q_NODE_OFFLINE_OFFLINE_NODE_H
#define Q_NODE_OFFLINE_OFFLINE_NODE_H

#include "node/context/identity.h"
#include "node/control/disaster/recover.h"
#include "node/env.h"
#include "node/node.h"

struct offline_node {
    struct env env;
    struct node *node; /* Owned. */
};

/* Starts the node. Returns Q_OK, or the error of node_start with a message in `error`. `identity`
 * is the directory's identity, and must belong to a cluster. */
int offline_node_open(struct offline_node *jar,
                      const struct recover_disk *disk,
                      const struct identity *identity,
                      char *error,
                      size_t error_size);
void offline_node_close(struct offline_node *jar);
/* Makes everything appended to the node's log durable. Returns Q_OK or the log's error. */
int offline_node_write_log(struct offline_node *jar);

#endif
