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
/* Abandons the request: `done` will not be called. A write may still take effect. */
void router_cancel(struct router *router, struct node_request *request);
/* Call it when the pipeline's announcing_count (pipeline.h) has fallen to 0. */
void router_resume_pipeline(struct router *router, struct pipeline *pipeline);
/* Tells the peers to choose other coordinators for leaderless requests. The node should keep
 * running for a moment, to answer the forwarded requests that are on their way. */
void router_announce_stop(struct router *router);
/* Returns the number of reads that wait for a ReadIndex round with this context or a smaller
 * one. */
size_t router_reads_waiting(const struct router *router, group_id group, uint64_t context);
/* Asserts the invariants of requests and of transactions. They hold between two turns. */
void requests_check(const struct router *router);

#endif
