/* Sets and extends the deadlines of requests. dispatch/request_timeouts.c ends a request at its
 * deadline. */
#ifndef Q_NODE_ROUTER_REQUEST_DEADLINES_H
#define Q_NODE_ROUTER_REQUEST_DEADLINES_H

#include "node/router/request/node_request.h"

/* The time that a request is allowed for its size: a second for each 2 MiB. At 100 Mbit/s that
 * covers a forward, and a leader that shares its link between four followers. */
static inline uint64_t request_transfer_ms(const struct node_request *request)
{
    return (uint64_t)request->body_size * 1000 / ((uint64_t)2 * 1024 * 1024);
}

/* Returns the setting script-time-ms. */
uint32_t script_time_limit_ms(const struct node_context *ctx);
/* Adds request_transfer_ms to the deadline in advance. A timeout that the caller has set is not
 * changed. */
void request_allow_transfer(struct router *router, struct node_request *request);
/* Sets the deadline, and moves the request to its place in `deadlines`. */
void request_set_deadline(struct router *router,
                          struct node_request *request,
                          uint64_t deadline_ms);
/* Takes the request out of `deadlines`. */
void request_drop_deadline(struct router *router, struct node_request *request);
/* Returns for how long the request has held up its client; 0 if it is behind another request of its
 * pipeline. */
uint16_t request_waited_ms(const struct node_context *ctx, const struct node_request *request);
/* Makes the requests that wait for a leader retry in this turn. */
void requests_retry_parked(struct router *router);
/* Extends the deadline of a request whose whole shard is locked, by up to one request timeout,
 * because the lock of a dead coordinator can outlast the first timeout. An explicit timeout is not
 * extended. */
void request_wait_for_pause(struct router *router, struct node_request *request);
/* Extends the deadline of a request that has moved up in a queue for a lock, to at least half a
 * request timeout from now, unless its timeout is explicit. Returns the ms that were added. */
uint32_t request_advance_in_queue(struct router *router, struct node_request *request);
/* Extends the deadline of a request that waits for a stalled node (raft/stall_keepalive.h), unless
 * its timeout is explicit or it has waited for as long as a script can take. Returns the ms that
 * were added. */
uint32_t request_wait_for_busy_node(struct router *router, struct node_request *request);
/* Extends the deadline of a large write that is on its way, so that it can cross slow links, unless
 * its timeout is explicit. Returns whether the write got more time. */
bool request_wait_for_transfer(struct router *router, struct node_request *request);
/* Gives a write in doubt a new request timeout, if its caller still `awaits_outcome`. Returns the
 * ms added. */
uint32_t request_await_outcome(struct router *router, struct node_request *request);

#endif
