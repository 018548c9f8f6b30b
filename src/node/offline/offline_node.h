/* A node in a jar: started on a directory as any other, and then nothing happens to it.
 *
 * It has no peers, no time passes, and it gets no turn. So its replicas are what recovery made of
 * log and state, and whoever holds the jar may look at them, or write to the log in their place.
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

/* The options that offline_node_open uses. The caller owns them. */
struct node_options *offline_node_options_new(const struct identity *identity,
                                              uint64_t segment_size);
/* Q_OK, or the error of node_start with its text. `identity` is that of the directory, which
 * belongs to a cluster. */
int offline_node_open(struct offline_node *jar,
                      const struct recover_disk *disk,
                      const struct identity *identity,
                      char *error,
                      size_t error_size);
void offline_node_close(struct offline_node *jar);
/* Makes everything appended to the node's log durable. Q_OK or the log's error. */
int offline_node_write_log(struct offline_node *jar);

#endif
