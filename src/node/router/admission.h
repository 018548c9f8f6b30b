/* What is refused before it reaches a log, so that the client knows that nothing was done: writes
 * that there is no room or no time for, writes in a split brain, and requests with too many
 * arguments. */
#ifndef Q_NODE_ROUTER_ADMISSION_H
#define Q_NODE_ROUTER_ADMISSION_H

#include "node/router/router.h"

/* Of a request that was admitted to its keyspace and is not submitted yet. False after answering.
 */
bool admission_takes_arguments(struct node_context *ctx, struct node_request *request);
/* Of a submitted write that this node is about to log. False after answering. */
bool admission_takes_write(struct router *router, struct node_request *request);
/* Gives back what a request with very many arguments has used of ctx->args. */
void admission_trim_arguments(struct node_context *ctx);

#endif
