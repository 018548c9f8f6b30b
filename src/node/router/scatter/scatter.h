/* Splits a request into one part for each group, and combines the replies. */
#ifndef Q_NODE_ROUTER_SCATTER_SCATTER_H
#define Q_NODE_ROUTER_SCATTER_SCATTER_H

#include "node/router/request/node_request.h"

/* Splits a request over several groups, and may answer it at once. Returns false if one group can
 * serve it. */
bool scatter_submit(struct router *router, struct node_request *whole);

#endif
