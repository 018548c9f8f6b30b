/* The *origin* of a write: the process that took it from a client, and its number there. The log
 * entry carries the origin, so that the write's outcome can be looked up
 * (forward/outcome_lookup.h), and attached reads find their entry. */
#ifndef Q_NODE_ROUTER_REQUEST_ORIGIN_H
#define Q_NODE_ROUTER_REQUEST_ORIGIN_H

#include "node/router/request/node_request.h"

/* The number that names one incarnation of a node in origins. */
uint64_t origin_process_of(node_id id, uint64_t incarnation);
/* This process's id in origins. */
uint64_t origin_process(const struct node_context *ctx);
/* Returns the origin to record in a new request; zero if its outcome cannot be looked up. */
struct request_origin origin_of_new_write(const struct router *router,
                                          const struct node_request *request);
/* Whether the request is a local client's write that has an origin. */
bool request_has_origin(const struct node_request *request);

#endif
