/* The one way in which the router's lower folders call its top folder, `dispatch`.
 *
 * Dispatch hands a request to the feature that serves it. That feature, or the request's
 * completion, may have to hand it back, for example because the leader has changed or the keys have
 * moved. */
#ifndef Q_NODE_ROUTER_REQUEST_DISPATCHER_H
#define Q_NODE_ROUTER_REQUEST_DISPATCHER_H

#include "node/router/request/node_request.h"

struct reply_redirect;
struct router;

struct dispatcher {
    /* router_submit, for a request that a feature makes on behalf of a client. */
    void (*submit)(struct router *router, struct node_request *request);
    /* Makes the first attempt of a submitted request. */
    void (*first_try)(struct router *router, struct node_request *request);
    /* Routes an unlisted request again. */
    void (*route)(struct router *router, struct node_request *request);
    /* Routes an unlisted request to the group that has its keys now. */
    void (*regroup)(struct router *router, struct node_request *request);
    /* Handles a redirect reply (ELSEWHERE): the shard did nothing, because the keys have moved or
     * are locked. */
    void (*redirect)(struct router *router,
                     struct node_request *request,
                     const struct reply_redirect *elsewhere);
    /* Stops the feature that works on a request which is BLOCKED, TRANSACTING or COUNTING. */
    void (*stop_work)(struct router *router, struct node_request *request);
};

#endif
