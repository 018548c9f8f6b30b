/* Whether a peer is alive, from this node's own evidence.
 *
 * control/health/reachability.h adds what other nodes report of their links. */
#ifndef Q_NODE_LINKS_PEER_HEALTH_H
#define Q_NODE_LINKS_PEER_HEALTH_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

/* Thresholds of peer_is_heard, for a connected and a disconnected peer. Two nodes that share no
 * group exchange messages only every few seconds. */
#define PEER_HEARD_CONNECTED_MS 5000
#define PEER_HEARD_BROKEN_MS    1000

/* Returns how long a node has been silent: 0 for this node, and for any other at most this
 * process's uptime. From node_dead_after_ms on, the node counts as dead. */
uint64_t links_silent_ms(const struct links *links, node_id id);
uint32_t node_dead_after_ms(const struct node_context *ctx);
/* For choosing a replica: the peer is connected, and was heard within an election timeout, if only
 * by a part of a large frame. Always true for this node. */
bool peer_is_live(const struct links *links, node_id id);
/* For reports: the peer was heard within the thresholds above. True for this node; false for a
 * nonmember. */
bool peer_is_heard(const struct links *links, node_id id);
/* For repairs: silent for node_dead_after_ms. */
bool peer_is_dead(const struct links *links, node_id id);
/* False while the peer has left forwarded requests unanswered for an election timeout. It may hang,
 * or its link may work in one direction only, so other peers should be preferred. */
bool peer_answers(const struct node_context *ctx, const struct peer *peer);
/* Whether the peer's address has refused a connection and the peer has not been heard since: no
 * process runs there. */
bool peer_is_stopped(const struct peer *peer);
/* Whether the node, which may be this one, has begun an orderly stop and is still connected. */
bool peer_is_stopping(const struct links *links, node_id id);
/* Records that this node has begun an orderly stop. */
void links_begin_stop(struct links *links);

#endif
