/* Sends large replies to forwarded reads in pieces (node/links/pieces.h), for both engines.
 *
 * A peer's queue of pieces is bounded. A reply that finds it full is discarded, and its read is
 * deferred: when the queue is empty, the oldest deferred read is answered with RETRY. Queued and
 * deferred reads count as pending (forward_check.h), so the node that forwarded them, their origin,
 * does not repeat them early. The origin extends their deadlines while pieces arrive.
 *
 * A reply that is large for the origin's memory budget also goes in pieces. The origin reserves the
 * memory when the first one arrives, and the sender holds the rest back until that is granted.
 */
#ifndef Q_NODE_ROUTER_FORWARD_LARGE_REPLIES_H
#define Q_NODE_ROUTER_FORWARD_LARGE_REPLIES_H

#include "node/links/events.h"
#include "node/router/request/requests.h"

/* A reply up to this size fits any memory budget, and skips the checks. */
#define SMALL_REPLY_MAX 4096

/* Whether that node has the memory for the request's reply. If not, appends an error. */
bool large_reply_fits(const struct router *router,
                      const struct node_request *request,
                      node_id node,
                      size_t size,
                      struct buf *error);
/* Whether a reply of that size is sent in pieces. */
bool large_reply_is_needed(const struct router *router,
                           const struct remote_request *remote,
                           size_t size);
/* Queues a reply in pieces; the caller appends the reply to the result. Returns NULL if it cannot
 * be queued: a read is then deferred, and the reply to a write is lost. */
struct buf *large_reply_begin(struct router *router,
                              const struct remote_request *remote,
                              size_t size);
/* Appends, as uint64_t, the ids of the peer's forwards whose replies are queued or deferred. */
void large_replies_list(const struct router *router, const struct peer *origin, struct buf *ids);
void large_replies_turn(struct router *router);
uint64_t large_replies_deadline(const struct router *router);
void large_replies_deinit(struct router *router);

/* Handles a PEER_PIECE. */
void large_replies_receive(struct router *router, node_id from, node_id via, struct reader *r);
/* Call it when a piece of the reply to forward `id` has arrived. The rest is declined if the
 * request has ended, or is refused now because `size` bytes exceed this node's limit. */
enum reply_demand large_replies_note_progress(struct router *router,
                                              node_id from,
                                              uint64_t id,
                                              size_t size);

#endif
