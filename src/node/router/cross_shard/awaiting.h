/* A leader holds an AWAIT back until it has news, or until the time that it names has passed. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_AWAITING_H
#define Q_NODE_ROUTER_CROSS_SHARD_AWAITING_H

#include "node/router/request/requests.h"

/* Answers an unlisted AWAIT that the leader has confirmed, or makes it DUE. */
void awaiting_read(struct router *router, struct replica *replica, struct node_request *request);
/* Answers it now. */
void awaiting_answer(struct router *router, struct replica *replica, struct node_request *request);

#endif
