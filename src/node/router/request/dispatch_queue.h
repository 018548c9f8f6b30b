/* The queue through which the router's lower folders hand requests to `dispatch`, which alone
 * chooses the engine and the shard.
 *
 * A feature hands a request back when its leader has changed or its keys have moved, and hands over
 * the requests that it makes itself. The request is then ROUTING. Dispatch empties the queue, in
 * order, after each submission and message and at several points of a turn. So a request waits for
 * no timer and no other turn, and nothing is routed from within these functions.
 *
 * A submission empties the queue only if it found it empty, so that its caller sees no callback but
 * those that its own request causes. */
#ifndef Q_NODE_ROUTER_REQUEST_DISPATCH_QUEUE_H
#define Q_NODE_ROUTER_REQUEST_DISPATCH_QUEUE_H

#include "node/router/request/node_request.h"

struct route;

/* Queues an unlisted request for `step`. */
void request_hand_over(struct router *router,
                       struct node_request *request,
                       enum dispatch_step step);
/* Takes a new request for one existing group, like request_submit. It may be refused at once. */
void request_submit_queued(struct router *router, struct node_request *request, group_id group);
/* Has an unlisted request routed again, once it heads its lane. */
void request_reroute(struct router *router, struct node_request *request);
/* Has the requests of a list routed again. */
void requests_reroute_all(struct router *router, struct list *from);
/* Has the parked requests of one shard routed again. */
void requests_retry_shard(struct router *router, struct route *route);
/* Queues a request in flight with a copy of its reply, which is a redirect. */
void request_hand_over_redirect(struct router *router,
                                struct node_request *request,
                                struct bytes reply);

#endif
