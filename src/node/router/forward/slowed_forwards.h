/* Limits the large writes that a node forwards to a shard whose writes wait for evictions
 * (node/raft/eviction/write_gate.h). The leader sends back a write that must wait, so without a
 * limit every waiting write would cross the link again each time that there is room for one.
 */
#ifndef Q_NODE_ROUTER_FORWARD_SLOWED_FORWARDS_H
#define Q_NODE_ROUTER_FORWARD_SLOWED_FORWARDS_H

#include "node/router/request/node_request.h"

/* Smaller requests are not limited. */
#define SLOWED_FORWARD_SIZE_MIN ((size_t)4096)

struct route;

static inline bool forward_may_be_slowed(const struct node_request *request)
{
    return request->body_size >= SLOWED_FORWARD_SIZE_MIN && request->pipeline != NULL &&
           op_adds_data(request->request.op);
}

/* Whether the write must be parked until an earlier forward to its shard has been answered. */
bool slowed_forward_waits(const struct router *router,
                          const struct route *route,
                          const struct node_request *request);
/* Parks a write that was sent back, before the writes that have waited behind it. It must head its
 * lane: lanes_take_back has returned false. */
void slowed_forward_park(struct router *router, struct route *route, struct node_request *request);
/* Call it when a forward that may be slowed has been answered. */
void slowed_forward_answered(struct router *router, struct route *route);

#endif
