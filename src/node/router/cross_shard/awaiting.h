/* Serves AWAIT, the long poll by which a transaction's coordinator waits for locks. The leader
 * holds the request until the state of the locks changes, or the time that the request names has
 * passed. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_AWAITING_H
#define Q_NODE_ROUTER_CROSS_SHARD_AWAITING_H

#include "node/router/request/requests.h"

/* Answers an AWAIT whose read the leader has confirmed, or makes it wait in the state REQUEST_DUE.
 * The request must be in no state's list. */
void awaiting_read(struct router *router, struct replica *replica, struct node_request *request);
/* Answers the AWAIT now. */
void awaiting_answer(struct router *router, struct replica *replica, struct node_request *request);

#endif
