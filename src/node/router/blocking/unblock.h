/* Lets the owner of a blocking command end its wait. */
#ifndef Q_NODE_ROUTER_BLOCKING_UNBLOCK_H
#define Q_NODE_ROUTER_BLOCKING_UNBLOCK_H

#include "node/router/request/node_request.h"

/* Answers the request with `reply`: at once, or, if a pop for it is under way, when that has found
 * nothing. Returns false if the request is not blocked, or has been unblocked before. */
bool router_unblock(struct router *router, struct node_request *request, struct bytes reply);

#endif
