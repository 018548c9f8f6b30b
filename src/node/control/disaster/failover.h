/* A node's stored order of `quorate recover zone` (failover_order.h), and its effect on the node.
 *
 * A node that starts with a STOP order is *stopped*. It sends and receives no message of Raft or of
 * leaderless shards, never writes its log, and refuses every request. It only takes part in
 * rollback checks, and tells its peers its addresses. So it stays exactly as startup has rebuilt it
 * from the disk, like an offline node.
 *
 * An order never changes a running node. The node stores it, and fails with Q_EAGAIN, and its owner
 * starts it again (node/offline/failover/survivor.h).
 */
#ifndef Q_NODE_CONTROL_DISASTER_FAILOVER_H
#define Q_NODE_CONTROL_DISASTER_FAILOVER_H

#include "node/control/disaster/failover_order.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

struct stored_failover {
    struct buf body; /* Owned: the encoded order. */
    struct failover_order
        order;         /* Borrows from `body`. STOP, or the APPLY that made the cluster. */
    struct buf survey; /* Owned: the encoded survey of a stopped node, once it is taken. */
    bool has_ignored_recovery;
    bool is_first_start; /* This process has begun with the map that the APPLY order made. */
};

/* Loads the order, once the identity is loaded. One of another cluster is ignored. Returns Q_OK, or
 * an error with a message. */
int failover_start(struct control *control, char *error, size_t error_size);
/* Call once the node has its map. If that is a plan's, it sets `is_first_start`, and adds the
 * failover to the events. */
void failover_note_start(struct control *control);
void failover_deinit(struct control *control);

/* Whether a stopped node handles messages of that type. */
bool failover_admits(enum peer_message_type type);
/* Whether this node stays, although `sender` has been recovered without it. A stopped node may be
 * the only source of a plan that others have applied, so only a node outside the lost zone can make
 * it leave. Logs the first time. */
bool failover_ignores_recovery(struct control *control, const struct cluster_address *sender);
/* Returns the order by which this node's cluster was made, or NULL. */
const struct failover_order *failover_applied_order(const struct control *control);
/* Fails the node, so that its owner starts it again. */
void failover_restart(struct node_context *ctx);
bool node_is_stopped_for_failover(const struct node_context *ctx);
/* Whether the node has failed through failover_restart. */
bool node_restarts_for_failover(const struct node_context *ctx);

#endif
