/* Serves causal reads of Raft shards, and keeps a client's causal token up to date. */
#ifndef Q_NODE_ROUTER_REQUEST_CAUSALITY_H
#define Q_NODE_ROUTER_REQUEST_CAUSALITY_H

#include "node/router/request/node_request.h"

struct replica;

/* Returns the encoded part of the client's causal token that travels with the request; may be
 * empty. The result is in `memory`, or borrowed from the request. request->group must be set. */
struct bytes causality_to_send(const struct router *router,
                               const struct node_request *request,
                               uint8_t memory[TOKEN_SIZE_MAX]);
/* Adds the state of the local Raft replica to request->token, which must not be NULL. */
void causality_show(struct router *router, struct node_request *request);
/* Whether the request is a causal read, and the replica has reached its token. */
bool causality_is_here(const struct replica *replica, const struct node_request *request);
/* Records the keyspace's version before the request goes to a local or remote leader. */
void causality_ask_leader(const struct node_context *ctx, struct node_request *request);
/* Records that the leader has answered the request at shard time `time`. */
void causality_confirmed(struct router *router, const struct node_request *request, hlc_time time);

#endif
