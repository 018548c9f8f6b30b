/* Serves WAIT: a read that waits until enough replicas have an entry. */
#ifndef Q_NODE_ROUTER_READ_WAIT_REPLICAS_H
#define Q_NODE_ROUTER_READ_WAIT_REPLICAS_H

#include "node/router/request/requests.h"

/* Answers OP_ACKNOWLEDGED once enough replicas have reached request->index, or at its deadline with
 * the current count. */
void wait_replicas_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request,
                        const struct request *asked);
void wait_replicas_expire(struct router *router, struct node_request *request);

#endif
