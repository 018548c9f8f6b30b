/* Chooses a request's feature, shard and engine, at first and after each attempt that fails. */
#ifndef Q_NODE_ROUTER_DISPATCH_DISPATCH_H
#define Q_NODE_ROUTER_DISPATCH_DISPATCH_H

#include "node/links/peer_message.h"
#include "node/router/request/requests.h"

/* redirect.c */
/* Routes an unlisted request to the group that has its keys now. */
void request_regroup(struct router *router, struct node_request *request);
void redirect_turn(struct router *router);
uint64_t redirect_deadline(const struct router *router);
/* Handles a redirect reply (ELSEWHERE) to an unlisted request. */
void request_redirect(struct router *router, struct node_request *request, struct bytes reply);
void redirect_init(struct router *router);

/* routing.c */
/* Takes the request of a PEER_FORWARD or PEER_FORWARD_ORDERED. */
void requests_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r);
/* Empties the queue of request/dispatch_queue.h. */
void requests_dispatch(struct router *router);
/* Routes an unlisted request again. */
void request_route(struct router *router, struct node_request *request);
/* See requests_group_gone. */
bool dispatch_group_gone(struct router *router, group_id group);
/* Makes the first attempt of a submitted request. */
void request_first_try(struct router *router, struct node_request *request);

/* submit.c */
/* The checks of router_submit for a request that names no shard. Returns false if it has ended, or
 * has gone to its feature. */
bool dispatch_admit(struct router *router, struct node_request *request);
/* router_submit for a request that never blocks. */
void dispatch_submit(struct router *router, struct node_request *request);
/* Submits a request to one existing group, without the checks of router_submit. */
void request_submit(struct router *router, struct node_request *request, group_id group);

#endif
