/* Detects forwarded requests (*forwards*) whose request or answer was lost, and finds a path to a
 * leader that cannot be reached directly (docs/decisions/0064).
 *
 * When a forward stays unanswered, its node asks the peer which forwards it is still working on.
 * The question travels behind the forwards, and the answer behind their replies, so an unanswered
 * forward that is not listed is lost. A lost read is sent again; a lost write is repeated under its
 * request id, or its outcome is looked up. A node whose connection was replaced sends that list
 * unasked. The control channel has its own questions.
 *
 * When the question stays unanswered too, it is also sent through other nodes (node/links/relay.h).
 * The first path that brings an answer carries the requests, until the direct one answers again. A
 * replica that hears no leader first asks the other replicas who leads.
 */
#ifndef Q_NODE_ROUTER_FORWARD_FORWARD_CHECK_H
#define Q_NODE_ROUTER_FORWARD_FORWARD_CHECK_H

#include "node/links/channels.h"
#include "node/router/request/requests.h"

/* Whether the forward and its reply use the control channel: only direct changes of the map do. */
static inline bool forward_uses_control(const struct node_context *ctx,
                                        const struct node_request *request,
                                        node_id via)
{
    return request->request.op == OP_MAP_CHANGE && via == NODE_NONE &&
           link_channels_are_separate(ctx);
}

/* Schedules forward_check_tick, because a request now waits for a leader or a reply. */
void forward_check_arm(struct router *router);
/* Schedules a probe of the paths to the peer, because a request needs or uses a relay. */
void forward_check_path(struct router *router, struct peer *peer);
/* Probes the peer through every other node. */
void forward_check_probe_indirectly(struct router *router, node_id id);
/* When the peer last answered a probe, on any path; 0 = never. */
uint64_t forward_check_answered_at_ms(const struct peer *peer);
void forward_check_tick(struct router *router);
/* Call it when this node's connection to the peer is new: replies on the old one may be lost. */
void forward_check_reconnected(struct router *router, node_id peer);
/* Handles a PEER_FORWARD_CHECK. */
void forward_check_receive(struct router *router,
                           node_id from,
                           const struct peer_header *header,
                           struct reader *r);

/* Tells the peers that this node is stopping. It should keep running for a moment, to answer the
 * forwarded requests that are on their way. */
void router_announce_stop(struct router *router);

#endif
