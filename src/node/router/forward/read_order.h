/* Keeps the forwarded reads of a pipeline from going backwards in time.
 *
 * A read that waits at the leader may see a later state than the reads behind it. Their origin
 * drops replies that arrive early (lanes_accept_reply), but a delayed reply, or one in pieces, does
 * not arrive early. So a read names the read before it, and the leader rejects it unless that one
 * has been answered. The origin repeats it as the first of its lane, when it names none, so the
 * repetition is never rejected for this reason. */
#ifndef Q_NODE_ROUTER_FORWARD_READ_ORDER_H
#define Q_NODE_ROUTER_FORWARD_READ_ORDER_H

#include "node/router/request/remote_request.h"
#include "node/router/request/requests.h"

/* Whether an earlier read of the same connection is unanswered. It may yet see a later state than
 * the present one. For a forwarded read, all connections of its stream count. */
bool read_order_follows_read(const struct router *router, const struct node_request *read);
/* Call it once, before a forward is answered. `predecessor` is the id that the forward names, or 0.
 * Returns false if the forward must be rejected as out of order instead. */
bool read_order_admit_reply(struct router *router,
                            const struct remote_request *remote,
                            uint64_t predecessor);

#endif
