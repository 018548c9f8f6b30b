/* The router: takes a request from admission to its one reply.
 *
 * The reply comes through `done`: at once (local and lease reads, refusals), when the log entry is
 * applied, when a ReadIndex round has confirmed the leader, or at the deadline. A request that
 * reaches a follower is forwarded to the leader, and one that finds no leader is parked.
 * docs/internals/request-path.md follows a write and a read. */
#ifndef Q_NODE_ROUTER_ROUTER_H
#define Q_NODE_ROUTER_ROUTER_H

#include "node/parts.h"
#include "node/router/request/keyspaces.h"
#include "node/router/request/node_request.h"

void router_submit(struct router *router, struct node_request *request);

#endif
