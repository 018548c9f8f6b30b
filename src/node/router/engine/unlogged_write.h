/* Answers a client's write that changes nothing as a linearizable read, without a log entry
 * (docs/decisions/0198-writes-without-effect.md).
 *
 * The leader finds the write's reply when the write arrives, and holds it (request/results.h). The
 * write then waits in the states of a read: until a majority has confirmed the leader, and until
 * the entries that the reply depends on are applied in the same term. If that fails, the write has
 * had no effect, and starts over at its client's node.
 *
 * Nothing records such a reply, so a write whose reply is lost runs again, and may then have an
 * effect. So no write of its connection may follow it into the log before its answer has arrived:
 * it is never chainable (request/pipeline.h).
 */
#ifndef Q_NODE_ROUTER_ENGINE_UNLOGGED_WRITE_H
#define Q_NODE_ROUTER_ENGINE_UNLOGGED_WRITE_H

#include "node/router/request/requests.h"

/* Call it for a write with `may_skip_log`, before it is evaluated or proposed. Returns true if it
 * has taken the write. */
bool unlogged_write_try(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Takes a write whose evaluation at the end of the log has had no effect, and the reference to its
 * reply. */
void unlogged_write_take_evaluated(struct router *router,
                                   struct replica *replica,
                                   struct node_request *request,
                                   struct payload *reply);
/* Continues an unlisted write whose leader is confirmed: answers it, or makes it wait or start
 * over. `scratch` is an empty buffer. */
void unlogged_write_serve(struct router *router,
                          struct replica *replica,
                          struct node_request *request,
                          struct buf *scratch);

#endif
