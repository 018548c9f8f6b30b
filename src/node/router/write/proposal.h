/* Appends writes to a leader's log. */
#ifndef Q_NODE_ROUTER_WRITE_PROPOSAL_H
#define Q_NODE_ROUTER_WRITE_PROPOSAL_H

#include "node/parts.h"

struct node_request;
struct replica;

/* Postpones or refuses a write that the log does not take now. `err` is that of raft_propose. */
void request_turn_down(struct router *router,
                       const struct replica *replica,
                       struct node_request *request,
                       int err);

#endif
