/* Appends writes to a leader's log. */
#ifndef Q_NODE_ROUTER_WRITE_PROPOSAL_H
#define Q_NODE_ROUTER_WRITE_PROPOSAL_H

#include "node/router/request/requests.h"

/* Postpones or refuses a write that the log does not take now. `err` is that of raft_propose. */
void request_turn_down(struct router *router,
                       const struct replica *replica,
                       struct node_request *request,
                       int err);

/* Proposes a write's entry, and takes over the reference to it. `request` is NULL if no request
 * waits for the entry. Returns false after refusing or postponing the request. */
bool request_append(struct router *router,
                    struct replica *replica,
                    struct node_request *request,
                    struct payload *entry,
                    hlc_time hlc);

#endif
