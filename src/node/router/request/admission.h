/* Admission control. Refuses a request before it reaches a log, so that the client knows it had no
 * effect: writes under overload, on a full disk or in a split brain, and requests
 * with too many arguments. A write first waits while the overload or the shortage may pass. */
#ifndef Q_NODE_ROUTER_REQUEST_ADMISSION_H
#define Q_NODE_ROUTER_REQUEST_ADMISSION_H

#include "node/router/request/node_request.h"

/* False for internal entries that only maintain the shard. */
bool request_is_client_write(const struct node_request *request);
/* Checks the argument count, between keyspace_admits and request_submit. Returns false after
 * refusing the request. */
bool admission_takes_arguments(struct node_context *ctx, struct node_request *request);
typedef void (*write_delay_fn)(struct router *router, struct node_request *request);
/* Checks a write that this node is about to log. Returns false after refusing it, or passing it to
 * `delay`. */
bool admission_takes_write(struct router *router,
                           struct node_request *request,
                           write_delay_fn delay);
/* Checks only the disk space and quota of a request's shards, by what their replicas have reported.
 * Returns false after refusing it. */
bool admission_expects_space(struct router *router, struct node_request *request);
/* Releases the pages of ctx->args that a very large request has touched. */
void admission_trim_arguments(struct node_context *ctx);

#endif
