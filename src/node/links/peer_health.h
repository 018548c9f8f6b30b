/* Whether a peer is alive, from this node's own evidence.
 *
 * control/health/reachability.h adds what other nodes report of their links. */
#ifndef Q_NODE_LINKS_PEER_HEALTH_H
#define Q_NODE_LINKS_PEER_HEALTH_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

/* Thresholds of peer_is_heard. Two nodes that share no group speak only once in some seconds. */
#define PEER_HEARD_CONNECTED_MS 5000
#define PEER_HEARD_BROKEN_MS    1000

/* How long nothing was heard of a node: 0 of this one, and of any other at most how long this
 * process runs. From node_dead_after_ms on it counts as dead. */
uint64_t links_silent_ms(const struct links *links, node_id id);
uint32_t node_dead_after_ms(const struct node_context *ctx);
/* For choosing a replica: connected, and heard within an election timeout, if only by a part of a
 * large frame. This node is live. */
bool peer_is_live(const struct links *links, node_id id);
/* For reports: heard within the thresholds above. This node is; an id that is no member is not. */
bool peer_is_heard(const struct links *links, node_id id);
/* For repairs: silent for node_dead_after_ms. */
bool peer_is_dead(const struct links *links, node_id id);
/* False while it leaves what it was asked unanswered: it may be heard and not hear, or hang. Others
 * are better asked, if there are any. */
bool peer_answers(const struct node_context *ctx, const struct peer *peer);
/* Its address has refused a connection, and it has not been heard since: no process runs there. */
bool peer_is_stopped(const struct peer *peer);

#endif
