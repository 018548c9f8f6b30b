/* Lets the owners of blocking commands end their waits, or keep them from taking elements. */
#ifndef Q_NODE_ROUTER_BLOCKING_UNBLOCK_H
#define Q_NODE_ROUTER_BLOCKING_UNBLOCK_H

#include "node/router/request/node_request.h"

/* Answers the request with `reply`: at once, or, if a pop for it is under way, when that has found
 * nothing. Returns false if the request is not blocked, or has been unblocked before. */
bool router_unblock(struct router *router, struct node_request *request, struct bytes reply);
/* While pops are held, the blocking commands of this node begin no attempt that writes, and keep
 * their places. Returns how many of them may write all the same, by a request that is under way or
 * scheduled. */
size_t router_hold_pops(struct router *router, bool is_held);

#endif
